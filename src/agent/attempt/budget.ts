// The reports and reservations of an SDK attempt. BudgetPolicy decides which of them stop the handler.
import { ContextVariable } from '../../base/async/context-variable.js';
import { untilStored } from '../../base/async/retry-call.js';
import { reportFailure } from '../../base/async/service.js';
import { InvalidInput } from '../../base/errors/errors.js';
import { sleep } from '../../base/time/clock.js';
import { checkOptions } from '../../base/validation/options.js';
import { validate } from '../../base/validation/validate.js';
import { type Amounts, amounts, type ReserveOptions } from '../../features/budgets/contract.js';
import { BudgetReserved } from '../../features/budgets/errors.js';
import { type Reservation, releaseInAll } from '../../features/budgets/reservations.js';
import { isSpent, leftOf, ownerOf, tightest } from '../../features/budgets/rules.js';
import { spend } from '../../features/budgets/spend.js';
import type { UsageOptions } from '../../features/costs/contract.js';
import { addAmounts, type Spender } from '../../features/costs/rules.js';
import type { Instance } from '../../features/instance.js';
import { BudgetPolicy, type BudgetStop } from '../../features/tasks/budget/policy.js';
import type { BudgetedAttempt } from '../../features/tasks/budget/question.js';
import { LeaseLost } from '../../features/tasks/errors.js';
import type { Lineage } from '../../features/tasks/lineage.js';
import type { Suspension, WorkGuard } from '../durable/host.js';
import { throughOutages } from '../durable/outage.js';

/** How long reserve() waits while no reservation ends. Longer than the usual timeout of a model call. */
const STALL_MS = 15 * 60_000;
/** The same for an attempt that holds a reservation, and may therefore be part of a deadlock. */
const HOLDER_STALL_MS = 30_000;
/** How long running steps may delay a suspension. They may be waiting for the step that is being stopped. */
const DRAIN_MS = 5 * 60_000;
const DRAIN_POLL_MS = 20;
const RELEASE_BATCH_SIZE = 250;

export interface AttemptBudgetDeps {
  readonly instance: Instance;
  readonly attempt: BudgetedAttempt;
  /** Depends on the step whose code is calling. */
  readonly spender: () => Spender;
  readonly lineage: Lineage;
  readonly signal: AbortSignal;
  /** Whether the handler has returned, or the attempt was aborted. */
  readonly isOver: () => boolean;
  readonly suspend: (end: Suspension) => Error;
}

/** The code of a step or of once(), or the handler outside them. */
interface Section {
  readonly outer?: Section;
  /** The number of calls within it that the budget has stopped. */
  stopped: number;
  /** A report from it has found the budget spent. */
  sawBudgetSpent: boolean;
}

const current = new ContextVariable<Section>();

/** The reservation of a model call, which makes its own charge. */
export interface CallReservation extends Reservation {
  /** Calls `charge` with the id of the reservation, which the charge must end in the same write. */
  settleWith<T>(charge: (settles: string) => Promise<T>): Promise<T>;
}

export class AttemptBudget {
  /** For a budget that suspends its tasks. */
  readonly guard: WorkGuard = {
    around: (work) => this.#inSection(work),
    beforeWork: async () => {
      this.#checkRunning();
      const stop = await this.#policy.beforeWork();
      if (stop !== undefined) throw this.#stopWith(stop);
    },
  };
  readonly #policy: BudgetPolicy;
  readonly #deps: AttemptBudgetDeps;
  /** The reservations that may be stored. */
  readonly #stored = new Set<string>();
  /** By id: the reservations of fixed amounts, which the handler may hold while it makes other calls. */
  readonly #fixed = new Map<string, Amounts>();
  readonly #handler: Section = { stopped: 0, sawBudgetSpent: false };
  readonly #sections = new Set<Section>();
  #held = 0;
  #count = 0;

  constructor(deps: AttemptBudgetDeps) {
    const { instance, attempt, lineage, signal } = deps;
    this.#deps = deps;
    this.#policy = new BudgetPolicy({
      instance,
      attempt,
      lineage: () => lineage,
      checkRunning: () => this.#checkRunning(),
      retry: (call) => throughOutages(instance, signal, call),
      drain: () => this.#drain(),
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
    const { timeoutMs } = options;
    if (timeoutMs !== undefined && !(timeoutMs >= 0))
      throw InvalidInput('The timeout of a reservation', `${timeoutMs} is not a number of ms`);
    const wanted = validate(amounts, given, 'The reservation');
    const { settleWith: _, ...reservation } = await this.reserveUpTo(wanted, wanted, options);
    return reservation;
  }

  /**
   * For a call whose cost is uncertain. Only `needed` must fit the budget. If `most` does not, the call reserves all
   * that is left, and therefore runs alone.
   */
  async reserveUpTo(needed: Amounts, most: Amounts, { timeoutMs }: ReserveOptions): Promise<CallReservation> {
    const { instance, attempt, signal } = this.#deps;
    const { random } = instance.ports;
    const { id: task, token } = attempt;
    const id = `${task}:${token}:${++this.#count}`;
    // Of several attempts in a deadlock, one gives up first, and the others continue.
    const holderStallMs = HOLDER_STALL_MS * (1 + random() / 2);
    const stallMs = (): number => timeoutMs ?? (this.#held > 0 ? holderStallMs : STALL_MS);
    const held = (): Amounts => [...this.#fixed.values()].reduce(addAmounts, {});
    const upTo = most === needed ? undefined : { most, held };
    const givesUp = (ms: number): boolean => ms >= stallMs();
    this.#checkRunning();
    this.#stored.add(id);
    const answer = await this.#policy.reserve({ id, holder: instance.id, needed, upTo, signal, givesUp });
    if ('granted' in answer) {
      if (upTo === undefined) this.#fixed.set(id, needed);
      return this.#granted(id, answer.granted);
    }
    this.#stored.delete(id);
    if ('stop' in answer) throw this.#stopWith(answer.stop);
    this.#checkRunning();
    throw BudgetReserved(ownerOf(answer.blockedBy), Math.round(stallMs() / 1000));
  }

  async #granted(id: string, reserved: Amounts): Promise<CallReservation> {
    const { instance, attempt, isOver } = this.#deps;
    const spender = this.#deps.spender();
    if (isOver()) await this.#release([id]);
    this.#checkRunning();
    this.#held += 1;
    let isHeld = true;
    const end = (): void => {
      if (isHeld) this.#held -= 1;
      isHeld = false;
      this.#fixed.delete(id);
    };
    const settleWith: CallReservation['settleWith'] = async (charge) => {
      const charged = await charge(id);
      this.#stored.delete(id);
      end();
      return charged;
    };
    let settled: Promise<Amounts> | undefined;
    const settle = async (used: Amounts, model: string | undefined): Promise<Amounts> => {
      // The usage has occurred, so it is recorded even after the attempt has ended.
      const options = { id: id.slice(attempt.id.length + 1), isOver: () => instance.closed };
      const budgets = await settleWith((settles) =>
        spend(instance, { ...spender, model }, used, { ...options, settles }),
      );
      return leftOf(tightest(budgets));
    };
    return {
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
        if (this.#stored.has(id)) await this.#release([id]);
      },
    };
  }

  /** Call when the handler has returned. Never rejects: waiting tasks release whatever remains. */
  async releaseAll(): Promise<void> {
    const ids = [...this.#stored];
    try {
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

  /** Waits until the other sections have stored their results or are stopped too, so that they are not repeated. */
  async #drain(): Promise<void> {
    const { clock } = this.#deps.instance.ports;
    const stopped: Section[] = [];
    for (let at: Section | undefined = this.#section; at !== undefined; at = at.outer) stopped.push(at);
    for (const section of stopped) section.stopped += 1;
    const until = clock.monotonic() + DRAIN_MS;
    const isWorking = (): boolean => [...this.#sections].some((section) => section.stopped === 0);
    // At least one poll, so that all stopped calls see each other.
    do await sleep(clock, DRAIN_POLL_MS);
    while (isWorking() && !this.#deps.isOver() && clock.monotonic() < until);
    for (const section of stopped) section.stopped -= 1;
  }

  get #section(): Section {
    const section = current.getStore();
    return section !== undefined && this.#sections.has(section) ? section : this.#handler;
  }

  async #inSection<T>(work: () => Promise<T>): Promise<T> {
    const section = { outer: this.#section, stopped: 0, sawBudgetSpent: false };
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
