// The in-memory BudgetStore, and the model of its scripts. It lives only as long as the process, so nothing expires.
import { MemoryCostStore } from '../costs/memory-store.js';
import { addAmounts, type Charge } from '../costs/rules.js';
import type { Decision, RecordDecision } from '../journal/decisions.js';
import { type Amounts, exact, type OnBudgetSpent } from './contract.js';
import { amountOf, asks, fitOf } from './rules.js';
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

export class MemoryBudgetStore implements BudgetStore {
  readonly costs = new MemoryCostStore();
  recordDecision: RecordDecision | undefined;
  readonly #roots = new Map<string, StoredBudget>();
  readonly #reservations = new Map<string, Map<string, StoredReservation>>();

  /** For the memory task store, whose commands are synchronous. */
  read(root: string): StoredBudget {
    return this.#roots.get(root) ?? NO_BUDGET;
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
    if (round !== before.round || !asks(before) || ![undefined, task, replaces].includes(before.asker))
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
    return { ...this.read(root), isRepeated };
  }

  /** This store has no outbox, so a record never has anything that it lacks. */
  async restore(): Promise<boolean> {
    return false;
  }

  async closeCharges(_root: string, task: string, ids: readonly string[]): Promise<void> {
    for (const id of ids) this.costs.close(task, id);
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
    return structuredClone(this.#roots.get(root));
  }
}
