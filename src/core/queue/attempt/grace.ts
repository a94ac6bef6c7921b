// An attempt that has timed out or was cancelled excludes other tasks until its handler has returned. Its agent renews
// the grace period meanwhile, so that ends only if the agent is gone.

import { TimedOut } from '../../../base/errors/errors.js';
import type { FinalState, Task, TaskMessage } from '../../tasks/contract.js';
import type { Grant } from '../task/store-types.js';
import type { AttemptStore } from './store.js';

export const GRACE_MS = 30_000;

/** Records that the handler of `holder` has returned, if its task was cancelled. Other tasks may then start. */
export async function endGraceOf(tasks: AttemptStore, task: Task, holder: string): Promise<void> {
  // A finished task without a reason has been completed by its handler.
  if (task.finished_at === undefined || task.reason === undefined) return;
  const token = await tasks.token(task.id, holder, task.status as FinalState);
  if (token !== undefined) await tasks.extend(task.id, token, 0);
}

/** Undefined if the task excludes no other task, so that its attempt can end immediately. */
export function graceMsOf(grant: Pick<Grant, 'limits'>, message: TaskMessage): number | undefined {
  const { limits, locks, order_key, replaceable } = message;
  return (grant.limits ?? limits ?? locks ?? order_key ?? replaceable) === undefined ? undefined : GRACE_MS;
}

/** Nothing can stop a handler that ignores its signal, so the message does not say that it has stopped. */
export function attemptTimedOut(id: string, timeoutMs: number): Error {
  const error = TimedOut(`Task '${id}'`, timeoutMs);
  error.message = `Task '${id}' took longer than its timeout of ${timeoutMs} ms. Its code may still be running.`;
  return error;
}
