// The BudgetStore on Redis.
import type { Redis } from 'ioredis';
import { type Argument, loadScript, runScript, type Script } from '../../base/redis/script.js';
import { withStoreErrors } from '../../base/redis/store-errors.js';
import { unlessArchived } from '../archive/refusal.js';
import type { Keys } from '../catalog.js';
import { chargeForLua } from '../costs/redis-store.js';
import { type Charge, REPEAT_WINDOW_MS } from '../costs/rules.js';
import type { TreeRecord } from '../costs/store.js';
import type { Decision } from '../journal/decisions.js';
import type { Amounts, OnBudgetSpent } from './contract.js';
import { toStoredBudget } from './fields.js';
import type {
  Asking,
  BudgetStore,
  ChangedBudget,
  ChargedBudget,
  Fit,
  StoredBudget,
  StoredReservation,
} from './store.js';

const ARCHIVE_MARKS = '../archive/lua/marks';
const COMMON = [ARCHIVE_MARKS, '../ledger/outbox', 'budget-common'];
const terms = loadScript('features/budgets', 'budget', ['open-budget', ...COMMON]);
const restore = loadScript('features/budgets', 'restore', ['../costs/tree-costs', ...COMMON]);
const usage = loadScript('features/budgets', 'usage', ['../costs/tree-costs', '../costs/record-cost', ...COMMON]);
const descend = loadScript('features/budgets', 'descend', [ARCHIVE_MARKS, 'descendants']);

export class RedisBudgetStore implements BudgetStore {
  readonly #redis: Redis;
  readonly #keys: Keys;
  readonly #hasPostgres: boolean;

  /** With `hasPostgres`, charges and changes of limits are added to the outbox. */
  constructor(redis: Redis, keys: Keys, { hasPostgres = false } = {}) {
    this.#hasPostgres = hasPostgres;
    this.#redis = redis;
    this.#keys = keys;
  }

  async descend(...descent: Parameters<BudgetStore['descend']>): Promise<boolean> {
    return unlessArchived(await runScript(this.#redis, descend, [this.#keys.prefix, ...descent])) === 1;
  }

  async #run(script: Script, root: string, ...args: readonly Argument[]): Promise<[string, StoredBudget]> {
    const reply = await runScript(this.#redis, script, [this.#keys.prefix, root, Number(this.#hasPostgres), ...args]);
    const [outcome, flat] = unlessArchived(reply) as [string, string[]];
    return [outcome, toStoredBudget(new Map(flat.flatMap((field, i) => (i % 2 === 0 ? [[field, flat[i + 1]!]] : []))))];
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
    return { ...budget, isRepeated: outcome === 'repeated' };
  }

  async restore(root: string, { fields, charges }: TreeRecord): Promise<boolean> {
    const args = [this.#keys.prefix, root, 1, JSON.stringify(fields), ...charges.map(chargeForLua)];
    return ((await runScript(this.#redis, restore, args)) as [string])[0] === 'changed';
  }

  async closeCharges(_root: string, task: string, ids: readonly string[]): Promise<void> {
    const close = (id: string) => this.#redis.pexpire(this.#keys.charge(`${task}:${id}`), REPEAT_WINDOW_MS);
    await withStoreErrors(() => Promise.all(ids.map(close)));
  }

  async reserve(root: string, reservation: StoredReservation, isForced = false): Promise<Fit> {
    const [fit] = await this.#run(
      usage,
      root,
      'reserve',
      reservation.id,
      JSON.stringify(reservation),
      Number(isForced),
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
    const fields = Object.entries(await withStoreErrors(() => this.#redis.hgetall(this.#keys.budget(root))));
    return fields.length === 0 ? undefined : toStoredBudget(new Map(fields));
  }
}
