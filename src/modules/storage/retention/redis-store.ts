// The RetentionStore in Redis. The proposals are part of the hash `epoch`, which agents and clients may read but not change.

import type { Redis } from 'ioredis';
import { mapValues } from '../../../base/objects.js';
import { writeAll } from '../../../base/redis/commands.js';
import { scanMembers } from '../../../base/redis/scan-members.js';
import { loadScript, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import { type Clock, systemClock } from '../../../base/time/clock.js';
import type { CoreKeys } from '../../../core/catalog.js';
import type {
  Proposals,
  Referred,
  RetentionPolicy,
  RetentionStore,
  SavedPeriod,
  Subject,
} from '../../../core/ports/retention/store.js';
import { EPOCH } from '../../../core/queue/task/keys.js';
import { atLeast, longest } from './rules.js';

const script = (name: string) => loadScript('modules/storage/retention', name);
const scripts = {
  propose: script('propose'),
  refer: script('refer'),
  referred: script('referred'),
  release: script('release'),
};
const MAX_CHECK_MS = 3_600_000;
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
    const [proposals, saved] = await Promise.all([this.proposals(), this.saved()]);
    this.#known = atLeast(longest(Object.values(proposals)) ?? this.#known, saved);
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
    if ((await runScript(this.#redis, scripts.propose, args)) !== 1) return false;
    this.#known = policy;
    return true;
  }

  async saved(): ReturnType<RetentionStore['saved']> {
    const stored = await withStoreErrors(() => this.#redis.hgetall(this.#keys.retentionPeriods), 'retention');
    return mapValues(stored, (ms) => Number(ms) || 0);
  }

  async save(period: SavedPeriod, ms: number | undefined): Promise<void> {
    const key = this.#keys.retentionPeriods;
    await writeAll(this.#redis, this.#keys.prefix, [
      ms === undefined ? ['HDEL', key, period] : ['HSET', key, period, ms],
    ]);
  }

  async refer(task: string, subjects: readonly Subject[]): Promise<boolean> {
    return (
      (await runScript(this.#redis, scripts.refer, [this.#keys.prefix, '', this.#checkMs, task, ...subjects])) !== 0
    );
  }

  async *referred(which: 'due' | 'all'): AsyncGenerator<readonly Referred[]> {
    if (which === 'all')
      for await (const subjects of scanMembers(this.#redis, this.#keys.referred)) yield await this.#referred(subjects);
    // Also those that release() has made due again.
    for (let page = await this.#referred([]); page.length > 0; page = await this.#referred([])) yield page;
  }

  async release(subject: Subject, tasks: readonly string[]): Promise<boolean> {
    return (await runScript(this.#redis, scripts.release, [this.#keys.prefix, subject, ...tasks])) === 1;
  }

  async #referred(subjects: readonly string[]): Promise<Referred[]> {
    const found = await runScript(this.#redis, scripts.referred, [this.#keys.prefix, '', this.#checkMs, ...subjects]);
    return (found as [Subject, [string, number][]][]).map(([subject, referrers]) => ({
      subject,
      referrers: referrers.map(([task, ageMs]) => ({ task, ageMs })),
    }));
  }

  get #checkMs(): number {
    return Math.min(MAX_CHECK_MS, this.#known.tasksMs);
  }
}
