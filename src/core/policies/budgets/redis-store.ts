// The BudgetStore on Redis.

import type { Redis } from 'ioredis';
import { writeAll } from '../../../base/redis/commands.js';
import { pairs } from '../../../base/redis/fields.js';
import { type Argument, loadScript, runScript, type Script } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import { type Clock, systemClock } from '../../../base/time/clock.js';
import type { CoreKeys } from '../../catalog.js';
import type { Decision } from '../../journal/decisions.js';
import { unlessArchived } from '../../ports/archive/refusal.js';
import { chargeForLua } from '../costs/redis-store.js';
import { type Charge, dayOf, REPEAT_WINDOW_MS } from '../costs/rules.js';
import type { TreeRecord } from '../costs/store.js';
import type { Amounts, OnBudgetSpent } from './contract.js';
import { toStoredBudget, toTenantCounts } from './fields.js';
import type {
  Asking,
  BudgetStore,
  ChangedBudget,
  ChargedBudget,
  Fit,
  StoredBudget,
  StoredReservation,
} from './store.js';
import { chargeIdOfTenant, ofTenant, tenantBudget, tenantOfBudget } from './tenant.js';

const terms = loadScript('core/policies/budgets', 'budget');
const restore = loadScript('core/policies/budgets', 'restore');
const usage = loadScript('core/policies/budgets', 'usage');
const periods = loadScript('core/policies/budgets', 'tenant');
const descend = loadScript('core/policies/budgets', 'descend');

export class RedisBudgetStore implements BudgetStore {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;
  readonly #hasPostgres: boolean;
  readonly #clock: Clock;

  /** With `hasPostgres`, charges and changes of limits are added to the outbox. */
  constructor(redis: Redis, keys: CoreKeys, { hasPostgres = false, clock = systemClock } = {}) {
    this.#clock = clock;
    this.#hasPostgres = hasPostgres;
    this.#redis = redis;
    this.#keys = keys;
  }

  async descend(...descent: Parameters<BudgetStore['descend']>): Promise<boolean> {
    return unlessArchived(await runScript(this.#redis, descend, [this.#keys.prefix, ...descent])) === 1;
  }

  #run(script: Script, root: string, ...args: readonly Argument[]): Promise<[string, StoredBudget]> {
    return this.#runAt(this.#clock.now(), script, root, args);
  }

  /** `at` selects the period of a tenant. */
  async #runAt(at: number, script: Script, root: string, args: readonly Argument[]): Promise<[string, StoredBudget]> {
    const id = tenantOfBudget(root) === undefined ? root : `${root} ${dayOf(at)}`;
    const reply = await runScript(this.#redis, script, [this.#keys.prefix, id, Number(this.#hasPostgres), ...args]);
    const [outcome, flat, record] = unlessArchived(reply) as [string, string[], string | null | undefined];
    const fields = new Map(pairs(flat));
    return [outcome, budgetOf(root, fields, record, at)];
  }

  async #change(root: string, ...args: readonly Argument[]): Promise<ChangedBudget> {
    const [outcome, budget] = await this.#run(terms, root, ...args);
    return { ...budget, isChanged: outcome === 'changed' };
  }

  async open(root: string, limits: Amounts, onSpent: OnBudgetSpent = 'fail', replaces?: number): Promise<void> {
    await this.#change(root, 'open', JSON.stringify({ budget: limits, on_budget_spent: onSpent }), replaces ?? '');
  }

  raise(root: string, limits: Amounts, round?: number, decision?: Decision): Promise<ChangedBudget> {
    return this.#change(root, 'raise', JSON.stringify(limits), round ?? '', JSON.stringify(decision) ?? '');
  }

  refuse(root: string, round: number, why: string): Promise<ChangedBudget> {
    return this.#change(root, 'refuse', why, round);
  }

  ask(root: string, { task, round, replaces = '', offers }: Asking): Promise<ChangedBudget> {
    return this.#change(root, 'ask', task, round, replaces, offers === undefined ? '' : JSON.stringify(offers));
  }

  async spend(charge: Charge, settles = ''): Promise<ChargedBudget> {
    const args = [JSON.stringify(charge.used), chargeForLua(charge), settles];
    if (this.#hasPostgres) args.push(JSON.stringify(charge));
    const [outcome, budget] = await this.#run(usage, charge.root, 'spend', ...args);
    return charged(outcome, budget);
  }

  async spendOfTenant(charge: Charge & { readonly tenant: string }, settles = ''): Promise<ChargedBudget> {
    const { at, id, tenant, used } = charge;
    const args = ['spend', JSON.stringify(used), chargeForLua({ ...charge, id: chargeIdOfTenant(id) }), settles];
    const [outcome, budget] = await this.#runAt(at, usage, tenantBudget(tenant), args);
    return charged(outcome, budget);
  }

  async stopTenant(tenant: string, round: number, resetsAt: number): Promise<boolean> {
    return (
      (await this.#run(periods, tenantBudget(tenant), 'stop', round, resetsAt, this.#clock.now()))[0] === 'changed'
    );
  }

  stoppedTenants(limit: number): Promise<readonly string[]> {
    const after = `(${this.#clock.now()}`;
    return withStoreErrors(() =>
      this.#redis.zrangebyscore(this.#keys.stoppedTenants, after, '+inf', 'LIMIT', 0, limit),
    );
  }

  async requireTenants(): Promise<number> {
    const { prefix, tenantsRequired: key } = this.#keys;
    const [, since] = await writeAll(this.#redis, prefix, [
      ['SET', key, this.#clock.now(), 'NX'],
      ['GET', key],
    ]);
    return Number(since);
  }

  async renewTenant(tenant: string): Promise<number> {
    return (await this.#run(periods, tenantBudget(tenant), 'renew'))[1].round - 1;
  }

  async restoreTenant(tenant: string, period: string, used: Amounts, checked: string): Promise<boolean> {
    const [outcome] = await this.#run(periods, tenantBudget(tenant), 'restore', period, JSON.stringify(used), checked);
    return outcome === 'changed';
  }

  async forgetTenant(tenant: string): Promise<void> {
    await this.#run(periods, tenantBudget(tenant), 'forget');
  }

  async restore(root: string, { fields, charges }: TreeRecord): Promise<boolean> {
    const args = [this.#keys.prefix, root, 1, JSON.stringify(fields), ...charges.map(chargeForLua)];
    return ((await runScript(this.#redis, restore, args)) as [string])[0] === 'changed';
  }

  async closeCharges(root: string, task: string, given: readonly string[]): Promise<void> {
    const ids = tenantOfBudget(root) === undefined ? given : given.map(chargeIdOfTenant);
    const close = (id: string) => this.#redis.pexpire(this.#keys.charge(`${task}:${id}`), REPEAT_WINDOW_MS);
    await withStoreErrors(() => Promise.all(ids.map(close)));
  }

  async reserve(root: string, reservation: StoredReservation, compensates = false): Promise<Fit> {
    const [fit] = await this.#run(
      usage,
      root,
      'reserve',
      reservation.id,
      JSON.stringify(reservation),
      Number(compensates),
    );
    return fit as Fit;
  }

  async release(root: string, ids: readonly string[]): Promise<void> {
    await this.#run(usage, root, 'release', ...ids);
  }

  async reservations(root: string, limit: number): Promise<readonly StoredReservation[]> {
    const flat = await withStoreErrors(() =>
      this.#redis.hrandfield(this.#keys.budgetReservations(root), limit, 'WITHVALUES'),
    );
    return (flat as string[]).flat().flatMap((json, i) => (i % 2 === 0 ? [] : [JSON.parse(json) as StoredReservation]));
  }

  async find(root: string): Promise<StoredBudget | undefined> {
    const tenant = tenantOfBudget(root);
    // The round is read before the record, so that a task never waits for the end of a round whose terms it has not seen.
    const [stored, record] = await withStoreErrors(() =>
      Promise.all([
        this.#redis.hgetall(this.#keys.budget(root)),
        tenant && this.#redis.hget(this.#keys.tenants, tenant),
      ]),
    );
    const fields = new Map(Object.entries(stored));
    return fields.size === 0 && tenant === undefined ? undefined : budgetOf(root, fields, record, this.#clock.now());
  }
}

const charged = (outcome: string, budget: StoredBudget): ChargedBudget => ({
  ...budget,
  isRepeated: outcome !== 'done',
  ...(outcome.startsWith('{') && { estimate: JSON.parse(outcome) }),
});

/** `record`: the JSON of the tenant's record, if the root stands for a tenant that has one. */
function budgetOf(root: string, fields: ReadonlyMap<string, string>, record: string | null | undefined, at: number) {
  const [stored, tenant] = [toStoredBudget(fields), tenantOfBudget(root)];
  if (tenant === undefined) return stored;
  return ofTenant(stored, tenant, record ? JSON.parse(record) : undefined, toTenantCounts(fields), at);
}
