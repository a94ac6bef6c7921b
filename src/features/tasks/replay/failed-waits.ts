// Records that a handler has learned of a failure outside its steps, through a client. It may then do the work in another
// way, and its history would not show that.
import { agentOf, OVER_HTTP } from '../../../base/instances.js';
import { splitTaskId } from '../../../base/names.js';
import { CALL } from '../rules/reserved-keys.js';
import type { TaskStore } from '../store.js';
import type { Grant } from '../store-types.js';

export interface FailedWait {
  /** The handler chose an idempotency key, so its next attempt gets the same task or run. */
  readonly isKeyed: boolean;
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
  await tasks.once(id, token, keyOf(target), JSON.stringify(wait));
}

/**
 * A request for an outcome does not name its task, so it is attributed to the parent if the reading `agent` runs that.
 * HTTP clients send a random idempotency key by default.
 */
export async function recordFailureReadOverHttp(tasks: TaskStore, target: string, agent: string): Promise<void> {
  const [task] = await tasks.findTreeTasks([target]);
  const parent = (task ?? (await tasks.outlines({ run: target, limit: 1 }))[0])?.parent;
  const attempt = parent === undefined ? undefined : await tasks.runningAttempt(parent);
  if (attempt?.holder.startsWith(OVER_HTTP) && agentOf(attempt.holder) === agent)
    await recordFailedWait(tasks, attempt, target, { isKeyed: false });
}

/** The failed wait of `parent` for a task, or for its run. */
export async function findFailedWait(tasks: TaskStore, parent: string, id: string): Promise<FailedWait | undefined> {
  const seen = await tasks.observe({ id: parent, keys: [id, splitTaskId(id).run].map(keyOf) });
  const stored = seen.outcome === 'seen' ? seen.values.find((value) => value !== undefined) : undefined;
  return stored === undefined ? undefined : (JSON.parse(stored) as FailedWait);
}
