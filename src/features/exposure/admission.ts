// Bounds the unfinished tasks of an outside caller, across all API processes. A task is recorded before it is stored,
// and finished tasks are removed only when the caller reaches the limit, so that ending a task costs nothing extra.
import type { Instance } from '../instance.js';
import { isFinal } from '../tasks/contract.js';
import { TooManyTasks } from './errors.js';

/** A recorded task that is not stored after this time was never accepted, or has expired. */
const SUBMISSION_MS = 60_000;

/** Rejects with TOO_MANY_TASKS. */
export async function admit(instance: Instance, caller: string, id: string): Promise<void> {
  const { guests, clock } = instance.ports;
  const { MUSTER_GUEST_TASKS: max } = instance.config;
  const record = () => guests.admit(caller, { id, at: clock.now() }, max);
  if (await record()) return;
  const [oldest = id] = await unfinished(instance, caller);
  if (!(await record())) throw TooManyTasks(max, oldest);
}

/** The ids of the caller's unfinished tasks, oldest first. Removes the others from its count. */
export async function unfinished({ ports }: Instance, caller: string): Promise<string[]> {
  const admitted = await ports.guests.admitted(caller);
  const stored = await ports.tasks.findTreeTasks(admitted.map(({ id }) => id));
  const states = new Map(stored.map(({ id, status }) => [id, status]));
  const [open, ended]: [string[], string[]] = [[], []];
  for (const { id, at } of admitted) {
    const state = states.get(id);
    const isOver = state === undefined ? ports.clock.now() - at > SUBMISSION_MS : isFinal(state);
    (isOver ? ended : open).push(id);
  }
  await ports.guests.release(caller, ended);
  return open;
}
