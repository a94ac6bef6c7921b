// The budgets of the tasks of HTTP agents. This process keeps no state: the agent names its reservations, and those
// that it leaves open end once their attempt has ended.

import type { Instance } from '../../app/instance.js';
import { digestOf } from '../../base/json/digest.js';
import type { Amounts } from '../../core/policies/budgets/contract.js';
import { releaseInAll } from '../../core/policies/budgets/reservations.js';
import { leftOf, ownerOf, readBudgetTarget, tightest } from '../../core/policies/budgets/rules.js';
import { spend } from '../../core/policies/budgets/spend.js';
import type { StoredBudget } from '../../core/policies/budgets/store.js';
import { BudgetPolicy, type BudgetStop, type ReservationRequest } from '../../core/policies/budgets/tasks/policy.js';
import type { RequestAccount } from '../../core/policies/budgets/tasks/requests.js';
import { type Spender, spenderOf } from '../../core/policies/costs/rules.js';
import type { AttemptEnd } from '../../core/queue/attempt/rules/verdict.js';
import { LeaseLost, Suspended } from '../../core/queue/task/errors.js';
import type { Task } from '../../core/tasks/contract.js';
import type { AttemptTask } from './attempt-tasks.js';
import type { LockingAttempt } from './locks.js';

export interface HttpAttempt extends LockingAttempt, AttemptTask {
  settle(this: void, end: AttemptEnd): Promise<void>;
}

/** What the agent permits if a budget asks for more. */
export interface SuspensionTerms {
  /** Only the agent can wait for its other steps, so it sends false until it has. */
  readonly may_suspend?: boolean | undefined;
  /** The agent keeps the handler in memory. */
  readonly resident?: boolean | undefined;
}

export interface HttpReservation {
  /** Names the reservation within its attempt. */
  readonly key: string;
  readonly amounts: Amounts;
  /** For a model call: it reserves `most`, or else the rest of the budget. `estimate` is charged if it never reports. */
  readonly call?: { readonly most: Amounts; readonly estimate: HttpUsage };
  readonly waitMs: number;
  readonly terms: SuspensionTerms;
  /** See HttpPayer. */
  readonly outlastsAttempt?: boolean | undefined;
}

/** Tells the agent how to wait for a larger budget, before it repeats its request. */
export type Deferral = { readonly would_suspend: true } | { readonly resident: true };

class Deferred extends Error {
  readonly deferral: Deferral;

  constructor(deferral: Deferral) {
    super('The request must wait for a larger budget');
    this.deferral = deferral;
  }
}

/** Throws any other error. */
export function deferralIn(error: unknown): Deferral {
  if (error instanceof Deferred) return error.deferral;
  throw error;
}

const drainFor = ({ may_suspend = true }: SuspensionTerms) =>
  may_suspend ? undefined : () => Promise.reject(new Deferred({ would_suspend: true }));

export interface HttpUsage {
  readonly used: Amounts;
  readonly model?: string | undefined;
  /** The workflow step whose code reports. */
  readonly step?: string | undefined;
  readonly isEstimated?: boolean | undefined;
}

/** A recorded report of usage, and the budgets after it. */
interface Report {
  readonly id: string;
  readonly step: string | undefined;
  readonly budgets: readonly StoredBudget[];
}

export type Remaining = { readonly left: Amounts } & Partial<Deferral>;

const rootOf = (task: Task): string => task.root ?? task.run;

/** The attempt or request to which reservations belong. */
export interface HttpPayer {
  readonly spender: Spender;
  readonly token: number;
  /** The key names the reservation within the task, and a later attempt may settle it. */
  readonly outlastsAttempt?: boolean | undefined;
}

const reservationId = ({ spender, token, outlastsAttempt }: HttpPayer, key: string): string =>
  `${spender.task}:${outlastsAttempt ? 'any' : token}:${key}`;
const chargeId = ({ token }: HttpPayer, key: string): string => `${token}:reserved:${key}`;
const spenderFor = ({ spender }: HttpPayer, { model, step }: HttpUsage): Spender => ({
  ...spender,
  innerStep: spender.innerStep ?? step,
  model,
});

export function budgetPolicyFor(
  instance: Instance,
  { task, message, token, holder }: HttpAttempt,
  drain?: () => Promise<void>,
): BudgetPolicy {
  const { tasks } = instance.ports;
  return new BudgetPolicy({
    instance,
    isResumed: task.attempt > 1,
    drain,
    attempt: { id: task.id, token, root: rootOf(task), tenant: task.tenant },
    lineage: () => message,
    checkRunning: async () => {
      if ((await tasks.token(task.id, holder)) !== token) throw LeaseLost(task.id);
    },
  });
}

export class HttpBudgets {
  readonly #instance: Instance;

  constructor(instance: Instance) {
    this.#instance = instance;
  }

  async record(task: Task, token: number, { used, model, step }: HttpUsage, key?: string): Promise<Report> {
    const id = `${token}:${key ?? this.#instance.ports.names.name(12)}`;
    return { id, step, budgets: await spend(this.#instance, { ...spenderOf(task), model }, used, { id }) };
  }

  /** Resolves to the budget that remains after a report. Rejects with BUDGET_SPENT or SUSPENDED. */
  async enforce(attempt: HttpAttempt, { id, step, budgets }: Report, terms: SuspensionTerms): Promise<Remaining> {
    const { task, token } = attempt;
    // Stores the first report that finds the budget spent. A repeated request has the same id.
    const sawBudgetSpent = async ({ round, tenant }: StoredBudget): Promise<boolean> => {
      const key = `#budget:${token}:${tenant === undefined ? '' : 'tenant:'}${round}${step === undefined ? '' : `:${digestOf(step)}`}`;
      const first = await this.#instance.ports.tasks.once(task.id, token, key, JSON.stringify(id));
      return first.outcome === 'kept' && first.result !== JSON.stringify(id);
    };
    const left = leftOf(tightest(budgets));
    try {
      const stop = await budgetPolicyFor(this.#instance, attempt, drainFor(terms)).afterReport(budgets, sawBudgetSpent);
      if (stop !== undefined) throw await this.#stopWith(attempt, stop, terms);
      return { left };
    } catch (error) {
      return { left, ...deferralIn(error) };
    }
  }

  /**
   * Resolves to false if other reservations are still in the way. Rejects with BUDGET_SPENT, SUSPENDED, or an error for
   * deferralIn().
   */
  async reserve(attempt: HttpAttempt, request: HttpReservation, signal?: AbortSignal): Promise<boolean> {
    const { task, token, holder } = attempt;
    const { terms, outlastsAttempt } = request;
    const { estimate, ...wanted } = this.#wanted({ spender: spenderOf(task), token, outlastsAttempt }, request);
    const ifLost = request.call !== undefined ? { estimate } : { estimate, ifInterrupted: task.attempt };
    const policy = budgetPolicyFor(this.#instance, attempt, drainFor(terms));
    const answer = await policy.reserve({ ...wanted, ...ifLost, outlastsAttempt, holder, signal });
    if ('stop' in answer) throw await this.#stopWith(attempt, answer.stop, terms);
    return 'granted' in answer;
  }

  /** The same for a request that the instance `holder` serves. Rejects with BUDGET_SPENT. */
  async reserveForRequest(
    { spender, attempt, until }: RequestAccount,
    holder: string,
    request: HttpReservation,
    signal?: AbortSignal,
  ): Promise<boolean> {
    const checkRunning = (): void => signal?.throwIfAborted();
    const policy = new BudgetPolicy({ instance: this.#instance, attempt, until, lineage: () => ({}), checkRunning });
    const answer = await policy.reserve({
      ...this.#wanted({ spender, token: attempt.token }, request),
      holder,
      signal,
    });
    if ('stop' in answer) throw answer.stop;
    return 'granted' in answer;
  }

  #wanted(payer: HttpPayer, { key, amounts, call, waitMs }: HttpReservation): Omit<ReservationRequest, 'holder'> {
    const { clock } = this.#instance.ports;
    const until = clock.monotonic() + waitMs;
    const usage = call?.estimate ?? { used: amounts };
    return {
      id: reservationId(payer, key),
      needed: amounts,
      most: call?.most,
      estimate: { ...spenderFor(payer, usage), id: chargeId(payer, key), at: clock.now(), used: usage.used },
      givesUp: () => clock.monotonic() >= until,
    };
  }

  /** Resolves to the remaining budget. */
  async settle(payer: HttpPayer, key: string, usage: HttpUsage): Promise<Amounts> {
    const options = { id: chargeId(payer, key), settles: reservationId(payer, key), isEstimated: usage.isEstimated };
    return leftOf(tightest(await spend(this.#instance, spenderFor(payer, usage), usage.used, options)));
  }

  release(payer: HttpPayer, key: string): Promise<void> {
    return releaseInAll(this.#instance.ports.budgets, payer.spender, [reservationId(payer, key)]);
  }

  /** Resolves to the error for the agent. */
  async #stopWith({ task, settle }: HttpAttempt, stop: BudgetStop, { resident }: SuspensionTerms): Promise<Error> {
    if (stop instanceof Error) return stop;
    if (resident) {
      await settle({ ...stop, resident, keepsLocks: true });
      return new Deferred({ resident });
    }
    const history = await this.#instance.ports.workflows.find(task.id);
    await settle({ ...stop, keepsLocks: history !== undefined && history.isHidden !== true });
    const { root } = stop.for.map(readBudgetTarget).find(Boolean)!;
    return Suspended(task.id, `a larger budget for ${ownerOf(root)}`);
  }
}
