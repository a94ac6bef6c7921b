// Takes over the thread of a task's graph from earlier attempts, for agents of the SDK and of the HTTP API alike.

import { NotSupported } from '../../../base/errors/errors.js';
import { shortKey, type TaskEffects } from '../../../core/adapter/index.js';
import type { Client } from '../../../core/ports/client.js';
import { inputDigest } from '../../../core/queue/submit/prepare.js';
import { LeaseLost } from '../../../core/queue/task/errors.js';
import type { TaskMessage } from '../../../core/tasks/contract.js';
import { GraphChanged } from './errors.js';
import type { GraphStore } from './store.js';

interface GraphTask {
  readonly id: string;
  readonly token: number;
  readonly client: Pick<Client, 'handoffs'>;
  readonly effects: TaskEffects;
  readonly message: TaskMessage;
}

/**
 * Resolves to what precedes the stored namespaces of the graph. That is not empty if the graph has received its task
 * from another graph, whose thread it shares. `retry` wraps each call of a store. Rejects with LEASE_LOST,
 * GRAPH_CHANGED or NOT_SUPPORTED.
 */
export async function openGraphThread(
  graphs: GraphStore,
  { id, token, client, effects, message }: GraphTask,
  { name, version }: { readonly name: string; readonly version: string },
  retry: <T>(call: () => Promise<T>) => Promise<T>,
): Promise<string> {
  /** Resolves to the graph that started the thread. If that is another one, nothing has changed. */
  const takeOver = async (wanted: string): Promise<string> => {
    const opened = await retry(() => graphs.open(id, wanted, token));
    if (opened === 'stale') throw LeaseLost(id);
    return opened === 'open' ? wanted : opened.graph;
  };
  const isHandedOver = async (): Promise<boolean> =>
    (await retry(() => client.handoffs.list(id))).some(({ status }) => status === 'accepted');

  const graph = `graph ${name}, version ${version}`;
  let prefix = '';
  let startedBy = await takeOver(graph);
  if (!startedBy.startsWith(`graph ${name},`) && (await isHandedOver())) {
    await takeOver(startedBy);
    prefix = `#${name} `;
    startedBy = await effects.once(`#graph:${shortKey(name)}`, () => graph);
  }
  if (startedBy !== graph) throw GraphChanged(id, startedBy, graph);

  // A graph resumes from its checkpoint, so it would ignore the input of an edited dead letter.
  const digest = inputDigest(message);
  if ((await effects.once('#graph input', () => digest)) === digest) return prefix;
  if ((await retry(() => graphs.find(id, prefix))) === undefined) return prefix;
  throw NotSupported(
    `Graph '${name}' was started with a different input, and would resume with that input`,
    'Submit a new task with the edited input, or revert the edit and replay again',
  );
}
