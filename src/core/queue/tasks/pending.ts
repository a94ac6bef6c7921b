// The handle of a task that may still be in the application's outbox, where Redis does not know its id.

import { defineError } from '../../../base/errors/muster-error.js';
import { propertyOf } from '../../../base/errors/record.js';
import { type Clock, sleep } from '../../../base/time/clock.js';
import { TaskHandle } from './client.js';
import { TaskNotFound } from './errors.js';

/** Twice the default lease, so that another manager can take over from a lost one. */
const MAX_WAIT_MS = 30_000;

const TaskNotRelayed = defineError(
  TaskNotFound.code,
  TaskNotFound.traits,
  (id: string, seconds: number) =>
    `Task '${id}' has not arrived from the outbox within ${seconds} s. Check that its transaction has committed. 'muster status' shows whether its row is waiting or has become a dead letter.`,
);

export class PendingTask extends TaskHandle {}

/** Repeats `wait` while the task is unknown, if it was submitted in a transaction. */
export function onceRelayed<T>(clock: Clock, task: unknown, wait: () => Promise<T>, signal?: AbortSignal): Promise<T> {
  return task instanceof PendingTask ? poll(clock, task.id, wait, signal) : wait();
}

async function poll<T>(clock: Clock, id: string, wait: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  const until = clock.monotonic() + MAX_WAIT_MS;
  for (let delayMs = 5; ; delayMs = Math.min(1.5 * delayMs, 250)) {
    try {
      return await wait();
    } catch (error) {
      if (propertyOf(error, 'code') !== 'TASK_NOT_FOUND') throw error;
    }
    if (clock.monotonic() >= until) throw TaskNotRelayed(id, MAX_WAIT_MS / 1000);
    await sleep(clock, delayMs);
    signal?.throwIfAborted();
  }
}
