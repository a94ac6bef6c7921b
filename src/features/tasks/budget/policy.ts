// What a budget allows a running attempt to do, for every kind of agent. It only decides: the caller passes an error on
// to the handler, or ends the attempt with a suspension.
import { isDeepStrictEqual } from 'node:util';
import type { Amounts } from '../../budgets/contract.js';
import { type RoomWait, waitForRoom } from '../../budgets/reservations.js';
import { asks, isExceeded, isSpent, spentError, withinBudget } from '../../budgets/rules.js';
import { NO_BUDGET, type StoredBudget } from '../../budgets/store.js';
import type { Instance } from '../../instance.js';
import type { Lineage } from '../lineage.js';
import { isCompensating, recordStop, resumedAfterRefusal } from './gate.js';
import { awaitAnswer, type BudgetedAttempt, type Suspension } from './question.js';

/** BUDGET_SPENT for the handler, or the end of its attempt while a person is asked for more. */
export type BudgetStop = Error | Suspension;

export interface BudgetPolicyDeps {
  readonly instance: Instance;
  readonly attempt: BudgetedAttempt;
  readonly lineage: () => Lineage | Promise<Lineage>;
  /** Throws if the attempt has ended. */
  readonly checkRunning: () => void | Promise<void>;
  /** Repeats a call during an outage. Unset if the agent repeats its whole request. */
  readonly retry?: <T>(call: () => Promise<T>) => Promise<T>;
  /** Lets the other running steps of the attempt finish before it is suspended. */
  readonly drain?: () => Promise<void>;
}

export interface ReservationRequest extends Omit<RoomWait, 'amounts'> {
  readonly id: string;
  /** The instance that runs the attempt. */
  readonly holder: string;
  /** What must fit the budget. */
  readonly needed: Amounts;
  /** For a call whose cost is uncertain: it reserves `most`, or else all that is left beside the amounts in `held`. */
  readonly upTo?: { readonly most: Amounts; readonly held: () => Amounts } | undefined;
}

/** 'blocked': other reservations were still in the way when the wait ended. */
export type ReservationAnswer = { readonly granted: Amounts } | { readonly stop: BudgetStop } | 'blocked';

/** No method stops compensation. All may reject with LEASE_LOST, or with an outage. */
export class BudgetPolicy {
  readonly #deps: BudgetPolicyDeps;

  constructor(deps: BudgetPolicyDeps) {
    this.#deps = deps;
  }

  /** What keeps a new step or effect from starting, without asking anybody yet. Only a budget that asks stops them. */
  async obstacleToWork(): Promise<Error | 'ask' | undefined> {
    const { instance, attempt } = this.#deps;
    const budget = await this.#find();
    if (budget.onSpent !== 'ask' || !isSpent(budget) || (await this.#isCompensating())) return undefined;
    if (asks(budget)) return 'ask';
    const handlesRefusal = await this.#call(() => resumedAfterRefusal(instance, attempt, budget));
    return handlesRefusal ? undefined : spentError(attempt.root, budget);
  }

  /** Call before the code of a step or effect. */
  async beforeWork(): Promise<BudgetStop | undefined> {
    const obstacle = await this.obstacleToWork();
    return obstacle === 'ask' ? this.#stopIfSpent() : obstacle;
  }

  /**
   * Call after a report of usage, with the budget that includes it. `sawBudgetSpent`: whether an earlier report from
   * the same step or effect has found the budget spent.
   */
  async afterReport(
    budget: StoredBudget,
    sawBudgetSpent: () => boolean | Promise<boolean>,
  ): Promise<BudgetStop | undefined> {
    // The work is paid for, so a budget that asks lets it finish. It stops only code that continues to spend.
    const mustStop = asks(budget) ? isSpent(budget) && (await sawBudgetSpent()) : isExceeded(budget);
    if (!mustStop || (await this.#isCompensating())) return undefined;
    return asks(budget) ? this.#stopIfSpent() : spentError(this.#deps.attempt.root, budget);
  }

  async reserve({ id, holder, needed, upTo, ...wait }: ReservationRequest): Promise<ReservationAnswer> {
    const { instance, attempt, checkRunning } = this.#deps;
    const { id: task, token, root } = attempt;
    let amounts = upTo?.most ?? needed;
    for (let isForced = false; ; await checkRunning()) {
      const reservation = { id, task, token, holder, amounts };
      const fit = await this.#call(() => instance.ports.budgets.reserve(root, reservation, isForced));
      if (fit === 'granted') return { granted: amounts };
      const fitting = upTo === undefined ? amounts : withinBudget(await this.#find(), upTo.held(), needed, upTo.most);
      if (!isDeepStrictEqual(fitting, amounts)) amounts = fitting;
      else if (await this.#isCompensating()) isForced = true;
      else if (fit === 'spent') {
        const stop = await this.#stopIfSpent(needed);
        if (stop !== undefined) return { stop };
      } else if (!(await waitForRoom(instance, root, { ...wait, amounts }))) return 'blocked';
    }
  }

  /** undefined: the budget was raised in the meantime. */
  async #stopIfSpent(wanted: Amounts = {}): Promise<BudgetStop | undefined> {
    const { instance, attempt, checkRunning, drain } = this.#deps;
    for (let isDrained = false; ; isDrained = true) {
      await checkRunning();
      const budget = await this.#find();
      if (!isSpent(budget, wanted)) return undefined;
      if (!asks(budget)) return spentError(attempt.root, budget, wanted);
      if (!isDrained && drain !== undefined) {
        await drain();
        continue;
      }
      const suspension = await this.#call(() => awaitAnswer(instance, attempt, budget, wanted));
      if (suspension === undefined) continue;
      await this.#call(() => recordStop(instance, attempt));
      return suspension;
    }
  }

  async #find(): Promise<StoredBudget> {
    const { instance, attempt } = this.#deps;
    return (await this.#call(() => instance.ports.budgets.find(attempt.root))) ?? NO_BUDGET;
  }

  #isCompensating(): Promise<boolean> {
    const { instance, attempt, lineage } = this.#deps;
    return this.#call(async () => isCompensating(instance, attempt.id, await lineage()));
  }

  #call<T>(call: () => Promise<T>): Promise<T> {
    return this.#deps.retry?.(call) ?? call();
  }
}
