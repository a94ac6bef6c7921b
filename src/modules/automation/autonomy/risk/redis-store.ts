// The RiskStore on Redis.

import type { Redis } from 'ioredis';
import { writeAll } from '../../../../base/redis/commands.js';
import { loadScript, runScript } from '../../../../base/redis/script.js';
import { withStoreErrors } from '../../../../base/redis/store-errors.js';
import type { GivenApproval } from '../../../../core/tasks/approvals/contract.js';
import type { RiskRule } from './contract.js';
import type { RiskKeys } from './keys.js';
import { GIVEN_KEPT_MS, type RiskStore, type Step } from './store.js';

const change = loadScript('modules/automation/autonomy/risk', 'change');

export class RedisRiskStore implements RiskStore {
  readonly #redis: Redis;
  readonly #keys: RiskKeys;

  constructor(redis: Redis, keys: RiskKeys) {
    this.#redis = redis;
    this.#keys = keys;
  }

  async rules(): Promise<ReadonlyMap<string, RiskRule>> {
    const stored = await this.#call(() => this.#redis.hgetall(this.#keys.riskRules));
    return new Map(Object.entries(stored).map(([capability, text]) => [capability, JSON.parse(text) as RiskRule]));
  }

  async rule(capability: string): Promise<RiskRule | undefined> {
    const text = await this.#call(() => this.#redis.hget(this.#keys.riskRules, capability));
    return text === null ? undefined : (JSON.parse(text) as RiskRule);
  }

  async set(capability: string, rule: RiskRule | undefined): Promise<boolean> {
    const { riskRules } = this.#keys;
    if (rule === undefined) return (await this.#call(() => this.#redis.hdel(riskRules, capability))) === 1;
    const [added] = await writeAll(this.#redis, this.#keys.prefix, [
      ['HSET', riskRules, capability, JSON.stringify(rule)],
    ]);
    return added === 0;
  }

  async given(task: string): Promise<readonly GivenApproval[] | undefined> {
    const text = await this.#call(() => this.#redis.get(this.#keys.given(task)));
    return text === null ? undefined : (JSON.parse(text) as GivenApproval[]);
  }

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

  trials(nowMs: number, limit: number): Promise<readonly string[]> {
    return this.#call(() => this.#redis.zrangebyscore(this.#keys.trials, '-inf', nowMs, 'LIMIT', 0, limit));
  }

  async postpone(task: string, checkAt: number): Promise<void> {
    await writeAll(this.#redis, this.#keys.prefix, [['ZADD', this.#keys.trials, 'XX', checkAt, task]]);
  }

  #call<T>(command: () => Promise<T>): Promise<T> {
    return withStoreErrors(command, 'risk rules');
  }
}
