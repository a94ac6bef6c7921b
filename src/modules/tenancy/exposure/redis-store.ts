// The store that counts the tasks of each outside caller.

import type { Redis } from 'ioredis';
import { pairs } from '../../../base/redis/fields.js';
import { loadScript, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { ExposureKeys } from './keys.js';

export interface Admitted {
  readonly id: string;
  /** In ms since 1970. */
  readonly at: number;
}

export interface GuestLimits {
  readonly tasks: number;
  readonly perDay: number;
}

/** full: the caller has `tasks` recorded tasks. spent: it has started `perDay` tasks on the day of this one. */
export type Admission = 'admitted' | 'full' | 'spent';

/** The number of the day in UTC. */
export const dayOf = (at: number): number => Math.floor(at / 86_400_000);

const admit = loadScript('modules/tenancy/exposure', 'admit');

/** Methods reject with STORE_UNAVAILABLE, and are safe to retry. */
export class GuestStore {
  readonly #redis: Redis;
  readonly #keys: ExposureKeys;

  /** @internal */
  constructor(redis: Redis, keys: ExposureKeys) {
    this.#redis = redis;
    this.#keys = keys;
  }

  /** Records a task. One that is already recorded is always admitted, and does not count again. */
  async admit(caller: string, { id, at }: Admitted, { tasks, perDay }: GuestLimits): Promise<Admission> {
    const args = [this.#keys.prefix, caller, id, at, dayOf(at), tasks, perDay];
    return (await runScript(this.#redis, admit, args)) as Admission;
  }

  /** Oldest first. */
  async admitted(caller: string): Promise<readonly Admitted[]> {
    const read = () => this.#redis.zrange(this.#keys.guestTasks(caller), 0, '-1', 'WITHSCORES');
    const flat = (await withStoreErrors(read, 'guests')).flat();
    return Array.from(pairs(flat), ([id, at]) => ({ id, at: Number(at) }));
  }

  async release(caller: string, ids: readonly string[]): Promise<void> {
    if (ids.length > 0) await withStoreErrors(() => this.#redis.zrem(this.#keys.guestTasks(caller), ...ids), 'guests');
  }
}
