// Prepares an attempt of a workflow that is a fork; see core/workflows/histories/fork.ts.
import { CALL } from '../../queue/task/rules/reserved-keys.js';
import { ForkLost } from '../histories/errors.js';
import type { History } from './history.js';
import type { Host } from './host.js';
import type { TaskView } from './task-view.js';

/** Recorded after the last inherited call. */
const HAS_INHERITED = `${CALL}inherited`;
const CONCURRENCY = 500;

/** Call before the code runs. */
export async function prepareFork(host: Host, view: TaskView, { workflow, progress }: History): Promise<void> {
  const { id, token, message, client } = host;
  // A message can outlast Redis. Without its history, the fork would repeat the steps of its original.
  if (message.fork_of !== undefined && workflow.fork === undefined) throw ForkLost(id, message.fork_of);
  // Only a running attempt can store the effects of a task.
  const record = (key: string, json?: string) =>
    view.call(() => client.instance.ports.tasks.once(id, token, key, json));
  const calls = Object.entries(progress.inheritedCalls);
  if (calls.length === 0 || (await record(HAS_INHERITED)).outcome === 'kept') return;
  for (let i = 0; i < calls.length; i += CONCURRENCY)
    await Promise.all(calls.slice(i, i + CONCURRENCY).map(([key, json]) => record(key, json)));
  await record(HAS_INHERITED, 'true');
}
