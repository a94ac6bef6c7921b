// Saves and finds the checkpoints of programs that use the HTTP API.

import type { Emitter } from '../../../core/emitter.js';
import { LeaseLost } from '../../../core/queue/task/errors.js';
import type { Untrusted } from '../../../core/queue/task/untrusted/contract.js';
import type { CheckpointChange, CheckpointSearch, FoundCheckpoint } from './contract.js';
import { GraphThreadChanged } from './errors.js';
import { givenName } from './names.js';
import type { GraphStore, Token } from './store.js';

/** The checkpoint that holds the mark of a thread. No request can name its namespace. */
const MARK = { namespace: '\x1f', id: 'untrusted' } as const;

/** Safe to repeat. Rejects with LEASE_LOST or GRAPH_THREAD_CHANGED. */
export async function saveCheckpoint(
  { ports: { graphs }, emitter }: { readonly ports: { readonly graphs: GraphStore }; readonly emitter: Emitter },
  thread: string,
  { namespace, id, values, checkpoint, writes }: CheckpointChange,
  token?: Token,
): Promise<void> {
  if (checkpoint !== undefined || Object.keys(values).length > 0) {
    const name = { thread, namespace, id: checkpoint === undefined ? '' : id };
    if (!(await graphs.put(name, { text: '', uses: [], ...checkpoint, values }, token)))
      throw token === undefined ? GraphThreadChanged(givenName(thread)) : LeaseLost(thread);
  }
  if (checkpoint !== undefined) emitter.emit('graph.checkpointed', { thread: givenName(thread), checkpoint: id });
  if (writes.length > 0 && !(await graphs.write({ thread, namespace, id }, writes, token))) throw LeaseLost(thread);
}

export async function findCheckpoint(
  graphs: GraphStore,
  thread: string,
  { namespace, id, before, after }: CheckpointSearch,
): Promise<FoundCheckpoint> {
  const name =
    namespace !== undefined && (id !== undefined || (before ?? after) === undefined)
      ? { namespace, id }
      : (await graphs.list(thread, { namespace, before, after: after && { ...after, thread }, limit: 2 })).find(
          (one) => one.namespace !== MARK.namespace,
        );
  const found = name && (await graphs.find(thread, name.namespace, name.id));
  if (found === undefined) return {};
  const { thread: _, writes, ...checkpoint } = found;
  return { checkpoint: { ...checkpoint, writes: [...writes] } };
}

/** Call it before storing what untrusted work has written. */
export async function markThread(graphs: GraphStore, thread: string, mark: Untrusted): Promise<void> {
  await graphs.put({ thread, ...MARK }, { text: JSON.stringify(mark), uses: [], values: {} });
}

export async function markOfThread(graphs: GraphStore, thread: string): Promise<Untrusted | undefined> {
  const found = await graphs.find(thread, MARK.namespace, MARK.id);
  return found && JSON.parse(found.text);
}
