// What its budgets allow a running attempt to do, for every kind of agent. It only decides: the caller passes an error on
// to the handler, or ends the attempt with a suspension.
import { isDeepStrictEqual } from 'node:util';
import type { CoreInstance } from '../../../instance.js';
import type { Lineage } from '../../../queue/task/lineage.js';
import { addAmounts } from '../../costs/rules.js';
import { endAbandoned } from '../abandoned.js';
import type { Amounts } from '../contract.js';
import { BudgetReserved } from '../errors.js';
import { findBudgets, type RoomWait, reserveInAll, waitForRoom } from '../reservations.js';
import {
  firstSpent,
  fitOf,
  forCompensation,
  isExceeded,
  isSpent,
  ownerOf,
  spentError,
  suspends,
  tightest,
  withinBudget,
} from '../rules.js';
import type { StoredBudget, StoredReservation } from '../store.js';
import { budgetsOf } from '../tenant.js';
import { announceStop, isCompensating, recordStop, resumedAfterRefusal } from './gate.js';
import { awaitAnswer, type BudgetedAttempt, type Suspension } from './question.js';

/** An error for the handler, or the end of its attempt while it waits for more. */
export type BudgetStop = Error | Suspension;

export interface BudgetPolicyDeps {
  readonly instance: CoreInstance;
  readonly attempt: BudgetedAttempt;
  readonly lineage: () => Lineage | Promise<Lineage>;
  /** Throws if the attempt has ended. */
  readonly checkRunning: () => void | Promise<void>;
  /** Repeats a call during an outage. Unset if the agent repeats its whole request. */
  readonly retry?: <T>(call: () => Promise<T>) => Promise<T>;
  /** Lets the other running steps of the attempt finish before it is suspended. */
  readonly drain?: () => Promise<void>;
  /** Suspends the task, and resolves when the same code continues. undefined: the code must end instead. */
  readonly waitInMemory?: ((end: Suspension) => Promise<void> | undefined) | undefined;
  /** The task has had earlier attempts, which may have left reservations. */
  readonly isResumed?: boolean;
  /** For a request, which cannot be suspended: when it will have ended, in Unix ms. */
  readonly until?: number | undefined;
}

export interface ReservationRequest
  extends Omit<RoomWait, 'amounts' | 'compensates'>,
    Pick<StoredReservation, 'estimate' | 'ifInterrupted' | 'outlastsAttempt'> {
  readonly id: string;
  /** The instance that runs the attempt. */
  readonly holder: string;
  /** What must fit the budget. */
  readonly needed: Amounts;
  /** For a call whose cost is uncertain: it reserves this, or else all that is left beside its task's fixed reservations. */
  readonly most?: Amounts | undefined;
}

/** `blockedBy`: the budget in which other reservations were still in the way when the wait ended. */
export type ReservationAnswer =
  { readonly granted: Amounts } | { readonly stop: BudgetStop } | { readonly blockedBy: string };

const MAX_RESERVATIONS_READ = 1000;
/** How long a model call waits for its own task's reservations. Shorter than the 30 s for which a Python agent polls. */
const OWN_STALL_MS = 25_000;
const TASK_HOLDS_IT = 'the task that makes this model call holds it, although the call makes its own reservation';
const SENDER_HOLDS_IT =
  'the task that sent this request holds it, although its responder reserves and charges model calls itself';

/** Includes a budget whose question was refused. */
const maySuspend = ({ onSpent }: StoredBudget): boolean => onSpent !== 'fail';

/**
 * Compensation is never suspended. Its model calls must fit a budget, and its other usage must fit forCompensation().
 * All methods may reject with LEASE_LOST, or with an outage.
 */
export class BudgetPolicy {
  readonly #deps: BudgetPolicyDeps;

  constructor(deps: BudgetPolicyDeps) {
    this.#deps = deps;
  }

  /** What keeps a new step or effect from starting, without asking anybody yet. Only a budget that suspends stops them. */
  async obstacleToWork(): Promise<Error | 'ask' | undefined> {
    const { instance, attempt } = this.#deps;
    const budget = firstSpent((await this.#find()).filter(maySuspend));
    if (budget === undefined || (await this.#isCompensating(budget.tenant !== undefined))) return undefined;
    if (suspends(budget)) return 'ask';
    const handlesRefusal = await this.#call(() => resumedAfterRefusal(instance, attempt, budget));
    return handlesRefusal ? undefined : spentError(attempt.root, budget);
  }

  /** Call before the code of a step or effect. */
  async beforeWork(): Promise<BudgetStop | undefined> {
    const obstacle = await this.obstacleToWork();
    return obstacle === 'ask' ? this.#stopIfSpent({}, { applies: maySuspend }) : obstacle;
  }

  /**
   * Call after a report of usage, with the budgets that include it. `sawBudgetSpent`: whether an earlier report from
   * the same step or effect has found that budget spent.
   */
  async afterReport(
    budgets: readonly StoredBudget[],
    sawBudgetSpent: (budget: StoredBudget) => boolean | Promise<boolean>,
  ): Promise<BudgetStop | undefined> {
    for (const budget of budgets) {
      // The work is paid for, so a budget that suspends lets it finish. It stops only code that continues to spend.
      const mustStop = suspends(budget) ? isSpent(budget) && (await sawBudgetSpent(budget)) : isExceeded(budget);
      if (!mustStop) continue;
      const isCompensating = await this.#isCompensating(budget.tenant !== undefined);
      if (isCompensating && !isExceeded(forCompensation(budget))) continue;
      if (suspends(budget) && !isCompensating) return this.#stopIfSpent({}, { applies: maySuspend });
      await this.#call(() => announceStop(this.#deps.instance, budget));
      return spentError(this.#deps.attempt.root, budget);
    }
    return undefined;
  }

  async reserve({
    id,
    holder,
    needed,
    most,
    estimate,
    ifInterrupted,
    outlastsAttempt,
    ...wait
  }: ReservationRequest): Promise<ReservationAnswer> {
    const { instance, attempt, checkRunning, isResumed, until } = this.#deps;
    const { id: task, token, root } = attempt;
    if (isResumed) await this.#call(() => endAbandoned(instance.ports, root, { task, emitter: instance.emitter }));
    let amounts = most ?? needed;
    for (const compensatingIn = new Set<string>(); ; await checkRunning()) {
      const reservation = { id, task, token, holder, amounts, estimate, ifInterrupted, outlastsAttempt, until };
      const refusal = await this.#call(() => reserveInAll(instance, budgetsOf(attempt), reservation, compensatingIn));
      if (refusal === undefined) return { granted: amounts };
      const held = most === undefined ? {} : await this.#fixedReservations();
      const budgets = most === undefined ? [] : await this.#find();
      const fitting = most === undefined ? amounts : withinBudget(tightest(budgets), held, needed, most);
      if (!isDeepStrictEqual(fitting, amounts)) {
        amounts = fitting;
        continue;
      }
      const isCompensating = await this.#isCompensating(refusal.by !== root);
      const compensates = compensatingIn.has(refusal.by);
      if (isCompensating && most === undefined && !compensates) {
        compensatingIn.add(refusal.by);
        continue;
      }
      const stop = refusal.fit === 'spent' ? await this.#stopIfSpent(needed, { mayWait: !isCompensating }) : undefined;
      if (stop !== undefined) return { stop };
      // A budget that is no longer spent waits here too, so that no refusal is repeated without a pause.
      const isOwn = budgets.some((budget) => fitOf({ ...budget, reserved: held }, needed) === 'blocked');
      if (isOwn && until !== undefined) return { stop: BudgetReserved(ownerOf(refusal.by), SENDER_HOLDS_IT) };
      // A concurrent step may be about to settle it.
      let isStuck = false;
      const givesUp = (stalledMs: number): boolean => {
        isStuck = isOwn && stalledMs >= OWN_STALL_MS;
        return isStuck || wait.givesUp(stalledMs);
      };
      if (await waitForRoom(instance, refusal.by, { ...wait, givesUp, amounts, compensates })) continue;
      return isStuck ? { stop: BudgetReserved(ownerOf(refusal.by), TASK_HOLDS_IT) } : { blockedBy: refusal.by };
    }
  }

  /**
   * A task may keep these until its model call or its request has ended, so the call cannot rely on getting them. Nor
   * may it use them: they may be for another purchase.
   */
  async #fixedReservations(): Promise<Amounts> {
    const { instance, attempt } = this.#deps;
    const { budgets, tasks } = instance.ports;
    let sum: Amounts = {};
    const open = await this.#call(() => budgets.reservations(attempt.root, MAX_RESERVATIONS_READ));
    for (const { task, token, holder, amounts, estimate, ifInterrupted } of open) {
      const isFixed = estimate === undefined || ifInterrupted !== undefined;
      if (task === attempt.id && isFixed && (await this.#call(() => tasks.token(task, holder))) === token)
        sum = addAmounts(sum, amounts);
    }
    return sum;
  }

  /** undefined: the budget was raised in the meantime. `applies` selects among the budgets of the attempt. */
  async #stopIfSpent(
    wanted: Amounts,
    { applies = (_: StoredBudget): boolean => true, mayWait = true },
  ): Promise<BudgetStop | undefined> {
    const { instance, attempt, checkRunning, drain } = this.#deps;
    for (let isDrained = false; ; isDrained = true) {
      await checkRunning();
      const budget = firstSpent((await this.#find()).filter(applies), wanted);
      if (budget === undefined) return undefined;
      await this.#call(() => announceStop(instance, budget));
      if (!suspends(budget) || !mayWait || this.#deps.until !== undefined)
        return spentError(attempt.root, budget, wanted);
      if (!isDrained && drain !== undefined) {
        await drain();
        continue;
      }
      const suspension = await this.#call(() => awaitAnswer(instance, attempt, budget, wanted));
      if (suspension === undefined) continue;
      await this.#call(() => recordStop(instance, attempt));
      const resumed = this.#deps.waitInMemory?.(suspension);
      if (resumed === undefined) return suspension;
      await resumed;
    }
  }

  #find(): Promise<readonly StoredBudget[]> {
    const { instance, attempt } = this.#deps;
    return this.#call(() => findBudgets(instance.ports.budgets, attempt));
  }

  #isCompensating(ofTenant: boolean): Promise<boolean> {
    const { instance, attempt, lineage } = this.#deps;
    return this.#call(async () => isCompensating(instance, attempt.id, await lineage(), ofTenant));
  }

  #call<T>(call: () => Promise<T>): Promise<T> {
    return this.#deps.retry?.(call) ?? call();
  }
}
