// Stores the waits of a handler through a client, which its history does not show.
//
// A wait is recorded when it begins, and a failure is read only after that. A redrive requires that the record is
// unchanged, so either the replay is refused or the handler waits for it.
import { agentOf, OVER_HTTP } from '../../../base/instances.js';
import type { Premise } from '../../queue/dead-letters/task-store.js';
import { CALL, FAILURE_READER } from '../../queue/task/rules/reserved-keys.js';
import type { Grant } from '../../queue/task/store-types.js';
import type { TaskStore } from '../../stores.js';

export interface ClientWait {
  /** The next attempt gets the same task or run: the handler chose an idempotency key, or two attempts got the same. */
  readonly isKeyed: boolean;
  /** The first attempt that has waited. */
  readonly attempt: number;
}

/** stopped: the handler no longer waits. fatal: its attempt has failed because of this wait. */
export type WaitEnd = 'stopped' | 'fatal';

type Waiter = Pick<Grant, 'id' | 'token'>;

const keyOf = (target: string): string => `${CALL}failure:${target}`;
const endKeyOf = (target: string): string => `${CALL}wait-end:${target}`;
const againKeyOf = (target: string): string => `${CALL}wait-again:${target}`;
const leftKeyOf = (target: string): string => `${CALL}wait-left:${target}`;

/** Whether a task or run with this status has ended without its result. */
export const isFailure = (status: unknown): boolean =>
  status === 'dead' || status === 'cancelled' || status === 'failed';

/** `adopts`: the handler has submitted the target without a parent, so only this record connects the two. */
export async function recordWait(
  tasks: TaskStore,
  { id, token }: Waiter,
  target: string,
  wait: ClientWait,
  adopts = false,
): Promise<void> {
  const before = await tasks.once(id, token, keyOf(target), JSON.stringify(wait));
  if (before.outcome === 'stale') return;
  if (before.outcome === 'kept') {
    await tasks.forget(id, [endKeyOf(target)]);
    const first = JSON.parse(before.result) as ClientWait;
    if (!first.isKeyed && first.attempt !== wait.attempt) await tasks.once(id, token, againKeyOf(target), 'true');
  }
  // Both tasks are retained while a failure has a dead letter, which may outlast the retention period.
  const isStored = (await tasks.missing([target])).length === 0 || (await tasks.findRun(target)) !== undefined;
  const reader = FAILURE_READER + (adopts ? `${target} ${id}` : target);
  if (!isStored) return;
  await Promise.all([
    tasks.taskTimes([id, target], { id: reader, instance: '' }),
    // A later attempt reads the result again.
    tasks.taskTimes([target], { id, instance: '' }),
  ]);
}

/** Does nothing if the task has never waited for the target through a client. */
export async function recordWaitEnd(
  tasks: TaskStore,
  { id, token }: Waiter,
  target: string,
  end: WaitEnd,
): Promise<void> {
  if ((await tasks.once(id, token, keyOf(target))).outcome !== 'kept') return;
  await tasks.forget(id, [endKeyOf(target), ...(end === 'fatal' ? [leftKeyOf(target)] : [])]);
  await tasks.once(id, token, endKeyOf(target), JSON.stringify(end));
}

/**
 * Whether this attempt (`isLeft`) or an earlier one may have continued without the target. Outcomes may arrive in another
 * order in a later attempt, so that is recorded until the handler fails because of the target.
 */
export async function mayHaveLeft(
  tasks: TaskStore,
  { id, token }: Waiter,
  target: string,
  isLeft: boolean,
): Promise<boolean> {
  const { outcome } = await tasks.once(id, token, leftKeyOf(target), isLeft ? 'true' : undefined);
  return isLeft || outcome === 'kept';
}

/** Call when the target has completed. A run may have the id of its first task, and is not awaited with that task. */
export const forgetWait = (tasks: TaskStore, id: string, target: string): Promise<void> =>
  tasks.forget(id, [keyOf(target), endKeyOf(target), againKeyOf(target), leftKeyOf(target)]);

/** What an HTTP request says about its caller: its agent, or the task whose handler has submitted the target. */
export interface HttpWaiter {
  readonly agent: string | undefined;
  readonly submitter: string | undefined;
}

/**
 * Records a request for an outcome as a wait of the target's parent, or of `submitter` if it has none. HTTP clients send
 * a random idempotency key by default. Resolves to the id of that task, if the request comes from it.
 */
export async function recordWaitOverHttp(
  tasks: TaskStore,
  target: string,
  { agent, submitter }: HttpWaiter,
): Promise<string | undefined> {
  if ((agent ?? submitter) === undefined) return undefined;
  const task = (await tasks.findTreeTasks([target]))[0] ?? (await tasks.outlines({ run: target, limit: 1 }))[0];
  const waiter = task && (task.parent ?? submitter);
  const attempt = waiter === undefined ? undefined : await tasks.runningAttempt(waiter);
  if (!attempt?.holder.startsWith(OVER_HTTP)) return undefined;
  if (waiter !== submitter && agentOf(attempt.holder) !== agent) return undefined;
  await recordWait(tasks, attempt, target, { isKeyed: false, attempt: attempt.attempt }, task?.parent === undefined);
  return waiter;
}

/** The tasks that have adopted one of `targets` (default: any part of a run), given the readers of that run. */
export function adoptersAmong(readers: readonly string[], targets?: readonly string[]): string[] {
  const adopters = readers.flatMap((reader) => {
    const [target, adopter] = reader.startsWith(FAILURE_READER) ? reader.slice(FAILURE_READER.length).split(' ') : [];
    return adopter !== undefined && targets?.includes(target!) !== false ? adopter : [];
  });
  return [...new Set(adopters)];
}

/** The tasks and runs that `waiter` has adopted, given the readers of its own run. */
export const adoptedBy = (waiter: string, readers: readonly string[]): string[] =>
  readers.flatMap((reader) =>
    reader.startsWith(FAILURE_READER) && reader.endsWith(` ${waiter}`)
      ? reader.slice(FAILURE_READER.length, -waiter.length - 1)
      : [],
  );

export interface FoundWait {
  readonly wait?: ClientWait & { readonly end: WaitEnd | undefined };
  /** The stored values from which that follows. */
  readonly values: Premise['values'];
}

/** The wait of `waiter` for the first of these targets that it has waited for. */
export async function findWait(tasks: TaskStore, waiter: string, targets: readonly string[]): Promise<FoundWait> {
  const keys = targets.flatMap((target) => [keyOf(target), endKeyOf(target), againKeyOf(target)]);
  const seen = await tasks.observe({ id: waiter, keys });
  const values = Object.fromEntries(keys.map((key, i) => [key, (seen.outcome === 'seen' && seen.values[i]) || '']));
  const target = targets.find((each) => values[keyOf(each)] !== '');
  if (target === undefined) return { values };
  const end = values[endKeyOf(target)] ? (JSON.parse(values[endKeyOf(target)]!) as WaitEnd) : undefined;
  const { isKeyed, attempt } = JSON.parse(values[keyOf(target)]!) as ClientWait;
  return { wait: { isKeyed: isKeyed || values[againKeyOf(target)] !== '', attempt, end }, values };
}
