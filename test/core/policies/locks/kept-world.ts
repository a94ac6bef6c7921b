// A task store and a lock store that share data, for testing locks that are held across attempts.

import type { LimitStore } from '../../../../src/core/policies/limits/redis-store.js';
import { RECOVERY } from '../../../../src/core/policies/locks/keys.js';
import { LockStore } from '../../../../src/core/policies/locks/redis-store.js';
import type { LiveTasks } from '../../../support/live-tasks.js';
import type { TaskStoreWorld } from '../../../support/task-stage.js';

export interface KeptWorld extends TaskStoreWorld {
  readonly limits: LimitStore;
  readonly locks: LockStore;
  /** The store restarts without losing data, which begins a recovery. */
  restart(): Promise<void>;
}

export async function keptWorld(tasks: LiveTasks): Promise<KeptWorld> {
  const { store, limits, another, redis, keys, clock, connect, register, storedKeys, close } = tasks;
  return {
    store,
    limits,
    locks: new LockStore(redis, await connect('locks'), keys, { now: () => clock.now() }),
    another,
    now: () => clock.now(),
    pass: (ms) => clock.advance(ms),
    register,
    async restart() {
      if ((await redis.exists(keys.lockRecovery)) === 1)
        await redis.hset(keys.lockRecovery, RECOVERY.history.stored, 'another', RECOVERY.process.stored, 'another');
    },
    stored: storedKeys,
    close,
  };
}
