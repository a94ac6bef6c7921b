// The in-memory BudgetStore, and the model of its scripts. It lives only as long as the process, so nothing expires.
import { type Clock, systemClock } from '../../../base/time/clock.js';
import type { TenantRecord } from '../../ports/tenants/contract.js';
import { MemoryCostStore } from '../costs/memory-store.js';
import { addAmounts, type Charge } from '../costs/rules.js';
import type { Decision, RecordDecision } from '../journal/decisions.js';
import { type Amounts, exact, type OnBudgetSpent } from './contract.js';
import { amountOf, fitOf, suspends } from './rules.js';
import {
  type Asking,
  type BudgetStore,
  type ChangedBudget,
  type ChargedBudget,
  type Fit,
  NO_BUDGET,
  type StoredBudget,
  type StoredReservation,
} from './store.js';
import { chargeIdOfTenant, ofTenant, periodOf, tenantBudget, tenantOfBudget } from './tenant.js';

interface TenantUsage {
  readonly periods: Map<string, Amounts>;
  stoppedUntil?: number | undefined;
  checked?: string;
}

export class MemoryBudgetStore implements BudgetStore {
  readonly costs = new MemoryCostStore();
  recordDecision: RecordDecision | undefined;
  readonly #roots = new Map<string, StoredBudget>();
  readonly #reservations = new Map<string, Map<string, StoredReservation>>();
  readonly #tenants = new Map<string, TenantUsage>();
  readonly #clock: Clock;
  readonly #recordOf: (tenant: string) => TenantRecord | undefined;

  constructor(clock = systemClock, recordOf: (tenant: string) => TenantRecord | undefined = () => undefined) {
    this.#clock = clock;
    this.#recordOf = recordOf;
  }

  /** For the memory task store, whose commands are synchronous. */
  read(root: string, at = this.#clock.now()): StoredBudget {
    const [stored, tenant] = [this.#roots.get(root) ?? NO_BUDGET, tenantOfBudget(root)];
    if (tenant === undefined) return stored;
    const { periods, ...marks } = this.#tenants.get(tenant) ?? {};
    const usageOf = (period: string): Amounts => periods?.get(period) ?? {};
    return ofTenant(stored, tenant, this.#recordOf(tenant), { ...marks, usageOf }, at);
  }

  #usageOf(tenant: string): TenantUsage {
    const usage = this.#tenants.get(tenant) ?? { periods: new Map() };
    this.#tenants.set(tenant, usage);
    return usage;
  }

  #change(root: string, changes: Partial<StoredBudget>): ChangedBudget {
    this.#roots.set(root, { ...this.read(root), ...changes });
    return { ...this.read(root), isChanged: true };
  }

  #unchanged(root: string): ChangedBudget {
    return { ...this.read(root), isChanged: false };
  }

  async open(root: string, limits: Amounts, onSpent: OnBudgetSpent = 'fail', replaces?: number): Promise<void> {
    if (replaces === this.read(root).round) {
      this.#roots.set(root, { ...NO_BUDGET, round: replaces + 1 });
      this.#reservations.delete(root);
    }
    const before = this.read(root).limits;
    const isNew = Object.keys(before).length === 0;
    this.#change(root, { limits: { ...addAmounts({}, limits), ...before }, ...(isNew && { onSpent }) });
  }

  async raise(root: string, wanted: Amounts, round?: number, decision?: Decision): Promise<ChangedBudget> {
    const before = this.read(root);
    const raised = Object.entries(before.limits).flatMap(([unit, limit]) => {
      const amount = exact(amountOf(wanted, unit));
      return amount > limit ? [[unit, amount]] : [];
    });
    if (round === undefined ? raised.length === 0 : round !== before.round) return this.#unchanged(root);
    if (decision !== undefined) this.recordDecision?.({ decision });
    return this.#endRound(root, { limits: { ...before.limits, ...Object.fromEntries(raised) }, refused: undefined });
  }

  async refuse(root: string, round: number, refused: string): Promise<ChangedBudget> {
    return round === this.read(root).round ? this.#endRound(root, { refused }) : this.#unchanged(root);
  }

  #endRound(root: string, changes: Partial<StoredBudget>): ChangedBudget {
    const { round, asker } = this.read(root);
    return this.#change(root, { ...changes, round: round + 1, asked: asker, asker: undefined, offers: [] });
  }

  async ask(root: string, { task, round, replaces, offers }: Asking): Promise<ChangedBudget> {
    const before = this.read(root);
    if (round !== before.round || !suspends(before) || ![undefined, task, replaces].includes(before.asker))
      return this.#unchanged(root);
    return this.#change(root, { asker: task, offers: offers ?? before.offers });
  }

  async descend(root: string, tasks: number, limit: number): Promise<boolean> {
    const descendants = this.read(root).descendants + tasks;
    if (descendants > limit) return false;
    this.#change(root, { descendants });
    return true;
  }

  async spend(charge: Charge, settles?: string): Promise<ChargedBudget> {
    const { root, used } = charge;
    const isRepeated = !this.costs.record(charge);
    if (!isRepeated) this.#change(root, { spent: addAmounts(this.read(root).spent, used) });
    if (settles !== undefined) this.#endReservation(root, settles);
    return { ...this.read(root), isRepeated, ...(isRepeated && this.costs.estimateOf(charge)) };
  }

  async spendOfTenant(charge: Charge & { readonly tenant: string }, settles?: string): Promise<ChargedBudget> {
    const { at, id, tenant, used } = charge;
    const marked = { ...charge, id: chargeIdOfTenant(id) };
    const isRepeated = !this.costs.mark(marked);
    const { periods } = this.#usageOf(tenant);
    for (const period of isRepeated ? [] : [periodOf('day', at), periodOf('month', at)])
      periods.set(period, addAmounts(periods.get(period) ?? {}, used));
    if (settles !== undefined) this.#endReservation(tenantBudget(tenant), settles);
    return { ...this.read(tenantBudget(tenant), at), isRepeated, ...(isRepeated && this.costs.estimateOf(marked)) };
  }

  async stopTenant(tenant: string, round: number, resetsAt: number): Promise<boolean> {
    const usage = this.#usageOf(tenant);
    if (round !== this.read(tenantBudget(tenant)).round || resetsAt <= (usage.stoppedUntil ?? 0)) return false;
    usage.stoppedUntil = resetsAt;
    return true;
  }

  async stoppedTenants(limit: number): Promise<readonly string[]> {
    const now = this.#clock.now();
    return [...this.#tenants]
      .flatMap(([name, { stoppedUntil = 0 }]) => (stoppedUntil > now ? [name] : []))
      .slice(0, limit);
  }

  async renewTenant(tenant: string): Promise<number> {
    const { round } = this.read(tenantBudget(tenant));
    this.#usageOf(tenant).stoppedUntil = undefined;
    this.#change(tenantBudget(tenant), { round: round + 1 });
    return round;
  }

  async restoreTenant(tenant: string, period: string, used: Amounts, checked: string): Promise<boolean> {
    const usage = this.#usageOf(tenant);
    const before = usage.periods.get(period) ?? {};
    const missing = Object.entries(used).filter(([unit, amount]) => amount > amountOf(before, unit) * (1 + 1e-12));
    usage.periods.set(period, { ...before, ...Object.fromEntries(missing) });
    usage.checked = checked;
    return missing.length > 0;
  }

  async forgetTenant(tenant: string): Promise<void> {
    this.#tenants.delete(tenant);
    this.#roots.delete(tenantBudget(tenant));
    this.#reservations.delete(tenantBudget(tenant));
  }

  /** This store has no outbox, so a record never has anything that it lacks. */
  async restore(): Promise<boolean> {
    return false;
  }

  async closeCharges(root: string, task: string, ids: readonly string[]): Promise<void> {
    for (const id of ids) this.costs.close(task, tenantOfBudget(root) === undefined ? id : chargeIdOfTenant(id));
  }

  async reserve(root: string, reservation: StoredReservation, isForced = false): Promise<Fit> {
    const open = this.#reservations.get(root) ?? new Map<string, StoredReservation>();
    if (open.has(reservation.id)) return 'granted';
    const fit = isForced ? 'granted' : fitOf(this.read(root), reservation.amounts);
    if (fit !== 'granted') return fit;
    this.#reservations.set(root, open.set(reservation.id, structuredClone(reservation)));
    this.#change(root, { reserved: addAmounts(this.read(root).reserved, reservation.amounts) });
    return fit;
  }

  async release(root: string, ids: readonly string[]): Promise<void> {
    for (const id of ids) this.#endReservation(root, id);
  }

  #endReservation(root: string, id: string): void {
    const open = this.#reservations.get(root);
    const amounts = open?.get(id)?.amounts;
    if (open === undefined || amounts === undefined) return;
    open.delete(id);
    const { reserved, ended } = this.read(root);
    const rest = Object.entries(reserved).map(([unit, sum]) => [
      unit,
      exact(Math.max(0, sum - amountOf(amounts, unit))),
    ]);
    this.#change(root, { reserved: open.size === 0 ? {} : Object.fromEntries(rest), ended: ended + 1 });
  }

  async reservations(root: string, limit: number): Promise<readonly StoredReservation[]> {
    const open = this.#reservations.get(root) ?? new Map<string, StoredReservation>();
    const some = [...open.values()].slice(0, limit);
    // Moved to the end, so that the next call returns others.
    for (const one of some) if (open.delete(one.id)) open.set(one.id, one);
    return some;
  }

  async find(root: string): Promise<StoredBudget | undefined> {
    return structuredClone(tenantOfBudget(root) === undefined ? this.#roots.get(root) : this.read(root));
  }
}
