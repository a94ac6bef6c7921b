// The reports and reservations of an SDK attempt. BudgetPolicy decides which of them stop the handler.

import { AsyncLocalStorage } from 'node:async_hooks';
import { untilStored } from '../../../base/async/retry-call.js';
import { reportFailure } from '../../../base/async/service.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { sleep } from '../../../base/time/clock.js';
import { type PlainTimes, plainTimes } from '../../../base/time/temporal.js';
import { checkOptions } from '../../../base/validation/options.js';
import { validate } from '../../../base/validation/validate.js';
import { refusal } from '../../context/running-work.js';
import type { CoreInstance } from '../../instance.js';
import { type Amounts, amounts, type ReserveOptions } from '../../policies/budgets/contract.js';
import { type Reservation, releaseInAll } from '../../policies/budgets/reservations.js';
import { isSpent, leftOf, stalledError, tightest } from '../../policies/budgets/rules.js';
import { spend } from '../../policies/budgets/spend.js';
import { BudgetPolicy, type BudgetPolicyDeps, type BudgetStop } from '../../policies/budgets/tasks/policy.js';
import type { BudgetedAttempt } from '../../policies/budgets/tasks/question.js';
import type { UsageOptions } from '../../policies/costs/contract.js';
import type { Charge, Spender } from '../../policies/costs/rules.js';
import { LeaseLost } from '../../queue/task/errors.js';
import type { Lineage } from '../../queue/task/lineage.js';
import { hasUndoKey } from '../../queue/task/rules/of-workflow.js';
import type { Suspension, WorkGuard } from '../../workflows/engine/host.js';
import { throughOutages } from '../../workflows/engine/outage.js';
import type { GraphNodes } from './recorded-calls.js';

/** How long reserve() waits while no reservation ends. Longer than the usual timeout of a model call. */
const STALL_MS = 15 * 60_000;
/** The same for an attempt that holds a reservation, and may therefore be part of a deadlock. */
const HOLDER_STALL_MS = 30_000;
/** How long running steps may delay a suspension. They may be waiting for the step that is being stopped. */
const DRAIN_MS = 5 * 60_000;
const DRAIN_POLL_MS = 20;
const RELEASE_BATCH_SIZE = 250;

export interface AttemptBudgetDeps extends Pick<BudgetPolicyDeps, 'isResumed' | 'until' | 'waitInMemory'> {
  readonly instance: CoreInstance;
  readonly attempt: BudgetedAttempt;
  /** Depends on the step whose code is calling. */
  readonly spender: () => Spender;
  readonly lineage: Lineage;
  readonly signal: AbortSignal;
  /** Whether the handler has returned, or the attempt was aborted. */
  readonly isOver: () => boolean;
  readonly graph?: () => GraphNodes | undefined;
  readonly suspend: (end: Suspension) => Error;
  /** The number of the attempt, if an interruption charges the reservations that its handler has left open. */
  readonly ifInterrupted?: number;
}

/** The code of a step or of once(), or the handler outside them. */
interface Section {
  readonly outer?: Section;
  /** The number of waits within it, including the calls that the budget has stopped. */
  waits: number;
  /** A report from it has found the budget spent. */
  sawBudgetSpent: boolean;
}

const current = new AsyncLocalStorage<Section>();

/** The reservation of a model call, which makes its own charge. */
export interface CallReservation extends Omit<Reservation, keyof AsyncDisposable> {
  /** The id of the reservation, which the charge must end in the same write. */
  readonly id: string;
  /** The id of that charge. */
  readonly charge: string;
  settleWith<T>(charge: () => Promise<T>): Promise<T>;
}

/** A call whose cost is uncertain. */
export interface CallTerms {
  /** What must fit the budget. */
  readonly needed: Amounts;
  /** If this does not fit, the call reserves all that is left, and therefore runs alone. */
  readonly most: Amounts;
  /** What is charged if the process dies during the call. */
  readonly estimate: Spender & { readonly used: Amounts };
}

export class AttemptBudget {
  /** For a budget that suspends its tasks. */
  readonly guard: WorkGuard = {
    around: (work) => this.#inSection(work),
    onWait: (ended) => {
      const resume = this.#beginWait();
      ended.then(resume, resume);
    },
    beforeWork: async () => {
      this.#checkRunning();
      const stop = await this.#policy.beforeWork();
      if (stop !== undefined) throw this.#stopWith(stop);
    },
  };
  readonly #policy: BudgetPolicy;
  readonly #deps: AttemptBudgetDeps;
  /** The reservations that may be stored, except those of calls in progress, which end their own. */
  readonly #stored = new Set<string>();
  /** By id: the reservations of fixed amounts, which an interruption may charge. */
  readonly #fixed = new Map<string, Charge>();
  readonly #handler: Section = { waits: 0, sawBudgetSpent: false };
  readonly #sections = new Set<Section>();
  #held = 0;

  constructor(deps: AttemptBudgetDeps) {
    const { instance, attempt, lineage, signal, isResumed, until, waitInMemory } = deps;
    this.#deps = deps;
    this.#policy = new BudgetPolicy({
      instance,
      attempt,
      isResumed,
      until,
      waitInMemory,
      lineage: () => lineage,
      checkRunning: () => this.#checkRunning(),
      retry: (call) => throughOutages(instance, signal, call),
      drain: () => {
        const drained = this.#drain();
        deps.graph?.()?.waitFor(drained);
        return drained;
      },
    });
  }

  async spend(used: Amounts, options?: UsageOptions): Promise<Amounts> {
    const { instance, isOver } = this.#deps;
    const spender = this.#deps.spender();
    const section = this.#section;
    const { sawBudgetSpent } = section;
    const budgets = await spend(instance, { ...spender, model: options?.model }, used, { isOver });
    section.sawBudgetSpent = budgets.some((budget) => isSpent(budget));
    const stop = await this.#policy.afterReport(budgets, () => sawBudgetSpent);
    if (stop !== undefined) throw this.#stopWith(stop);
    return leftOf(tightest(budgets));
  }

  async reserve(given: Amounts, options: ReserveOptions = {}): Promise<Reservation> {
    checkOptions('reserve', options, { timeoutMs: true });
    const { timeoutMs } = plainTimes(options);
    if (timeoutMs !== undefined && !(timeoutMs >= 0))
      throw InvalidInput('The timeout of a reservation', `${timeoutMs} is not a number of ms`);
    const wanted = validate(amounts, given, 'The reservation');
    const terms = { needed: wanted, estimate: { ...this.#deps.spender(), used: wanted } };
    const { settle, release } = await this.#reserve(terms, { timeoutMs, ifInterrupted: this.#deps.ifInterrupted });
    return { amounts: wanted, settle, release, [Symbol.asyncDispose]: release };
  }

  /** For a caller that charges the amount itself, in whichever attempt. An interruption charges no estimate. */
  hold(wanted: Amounts): Promise<Pick<Reservation, 'release'>> {
    return this.#reserve({ needed: wanted, estimate: { ...this.#deps.spender(), used: wanted } }, {});
  }

  /** The caller must settle or release the reservation, even after the attempt has ended. */
  reserveCall(terms: CallTerms): Promise<CallReservation> {
    // A call waits for nothing while it holds its reservation, so concurrent calls of one attempt cannot deadlock.
    return this.#reserve(terms, { timeoutMs: STALL_MS });
  }

  async #reserve(
    { needed, most, estimate: given }: Omit<CallTerms, 'most'> & Partial<CallTerms>,
    { timeoutMs, ifInterrupted }: PlainTimes<ReserveOptions> & { readonly ifInterrupted?: number | undefined },
  ): Promise<CallReservation> {
    const { instance, attempt, signal } = this.#deps;
    const { random, names, clock } = instance.ports;
    const estimate = { ...given, id: names.name(12), at: clock.now() };
    const id = `${attempt.id}:${attempt.token}:${estimate.id}`;
    const ifLost = most !== undefined ? { estimate } : ifInterrupted !== undefined && { estimate, ifInterrupted };
    // Of several attempts in a deadlock, one gives up first, and the others continue.
    const holderStallMs = HOLDER_STALL_MS * (1 + random() / 2);
    const stallMs = (): number => timeoutMs ?? (this.#held > 0 ? holderStallMs : STALL_MS);
    const givesUp = (ms: number): boolean => ms >= stallMs();
    this.#checkRunning();
    this.#stored.add(id);
    const answer = await this.#policy.reserve({ id, holder: instance.id, needed, most, signal, givesUp, ...ifLost });
    if ('granted' in answer) {
      if (this.#deps.isOver()) await this.#release([id]);
      this.#checkRunning();
      if (most !== undefined) this.#stored.delete(id);
      else if (ifInterrupted !== undefined) this.#fixed.set(id, estimate);
      return this.#granted(id, estimate.id, answer.granted);
    }
    this.#stored.delete(id);
    if ('stop' in answer) {
      const error = this.#stopWith(answer.stop);
      // Level 0.2 did not limit a model call of compensation, or one for which its handler had reserved.
      const isNewLimit = most !== undefined && (this.#held > 0 || hasUndoKey(attempt.id));
      throw isNewLimit ? refusal(error) : error;
    }
    this.#checkRunning();
    throw stalledError(answer.blockedBy, stallMs());
  }

  #granted(id: string, chargeId: string, reserved: Amounts): CallReservation {
    const { instance } = this.#deps;
    const spender = this.#deps.spender();
    this.#held += 1;
    let isStored = true;
    let isHeld = true;
    const end = (): void => {
      if (isHeld) this.#held -= 1;
      isHeld = false;
      this.#fixed.delete(id);
    };
    const settleWith: CallReservation['settleWith'] = async (charge) => {
      const charged = await charge();
      isStored = false;
      this.#stored.delete(id);
      end();
      return charged;
    };
    let settled: Promise<Amounts> | undefined;
    const settle = async (used: Amounts, model: string | undefined): Promise<Amounts> => {
      // The usage has occurred, so it is recorded even after the attempt has ended.
      const options = { id: chargeId, settles: id, isOver: () => instance.closed };
      const budgets = await settleWith(() => spend(instance, { ...spender, model }, used, options));
      return leftOf(tightest(budgets));
    };
    return {
      id,
      charge: chargeId,
      amounts: reserved,
      settleWith,
      settle: (used = reserved, options = {}) => {
        settled ??= settle(used, options.model).catch((error) => {
          settled = undefined;
          throw error;
        });
        return settled;
      },
      release: async () => {
        // Releasing before a settlement in progress would offer the amount to others twice.
        await Promise.allSettled([settled]);
        end();
        if (isStored) await this.#release([id]);
        isStored = false;
      },
    };
  }

  get hasReservations(): boolean {
    return this.#stored.size > 0;
  }

  /** Call when the handler has returned. Never rejects: waiting tasks release whatever remains. */
  async releaseAll(wasInterrupted = false): Promise<void> {
    const { instance } = this.#deps;
    const ids = [...this.#stored];
    try {
      if (wasInterrupted)
        for (const [settles, { id, at: _, used, ...spender }] of this.#fixed)
          await spend(instance, spender, used, { id, settles, isOpen: true, isEstimated: true });
      for (let from = 0; from < ids.length; from += RELEASE_BATCH_SIZE)
        await this.#release(ids.slice(from, from + RELEASE_BATCH_SIZE));
    } catch (error) {
      reportFailure(this.#deps.instance.emitter, 'release reservations', error);
    }
  }

  async #release(ids: readonly string[]): Promise<void> {
    const { instance, attempt, isOver } = this.#deps;
    const { budgets, clock } = instance.ports;
    const retrying = { what: 'release reservations', clock, emitter: instance.emitter, isOver };
    await untilStored(retrying, () => releaseInAll(budgets, attempt, ids));
    for (const id of ids) this.#stored.delete(id);
  }

  /** Returns the error for the handler. */
  #stopWith(stop: BudgetStop): Error {
    if (stop instanceof Error) return stop;
    this.#checkRunning();
    return this.#deps.suspend(stop);
  }

  /** Waits until the other sections have stored their results or wait too, so that they are not repeated. */
  async #drain(): Promise<void> {
    const { clock } = this.#deps.instance.ports;
    const resume = this.#beginWait();
    const until = clock.monotonic() + DRAIN_MS;
    const isWorking = (): boolean =>
      [...this.#sections].some((section) => section.waits === 0) || this.#deps.graph?.()?.isWorking() === true;
    // At least one poll, so that all stopped calls see each other.
    do await sleep(clock, DRAIN_POLL_MS);
    while (isWorking() && !this.#deps.isOver() && clock.monotonic() < until);
    resume();
  }

  /** The calling section and those around it are not working until the returned function is called. */
  #beginWait(): () => void {
    const waiting: Section[] = [];
    for (let at: Section | undefined = this.#section; at !== undefined; at = at.outer) waiting.push(at);
    for (const section of waiting) section.waits += 1;
    return () => {
      for (const section of waiting) section.waits -= 1;
    };
  }

  get #section(): Section {
    const section = current.getStore();
    return section !== undefined && this.#sections.has(section) ? section : this.#handler;
  }

  async #inSection<T>(work: () => Promise<T>): Promise<T> {
    const section = { outer: this.#section, waits: 0, sawBudgetSpent: false };
    this.#sections.add(section);
    try {
      return await current.run(section, work);
    } finally {
      this.#sections.delete(section);
    }
  }

  #checkRunning(): void {
    const { signal, isOver, attempt } = this.#deps;
    signal.throwIfAborted();
    if (isOver()) throw LeaseLost(attempt.id);
  }
}
