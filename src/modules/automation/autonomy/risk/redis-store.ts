// The store of risk rules and the approvals that they granted.

import type { Redis } from 'ioredis';
import { writeAll } from '../../../../base/redis/commands.js';
import { loadScript, runScript } from '../../../../base/redis/script.js';
import { withStoreErrors } from '../../../../base/redis/store-errors.js';
import type { GivenApproval } from '../../../../core/tasks/approvals/contract.js';
import type { RiskRule } from './contract.js';
import type { RiskKeys } from './keys.js';

export const GIVEN_KEPT_MS = 30 * 86_400_000;

/** The expected value and its replacement. undefined means absent. */
export interface Swap<T> {
  readonly from: T | undefined;
  readonly to: T | undefined;
}

export interface Step {
  readonly capability: string;
  readonly rule: Swap<RiskRule>;
  readonly task: string;
  readonly given: Swap<readonly GivenApproval[]>;
  /** When trials() next returns the task, in ms since 1970. undefined if the task has ended. */
  readonly checkAt?: number;
}

const change = loadScript('modules/automation/autonomy/risk', 'change');

/** Methods reject with STORE_UNAVAILABLE if the outcome is unknown, and are safe to retry. */
export class RiskStore {
  readonly #redis: Redis;
  readonly #keys: RiskKeys;

  /** @internal */
  constructor(redis: Redis, keys: RiskKeys) {
    this.#redis = redis;
    this.#keys = keys;
  }

  /** By capability. */
  async rules(): Promise<ReadonlyMap<string, RiskRule>> {
    const stored = await this.#call(() => this.#redis.hgetall(this.#keys.riskRules));
    return new Map(Object.entries(stored).map(([capability, text]) => [capability, JSON.parse(text) as RiskRule]));
  }

  async rule(capability: string): Promise<RiskRule | undefined> {
    const text = await this.#call(() => this.#redis.hget(this.#keys.riskRules, capability));
    return text === null ? undefined : (JSON.parse(text) as RiskRule);
  }

  /** Replaces the rule, or removes it if `rule` is undefined. Resolves to whether a rule existed. */
  async set(capability: string, rule: RiskRule | undefined): Promise<boolean> {
    const { riskRules } = this.#keys;
    if (rule === undefined) return (await this.#call(() => this.#redis.hdel(riskRules, capability))) === 1;
    const [added] = await writeAll(this.#redis, this.#keys.prefix, [
      ['HSET', riskRules, capability, JSON.stringify(rule)],
    ]);
    return added === 0;
  }

  /** The approvals that a rule granted to a task, oldest first. */
  async given(task: string): Promise<readonly GivenApproval[] | undefined> {
    const text = await this.#call(() => this.#redis.get(this.#keys.given(task)));
    return text === null ? undefined : (JSON.parse(text) as GivenApproval[]);
  }

  /** Atomically replaces the rule and the approvals. Resolves to false if either differs from its expected value. */
  async change({ capability, rule, task, given, checkAt }: Step): Promise<boolean> {
    const text = (value: unknown): string => (value === undefined ? '' : JSON.stringify(value));
    const answer = await runScript(this.#redis, change, [
      this.#keys.prefix,
      capability,
      text(rule.from),
      text(rule.to),
      task,
      text(given.from),
      text(given.to),
      checkAt ?? '',
      GIVEN_KEPT_MS,
    ]);
    return answer === 1;
  }

  /** The tasks that are due for a check, most overdue first. */
  trials(nowMs: number, limit: number): Promise<readonly string[]> {
    return this.#call(() => this.#redis.zrangebyscore(this.#keys.trials, '-inf', nowMs, 'LIMIT', 0, limit));
  }

  /** Defers the next check of a task. */
  async postpone(task: string, checkAt: number): Promise<void> {
    await writeAll(this.#redis, this.#keys.prefix, [['ZADD', this.#keys.trials, 'XX', checkAt, task]]);
  }

  #call<T>(command: () => Promise<T>): Promise<T> {
    return withStoreErrors(command, 'risk rules');
  }
}
