// Records that a handler has learned of a failure, or has stopped waiting, through a client. It may then do the work in
// another way, and its history would not show that.
//
// The reader records the failure, and then reads the outcome again. A redrive requires that the record is unchanged, so
// either the replay is refused or the handler waits for it.
import { agentOf, OVER_HTTP } from '../../../base/instances.js';
import { splitTaskId } from '../../../base/names.js';
import { CALL, FAILURE_READER } from '../rules/reserved-keys.js';
import type { TaskStore } from '../store.js';
import type { Grant, Premise } from '../store-types.js';

export interface FailedWait {
  /** The handler chose an idempotency key, so its next attempt gets the same task or run. */
  readonly isKeyed: boolean;
  /** The latest attempt that has read the failure. */
  readonly attempt: number;
}

const keyOf = (target: string): string => `${CALL}failure:${target}`;

/** Whether a task or run with this status has ended without its result. */
export const isFailure = (status: unknown): boolean =>
  status === 'dead' || status === 'cancelled' || status === 'failed';

export async function recordFailedWait(
  tasks: TaskStore,
  { id, token }: Pick<Grant, 'id' | 'token'>,
  target: string,
  wait: FailedWait,
): Promise<void> {
  const [key, text] = [keyOf(target), JSON.stringify(wait)];
  const earlier = await tasks.once(id, token, key, text);
  if (earlier.outcome === 'kept' && earlier.result !== text) {
    await tasks.forget(id, [key]);
    await tasks.once(id, token, key, text);
  }
  // Both tasks are retained while the failure has a dead letter, which may outlast the retention period.
  const isStored = (await tasks.missing([target])).length === 0 || (await tasks.findRun(target)) !== undefined;
  if (isStored) await tasks.taskTimes([id, target], { id: FAILURE_READER + target, instance: '' });
}

/**
 * A request for an outcome does not name its task, so it is attributed to the parent if the reading `agent` runs that.
 * HTTP clients send a random idempotency key by default. Resolves to whether it has recorded the failure.
 */
export async function recordFailureReadOverHttp(tasks: TaskStore, target: string, agent: string): Promise<boolean> {
  const [task] = await tasks.findTreeTasks([target]);
  const parent = (task ?? (await tasks.outlines({ run: target, limit: 1 }))[0])?.parent;
  const attempt = parent === undefined ? undefined : await tasks.runningAttempt(parent);
  if (!attempt?.holder.startsWith(OVER_HTTP) || agentOf(attempt.holder) !== agent) return false;
  await recordFailedWait(tasks, attempt, target, { isKeyed: false, attempt: attempt.attempt });
  return true;
}

/** The failed wait of `parent` for a task, or for its run, and the stored values from which that follows. */
export async function findFailedWait(
  tasks: TaskStore,
  parent: string,
  id: string,
): Promise<{ readonly wait?: FailedWait; readonly values: Premise['values'] }> {
  const keys = [id, splitTaskId(id).run].map(keyOf);
  const seen = await tasks.observe({ id: parent, keys });
  const texts = seen.outcome === 'seen' ? seen.values : [];
  const stored = texts.find((text) => text !== undefined);
  const values = Object.fromEntries(keys.map((key, i) => [key, texts[i] ?? '']));
  return stored === undefined ? { values } : { wait: JSON.parse(stored) as FailedWait, values };
}
