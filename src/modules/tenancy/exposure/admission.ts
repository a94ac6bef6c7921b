// Bounds the unfinished and the daily tasks of an outside caller, across all API processes. A task is recorded before it
// is stored. Finished tasks are removed only when the caller reaches the limit, so ending a task costs nothing extra.

import { isArchived } from '../../../core/tasks/archived.js';
import { isFinal } from '../../../core/tasks/contract.js';
import { TooManyTasks } from './errors.js';
import type { ExposureHost } from './ports.js';

/** A recorded task that is not stored after this time was never accepted, or has expired. */
const SUBMISSION_MS = 60_000;
const DAY_MS = 86_400_000;

/** Rejects with TOO_MANY_TASKS. */
export async function admit(instance: ExposureHost, caller: string, id: string): Promise<void> {
  const { guests, clock } = instance.ports;
  const { MUSTER_GUEST_TASKS: tasks, MUSTER_GUEST_TASKS_PER_DAY: perDay } = instance.config;
  const record = async (): Promise<boolean> => {
    const admission = await guests.admit(caller, { id, at: clock.now() }, { tasks, perDay });
    if (admission === 'spent') {
      const details = { retry_after_seconds: Math.ceil((DAY_MS - (clock.now() % DAY_MS)) / 1000) };
      throw TooManyTasks(`${perDay} tasks a day (MUSTER_GUEST_TASKS_PER_DAY)`, 'try again after 00:00 UTC', {
        details,
      });
    }
    return admission === 'admitted';
  };
  if (await record()) return;
  const [oldest = id] = await unfinished(instance, caller);
  if (await record()) return;
  const next = `wait for a task or cancel one, such as '${oldest}'`;
  throw TooManyTasks(`${tasks} unfinished tasks (MUSTER_GUEST_TASKS)`, next);
}

/** The ids of the caller's unfinished tasks, oldest first. Removes the others from its count. */
export async function unfinished({ ports }: ExposureHost, caller: string): Promise<string[]> {
  const admitted = await ports.guests.admitted(caller);
  const archived = await Promise.all(admitted.map(({ id }) => isArchived(ports, id)));
  const stored = await ports.tasks.findTreeTasks(admitted.filter((_, i) => !archived[i]).map(({ id }) => id));
  const states = new Map(stored.map(({ id, status }) => [id, status]));
  const [open, ended]: [string[], string[]] = [[], []];
  for (const [i, { id, at }] of admitted.entries()) {
    const state = states.get(id);
    const isOver = archived[i] || (state === undefined ? ports.clock.now() - at > SUBMISSION_MS : isFinal(state));
    (isOver ? ended : open).push(id);
  }
  await ports.guests.release(caller, ended);
  return open;
}
