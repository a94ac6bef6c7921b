// Releases expired locks, and those of dead processes. Runs on every manager.

import { repeat, type Service } from '../../../base/async/service.js';
import type { CoreInstance } from '../../instance.js';
import { isFinal, type Task } from '../../tasks/contract.js';

const TURN_MS = 500;
const LEFT_MS = 60_000;
const PAGE = 100;

type Ports = CoreInstance['ports'];

export function lockSweeper({ ports, emitter }: CoreInstance): Service {
  const turn = async (): Promise<void> => {
    for (const { cause, lock, instance: holder, task } of await ports.locks.sweep()) {
      // A forced release is reported by the process that requested it.
      if (cause !== 'forced') emitter.emit('lock.freed', { lock, holder, task, cause });
    }
  };
  return repeat('free locks', turn, { clock: ports.clock, emitter, everyMs: TURN_MS, reportsOnce: true });
}

/**
 * Releases locks that finished tasks still hold. This happens if the task is in a different partition from the
 * locks, or finished before 0.2.
 */
export function leftLocks(instance: CoreInstance): Service {
  const { ports, emitter } = instance;
  const options = { clock: ports.clock, emitter, everyMs: LEFT_MS, startsWithWait: true };
  return repeat('left locks', (signal) => freeLeftLocks(instance, signal), options);
}

/** The task store releases the locks of a cancelled task in its own partition when the task's grace period ends. */
const hasLeft = async (tasks: Ports['tasks'], { id, status }: Task): Promise<boolean> =>
  isFinal(status) && !(await tasks.isStopping(id));

/** Releases the tickets that a task owns if the task has ended or is gone. */
export async function releaseIfEnded({ locks, tasks }: Pick<Ports, 'locks' | 'tasks'>, id: string): Promise<void> {
  // Read first, so that tickets which the task takes after a replay are not included.
  const owned = await locks.ownedBy(id);
  if (owned.length === 0) return;
  const task = await tasks.find(id);
  if (task === undefined || (await hasLeft(tasks, task))) await locks.releaseOwned(id, owned);
}

export async function freeLeftLocks({ ports }: CoreInstance, signal?: AbortSignal): Promise<void> {
  let page = await ports.locks.list({}, PAGE);
  while (page.length > 0 && signal?.aborted !== true) {
    for (const { lock, instance, task } of page.flatMap(({ holders }) => holders)) {
      if (task === undefined) continue;
      await releaseIfEnded(ports, task);
      const found = await ports.tasks.find(task);
      const place = found?.locks?.indexOf(lock) ?? -1;
      // The name of a task's ticket is defined in task-locks.lua.
      if (place >= 0 && (await hasLeft(ports.tasks, found!)))
        await ports.locks.release(instance, [`${task}#${place + 1}`]);
    }
    page = await ports.locks.list({}, PAGE, page.at(-1)!.lock);
  }
}
