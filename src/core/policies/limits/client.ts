// client.limits: fleet-wide concurrency limits and rate limits, identified by a key.

import { limitKey, limitKeyOrPattern } from '../../../base/names.js';
import { PRIORITIES } from '../../../base/priority.js';
import { isDenied } from '../../../base/redis/store-errors.js';
import { type Duration, plainTime } from '../../../base/time/temporal.js';
import { validate } from '../../../base/validation/validate.js';
import type { CoreInstance } from '../../instance.js';
import { tenantLimitKey } from '../../ports/tenants/contract.js';
import { type Limit, limitSpec, pauseMs, readRate, writeRate } from './contract.js';
import { LimitNotFound } from './errors.js';
import type { LimitState } from './store.js';

/** At least one option is required. */
export interface LimitOptions {
  /** The maximum number of tasks with the key that run concurrently across the fleet. 0 blocks all of them. */
  readonly concurrency?: number;
  /** The maximum rate at which attempts start, such as '100/min' or '5/10s'. An attempt counts with its weight. */
  readonly rate?: string;
  /** How many attempts may start at once after an idle period. Default and maximum: the number in `rate`. */
  readonly burst?: number;
}

/** Concurrency and rate limits, as `client.limits`. See docs/guides/limits.md. */
export class Limits {
  readonly #instance: CoreInstance;

  /** Use client.limits. */
  constructor(instance: CoreInstance) {
    this.#instance = instance;
  }

  /**
   * Defines or replaces a limit. Running tasks continue and count toward it. New tasks with the key wait for a slot or
   * a token. If the limit was raised, managers admit waiting tasks within 0.1 s. A pattern such as 'customer:*' gives each
   * matching key that has no definition its own limit with these options. Rejects with INVALID_INPUT.
   */
  async set(key: string, options: LimitOptions): Promise<Limit> {
    const { concurrency, rate, burst } = validate(limitSpec, { ...options, key }, 'The limit');
    const read = rate === undefined ? undefined : readRate(rate);
    const definition = {
      concurrency,
      rate: read && { ...read, ...(burst !== undefined && { burst }) },
    };
    await this.#instance.ports.limits.set(key, definition);
    this.#instance.emitter.emit('limit.set', {
      limit: key,
      concurrency,
      rate,
    });
    const warning = await this.#warnIfNoTenant(key);
    return { ...toLimit(await this.#found(key)), ...(warning && { warning }) };
  }

  /**
   * Returns a limit with its usage and waiting tasks, or undefined if it is not defined, paused or in use.
   */
  async get(key: string): Promise<Limit | undefined> {
    const seen = await this.#instance.ports.limits.find(validate(limitKeyOrPattern, key, 'The limit'));
    return seen === undefined ? undefined : toLimit(seen);
  }

  /** All limits and patterns, and other keys that are paused or in use under a pattern, sorted by key. */
  async list(): Promise<readonly Limit[]> {
    return (await this.#instance.ports.limits.list()).map(toLimit);
  }

  /** Removes a limit. Managers then admit all of its waiting tasks. Rejects with LIMIT_NOT_FOUND. */
  async clear(key: string): Promise<void> {
    if (!(await this.#instance.ports.limits.clear(validate(limitKeyOrPattern, key, 'The limit'))))
      throw LimitNotFound(key);
    this.#instance.emitter.emit('limit.cleared', { limit: key });
  }

  /**
   * For `ms`, starts no task that names the key, even if no limit is defined for it. Running tasks continue. A longer
   * pause that is in effect stays. Resolves to the ms for which the limit is now paused.
   */
  async pause(key: string, ms: Duration): Promise<number> {
    const { ports, emitter } = this.#instance;
    const time = validate(pauseMs, plainTime(ms, 'pause'), 'The pause');
    const left = await ports.limits.pause(validate(limitKey, key, 'The limit'), time);
    emitter.emit('limit.paused', { limit: key, ms: left });
    // An agent may pause a limit without permission to read tenants.
    await this.#warnIfNoTenant(key).catch((error) => {
      if (!isDenied(error)) throw error;
    });
    return left;
  }

  /** Ends a pause early. Resolves to false if the limit was not paused. */
  async resume(key: string): Promise<boolean> {
    const wasPaused = await this.#instance.ports.limits.resume(validate(limitKey, key, 'The limit'));
    if (wasPaused) this.#instance.emitter.emit('limit.resumed', { limit: key });
    return wasPaused;
  }

  /** Programs may use such a key as an ordinary limit, so it is neither refused nor applied to other tasks. */
  async #warnIfNoTenant(key: string): Promise<string | undefined> {
    const { ports, emitter } = this.#instance;
    const prefix = tenantLimitKey('');
    const tenant = key.slice(prefix.length);
    if (!key.startsWith(prefix) || (await ports.tenants.find(tenant)) !== undefined) return undefined;
    const next = tenant.endsWith('*')
      ? "give each tenant its own with 'muster tenant create NAME --concurrency N'"
      : `run 'muster tenant create ${tenant}'`;
    const warning = `The limit '${key}' applies only to tasks that name it in 'limits'. To limit all tasks of a tenant, ${next}`;
    emitter.emit('limit.without_tenant', { limit: key, warning });
    return warning;
  }

  async #found(key: string): Promise<LimitState> {
    const seen = await this.#instance.ports.limits.find(key);
    if (seen === undefined) throw LimitNotFound(key);
    return seen;
  }
}

export function toLimit({ key, definition, pattern, pausedMs, inUse, waiting, tokenInMs }: LimitState): Limit {
  const { concurrency, rate } = definition ?? {};
  return {
    key,
    ...(pattern === undefined ? {} : { pattern }),
    ...(pausedMs === undefined ? {} : { paused_ms: pausedMs }),
    concurrency,
    ...(rate === undefined ? {} : { rate: writeRate(rate), next_token_ms: tokenInMs }),
    ...(rate?.burst === undefined ? {} : { burst: rate.burst }),
    in_use: inUse,
    waiting: waiting.reduce((sum, { tasks }) => sum + tasks, 0),
    tenants: waiting.map(({ tenant, priority, tasks }) => ({ tenant, priority: PRIORITIES[priority], tasks })),
  };
}
