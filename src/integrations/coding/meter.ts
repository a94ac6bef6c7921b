// Charges the usage of one turn to the budgets of its task.
//
// Whether a program reports its usage shows only after a turn. Under a budget, a finished turn of unknown cost fails its
// task, and this process then starts no further turn of that program under such a budget.

import { z } from 'zod';
import type { Context } from '../../core/adapter/index.js';
import { type Amounts, exact } from '../../core/policies/budgets/contract.js';
import type { Reservation } from '../../core/policies/budgets/reservations.js';
import { MODEL_UNITS } from '../../core/policies/costs/units.js';
import { Account } from '../ai/account.js';
import { CostUnknown } from '../ai/models/errors.js';
import type { ProgramOptions } from './options.js';

const amount = z.number().min(0).max(1e12);
const costReport = z.object({ amount, currency: z.string().regex(/^[A-Za-z]{3}$/) });
/** The protocol does not define this yet. Programs report the tokens of the turn, not of the session. */
const tokenReport = z.object({ usage: z.object({ totalTokens: amount }) });

/** By program and unit: whether any turn has reported it. Unset until a turn has reported it or has finished. */
const reportsOfPrograms = new WeakMap<ProgramOptions, Map<string, boolean>>();

export class Meter {
  /** What was charged, by unit. */
  readonly used: Record<string, number> = {};
  /** By session and currency: the highest cost that was reported. Sub-agents have sessions of their own. */
  totals: Record<string, number> = {};
  isSpent = false;
  readonly #context: Context;
  readonly #reservation: Reservation;
  readonly #reportsOfProgram: Map<string, boolean>;
  /** The units in which this turn has been reported, even as free. */
  readonly #reported = new Set<string>();
  /** The units that a budget limits, and that only a report can charge. */
  readonly #needed: readonly string[];

  private constructor(context: Context, reservation: Reservation, reports: Map<string, boolean>, needed: string[]) {
    this.#context = context;
    this.#reservation = reservation;
    this.#reportsOfProgram = reports;
    this.#needed = needed;
  }

  /** Reserves for a turn. The caller must call release(). Rejects with PRICE_UNKNOWN, or like context.reserve(). */
  static async open(context: Context, options: ProgramOptions): Promise<Meter> {
    const reports = reportsOfPrograms.getOrInsert(options, new Map());
    const { limits } = await Account.ofTask(context).budget();
    const needed = MODEL_UNITS.filter((unit) => Object.hasOwn(limits, unit) && !Object.hasOwn(options.reserve, unit));
    const unknown = needed.find((unit) => reports.get(unit) === false);
    if (unknown !== undefined) throw CostUnknown(unknown);
    return new Meter(context, await context.reserve(options.reserve), reports, needed);
  }

  release(): Promise<void> {
    return this.#reservation.release();
  }

  /** Charges the increase immediately, so that a crash does not lose it and other tasks see it. */
  async onCost(session: string, report: unknown): Promise<void> {
    const cost = costReport.safeParse(report).data;
    if (cost === undefined) return;
    const unit = cost.currency.toLowerCase();
    this.#reported.add(unit);
    const key = `${session} ${unit}`;
    const increase = exact(exact(cost.amount) - (this.totals[key] ?? 0));
    if (increase <= 0) return;
    this.totals[key] = exact(cost.amount);
    this.used[unit] = exact((this.used[unit] ?? 0) + increase);
    this.isSpent = await Account.ofTask(this.#context).charge({ [unit]: increase });
  }

  /** Call once the program has received a prompt. `response`: undefined if it never answered. */
  async settle(response: unknown): Promise<void> {
    const tokens = tokenReport.safeParse(response).data?.usage.totalTokens;
    const unreported = Object.entries(this.#reservation.amounts).filter(([unit]) => this.used[unit] === undefined);
    const rest: Amounts = { ...Object.fromEntries(unreported), ...(tokens && { tokens }) };
    Object.assign(this.used, rest);
    if (tokens !== undefined) this.#reported.add('tokens');
    for (const unit of this.#reported) this.#reportsOfProgram.set(unit, true);
    await this.#reservation.settle(rest);
  }

  /** Call after a turn that the program has ended itself. Throws PRICE_UNKNOWN. */
  requireCost(): void {
    for (const unit of MODEL_UNITS) if (!this.#reportsOfProgram.has(unit)) this.#reportsOfProgram.set(unit, false);
    const unknown = this.#needed.find((unit) => !this.#reported.has(unit));
    if (unknown !== undefined) throw CostUnknown(unknown);
  }
}
