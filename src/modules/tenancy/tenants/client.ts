// client.tenants: creates tenants, and changes their budgets and limits.
import type { z } from 'zod';
import { reportFailure } from '../../../base/async/service.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { digestOf } from '../../../base/json/digest.js';
import { LIMIT_PATTERN } from '../../../base/names.js';
import { validate } from '../../../base/validation/validate.js';
import { ApiKeys } from '../../../core/access/api-keys.js';
import { applyChange, type PerformChange } from '../../../core/journal/changes.js';
import { isStoreUnavailable } from '../../../core/journal/record.js';
import { requireAccess } from '../../../core/permissions.js';
import { type Amounts, amounts } from '../../../core/policies/budgets/contract.js';
import { ANY_PROCESS, restoreTenantUsage } from '../../../core/policies/budgets/restore-tenant.js';
import { misspelling } from '../../../core/policies/budgets/tasks/unknown-tenants.js';
import { periodOf } from '../../../core/policies/budgets/tenant.js';
import { checkUnits } from '../../../core/policies/costs/units.js';
import { type LimitOptions, Limits } from '../../../core/policies/limits/client.js';
import { BURST_PROBLEM, isBurstValid, readRate } from '../../../core/policies/limits/contract.js';
import {
  type CreatedTenant,
  type NewTenant,
  newTenant,
  type Tenant,
  type TenantChanges,
  type TenantRecord,
  tenantChanges,
  tenantLimitKey,
  tenantName,
} from '../../../core/ports/tenants/contract.js';
import { TenantExists, TenantNotFound } from './errors.js';
import type { TenantHost } from './ports.js';
import { describeTenants, limitOfTenant, readTenant } from './read.js';
import { resumeWaiting } from './remove.js';

/** Customers or teams, as `client.tenants`. See docs/guides/tenants.md. */
export class Tenants {
  readonly #instance: TenantHost;
  readonly #identity: string;
  readonly #perform: PerformChange;

  /** Use client.tenants. */
  constructor(instance: TenantHost, identity: string, perform = applyChange) {
    this.#perform = perform;
    this.#instance = instance;
    this.#identity = identity;
  }

  /**
   * Sets a tenant's budget and limits, and creates a key that is restricted to the tenant. Safe to repeat: only the
   * call that completes the tenant has `key` in its result. Rejects with TENANT_EXISTS if the tenant has other settings.
   */
  async create(given: NewTenant, by = this.#identity): Promise<CreatedTenant> {
    await requireAccess(this.#instance.ports, 'apiKeys', "'tenants.create'");
    const { clock } = this.#instance.ports;
    const wanted = validate(newTenant, given, 'The tenant');
    const { name, budget, per, on_budget_spent, concurrency, rate, burst } = wanted;
    const limit = checkLimit(name, { concurrency, rate, burst });
    checkUnits(budget);
    const misspelled = await misspelling(this.#instance.ports, name);
    // A name that work already has is no slip of this call.
    if (misspelled !== undefined && !(await this.#hasWork(name))) throw misspelled.error;
    const created_at = new Date(clock.now()).toISOString();
    const fresh: TenantRecord = { name, budget, per, on_budget_spent, created_at, created_by: by };
    await this.#instance.ports.budgets.requireTenants();
    await this.#countUsage(fresh);
    // Before the key exists, so that no failure can come between its creation and the result.
    const isNew = await this.#perform('tenant.create', name, () => this.#store(fresh, limit));
    const described = await this.get(name);
    if (!isNew) return described;
    const first = await this.#createFirstKey(wanted, by);
    if (first === undefined) return this.get(name);
    const { id, label, role, state, expires_at } = first.record;
    const keys = [...described.keys, { id, label, role, state, ...(expires_at && { expires_at }) }];
    return { ...described, keys, key: first.key };
  }

  /** Resolves to false if an earlier call has completed the tenant. */
  async #store(fresh: TenantRecord, limit: LimitOptions): Promise<boolean> {
    const { name } = fresh;
    const { ports } = this.#instance;
    const record = (await ports.tenants.swap(name, undefined, fresh)) ? fresh : await this.#record(name);
    if (!isSame(termsOf(record), termsOf(fresh))) throw TenantExists(name);
    if (record.key !== undefined) {
      if (!isSameLimit((await this.get(name)).limit ?? {}, limit)) throw TenantExists(name);
      return false;
    }
    if (isLimiting(limit)) await this.#setLimit(name, limit);
    return true;
  }

  /**
   * Changes the given settings, and of the budget only the given units. They also apply to queued and running tasks.
   * Rejects with TENANT_NOT_FOUND.
   */
  async set(name: string, changes: TenantChanges): Promise<Tenant> {
    const { ports } = this.#instance;
    await requireAccess(ports, 'apiKeys', "'tenants.set'");
    const checked = validate(tenantChanges, changes, 'A setting of the tenant');
    await this.#perform('tenant.set', validate(tenantName, name, 'The tenant'), () => this.#apply(name, checked));
    return this.get(name);
  }

  async #apply(name: string, { concurrency, rate, burst, ...terms }: z.output<typeof tenantChanges>): Promise<void> {
    const { ports } = this.#instance;
    const { per, budget } = await this.#record(name);
    // Before anything is changed.
    changedBudget(budget, terms.budget);
    if ((concurrency ?? rate ?? burst) !== undefined) {
      const before = await limitOfTenant(ports, name);
      const limit = {
        concurrency: concurrency === 'none' ? undefined : (concurrency ?? before?.concurrency),
        rate: rate === 'none' ? undefined : (rate ?? before?.rate),
        burst: burst ?? (rate === undefined ? before?.burst : undefined),
      };
      await this.#setLimit(name, checkLimit(name, limit));
    }
    if ((terms.budget ?? terms.per ?? terms.on_budget_spent) === undefined) return;
    await this.#countUsage({ name, per: terms.per ?? per });
    await this.#change(name, (record) => ({
      ...record,
      budget: changedBudget(record.budget, terms.budget),
      per: terms.per ?? record.per,
      on_budget_spent: terms.on_budget_spent ?? record.on_budget_spent,
    }));
    await resumeWaiting(this.#instance, name);
  }

  /** With the login of an agent or a publisher, `keys` is empty. Rejects with TENANT_NOT_FOUND. */
  async get(name: string): Promise<Tenant> {
    const { ports } = this.#instance;
    return readTenant(ports, validate(tenantName, name, 'The tenant'), ports.clock.now());
  }

  /** The tenants that were created, sorted by name. */
  async list(): Promise<readonly Tenant[]> {
    const { ports } = this.#instance;
    return describeTenants(ports, await ports.tenants.list(), ports.clock.now());
  }

  async #record(name: string): Promise<TenantRecord> {
    const record = await this.#instance.ports.tenants.find(name);
    if (record === undefined) throw TenantNotFound(name);
    return record;
  }

  async #hasWork(tenant: string): Promise<boolean> {
    return (await this.#instance.ports.tasks.runs({ tenant, limit: 1 })).runs.length > 0;
  }

  /** Before a budget applies. While PostgreSQL is unavailable, the budget begins with what Redis has counted. */
  async #countUsage(tenant: Pick<TenantRecord, 'name' | 'per'>): Promise<void> {
    const { ports, emitter } = this.#instance;
    const now = ports.clock.now();
    await restoreTenantUsage(ports, tenant, now).catch(async (error) => {
      if (!isStoreUnavailable(error)) throw error;
      reportFailure(emitter, 'count the usage of a tenant', error);
      await ports.budgets.restoreTenant(tenant.name, periodOf(tenant.per, now), {}, ANY_PROCESS);
    });
  }

  /** Resolves to the record afterwards. */
  async #change(name: string, change: (record: TenantRecord) => TenantRecord): Promise<TenantRecord> {
    for (;;) {
      const before = await this.#record(name);
      const after = change(before);
      if (isSame(before, after) || (await this.#instance.ports.tenants.swap(name, before, after))) return after;
    }
  }

  async #setLimit(name: string, limit: LimitOptions): Promise<void> {
    const key = tenantLimitKey(name);
    if (isLimiting(limit)) await new Limits(this.#instance).set(key, limit);
    else await this.#instance.ports.limits.clear(key);
  }

  /** undefined: a concurrent call has created it. */
  async #createFirstKey(tenant: z.output<typeof newTenant>, actor: string) {
    const { name, role, only, may_leave: mayLeave, expires_in_seconds: seconds } = tenant;
    const { apiKeys: store, journal, clock, names } = this.#instance.ports;
    const keys = new ApiKeys({ store, journal, clock, names, actor });
    const expiresInMs = seconds === 'never' ? undefined : seconds * 1000;
    const created = await keys.create({
      role,
      label: `tenant ${name}`,
      scope: { tenants: [name], capabilities: only, may_leave: mayLeave || undefined },
      expiresInMs,
    });
    const { id } = created.record;
    if ((await this.#change(name, (record) => ({ ...record, key: record.key ?? id }))).key === id) return created;
    await keys.revoke(id, 'a concurrent call has created the tenant');
    return undefined;
  }
}

/** Throws INVALID_INPUT. */
function changedBudget(budget: Amounts, changes: z.output<typeof tenantChanges>['budget']): Amounts {
  if (changes === undefined) return budget;
  if (Object.keys(changes).length === 0) return {};
  const withAmounts = (units: typeof changes) =>
    validate(
      amounts,
      Object.fromEntries(Object.entries(units).filter(([, amount]) => amount !== 'none')),
      'The budget',
    );
  checkUnits(withAmounts(changes));
  return withAmounts({ ...budget, ...changes });
}

const isSame = (a: unknown, b: unknown): boolean => digestOf(a) === digestOf(b);

const termsOf = ({ budget, per, on_budget_spent }: TenantRecord) => ({ budget, per, on_budget_spent });

const isLimiting = ({ concurrency, rate }: LimitOptions): boolean => (concurrency ?? rate) !== undefined;

/** '60/min' equals '60/60s'. */
function isSameLimit(...limits: [LimitOptions, LimitOptions]): boolean {
  const [a, b] = limits.map(({ concurrency, rate = '', burst }) => [concurrency, readRate(rate), burst]);
  return isSame(a, b);
}

/** Throws INVALID_INPUT. */
function checkLimit(name: string, limit: LimitOptions): LimitOptions {
  if (!isBurstValid(limit)) throw InvalidInput('The burst', BURST_PROBLEM.error);
  if (isLimiting(limit) && !LIMIT_PATTERN.test(tenantLimitKey(name)))
    throw InvalidInput('The tenant', 'a tenant with limits needs a name of at most 56 characters');
  return limit;
}
