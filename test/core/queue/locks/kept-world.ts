// A task store and a lock store that share data, for testing locks that are held across attempts.

import { MemoryWorld, memoryStores } from '../../../../src/app/memory-stores.js';
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import type { LimitStore } from '../../../../src/core/queue/limits/store.js';
import type { LockStore } from '../../../../src/core/queue/locks/store.js';
import type { TaskStoreWorld } from '../../../support/task-stage.js';

export interface KeptWorld extends TaskStoreWorld {
  readonly limits: LimitStore;
  readonly locks: LockStore;
  /** The store restarts without losing data, which begins a recovery. */
  restart(): Promise<void>;
}

export async function memoryKeptWorld(): Promise<KeptWorld> {
  const clock = new ManualClock();
  const world = new MemoryWorld({ clock });
  const { tasks, limits, locks } = memoryStores(world);
  return {
    store: tasks,
    limits,
    locks,
    another: async () => world.tasks.store(),
    now: () => clock.now(),
    pass: (ms) => clock.advance(ms),
    register: async () => undefined,
    restart: async () => world.locks.remember()(),
    async stored() {
      const { tickets, locks, ends, owned, checks } = world.locks;
      return [tickets, locks, ends, owned, checks].flatMap((map) => [...map.keys()]);
    },
    close: async () => undefined,
  };
}
