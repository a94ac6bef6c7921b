// The retention policy in Redis. It is part of the hash `epoch`, which agents and clients may read but not change.
import type { Redis } from 'ioredis';
import { loadScript, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import { type Clock, systemClock } from '../../../base/time/clock.js';
import type { CoreKeys } from '../../../core/catalog.js';
import type { Proposals, RetentionPolicy, RetentionStore } from '../../../core/ports/retention/store.js';
import { EPOCH } from '../../../core/queue/tasks/keys.js';
import { longest } from './rules.js';

const PROPOSE = loadScript('modules/storage/retention', 'propose');
const REFRESH_MS = 10_000;

export class RedisRetentionStore implements RetentionStore {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;
  readonly #clock: Clock;
  #known: RetentionPolicy;
  #readAt = Number.NEGATIVE_INFINITY;

  /** `own`: the settings of this process. */
  constructor(redis: Redis, keys: CoreKeys, own: RetentionPolicy, clock: Clock = systemClock) {
    this.#clock = clock;
    this.#redis = redis;
    this.#keys = keys;
    this.#known = own;
  }

  async policy(): Promise<RetentionPolicy> {
    this.#readAt = this.#clock.monotonic();
    this.#known = longest(Object.values(await this.proposals())) ?? this.#known;
    return this.#known;
  }

  get known(): RetentionPolicy {
    // If Redis is unavailable, the caller's own command reports that, and a later call reads the policy.
    if (this.#clock.monotonic() - this.#readAt >= REFRESH_MS) this.policy().catch(() => undefined);
    return this.#known;
  }

  async proposals(): Promise<Proposals> {
    const read = () => this.#redis.hget(this.#keys.epoch, EPOCH.retention_proposals.stored);
    return JSON.parse((await withStoreErrors(read, 'retention')) ?? '{}');
  }

  async swap(read: Proposals, proposals: Proposals): Promise<boolean> {
    const policy = longest(Object.values(proposals)) ?? this.#known;
    const args = [this.#keys.prefix, JSON.stringify(read), JSON.stringify(proposals), policy.tasksMs];
    if ((await runScript(this.#redis, PROPOSE, args)) !== 1) return false;
    this.#known = policy;
    return true;
  }
}
