// The budgets of the tasks of HTTP agents. This process keeps no state: the agent names its reservations, and those
// that it leaves open are released once their attempt has ended.

import { digestOf } from '../../base/json/digest.js';
import type { Amounts } from '../../features/budgets/contract.js';
import { releaseInAll } from '../../features/budgets/reservations.js';
import { leftOf, ownerOf, readBudgetTarget, tightest } from '../../features/budgets/rules.js';
import { spend } from '../../features/budgets/spend.js';
import type { StoredBudget } from '../../features/budgets/store.js';
import { spenderOf } from '../../features/costs/rules.js';
import type { Instance } from '../../features/instance.js';
import { BudgetPolicy, type BudgetStop } from '../../features/tasks/budget/policy.js';
import type { Task, TaskMessage } from '../../features/tasks/contract.js';
import { LeaseLost, Suspended } from '../../features/tasks/errors.js';
import type { AttemptEnd } from '../../features/tasks/rules/verdict.js';
import type { LockingAttempt } from './locks.js';

export interface HttpAttempt extends LockingAttempt {
  settle(this: void, end: AttemptEnd): Promise<void>;
}

export interface HttpReservation {
  /** Names the reservation within its attempt. */
  readonly key: string;
  readonly amounts: Amounts;
  /** For a call whose cost is uncertain: it reserves this much, or else the rest of the budget. */
  readonly most?: Amounts;
  readonly waitMs: number;
  /** Called before the task is suspended for a larger budget. It may reject instead. */
  readonly drain?: () => Promise<void>;
}

export interface HttpUsage {
  readonly used: Amounts;
  readonly model?: string | undefined;
  /** The workflow step whose code reports. */
  readonly step?: string | undefined;
}

/** A recorded report of usage, and the budgets after it. */
interface Report {
  readonly id: string;
  readonly step: string | undefined;
  readonly budgets: readonly StoredBudget[];
}

const rootOf = (task: Task): string => task.root ?? task.run;
const reservationId = (task: Task, token: number, key: string): string => `${task.id}:${token}:${key}`;

export function budgetPolicyFor(
  instance: Instance,
  { task, token, holder }: LockingAttempt,
  drain?: () => Promise<void>,
): BudgetPolicy {
  const { tasks } = instance.ports;
  return new BudgetPolicy({
    instance,
    drain,
    attempt: { id: task.id, token, root: rootOf(task), tenant: task.tenant },
    lineage: async () => JSON.parse((await tasks.body(task.id)) ?? '{}') as TaskMessage,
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
  async enforce(attempt: HttpAttempt, { id, step, budgets }: Report): Promise<Amounts> {
    const { task, token } = attempt;
    // Stores the first report that finds the budget spent. A repeated request has the same id.
    const sawBudgetSpent = async ({ round, tenant }: StoredBudget): Promise<boolean> => {
      const key = `#budget:${token}:${tenant === undefined ? '' : 'tenant:'}${round}${step === undefined ? '' : `:${digestOf(step)}`}`;
      const first = await this.#instance.ports.tasks.once(task.id, token, key, JSON.stringify(id));
      return first.outcome === 'kept' && first.result !== JSON.stringify(id);
    };
    const stop = await budgetPolicyFor(this.#instance, attempt).afterReport(budgets, sawBudgetSpent);
    if (stop !== undefined) throw await this.#stopWith(attempt, stop);
    return leftOf(tightest(budgets));
  }

  /** Resolves to false if other reservations are still in the way. Rejects with BUDGET_SPENT or SUSPENDED. */
  async reserve(attempt: HttpAttempt, request: HttpReservation, signal?: AbortSignal): Promise<boolean> {
    const { clock } = this.#instance.ports;
    const { task, token, holder } = attempt;
    const until = clock.monotonic() + request.waitMs;
    const answer = await budgetPolicyFor(this.#instance, attempt, request.drain).reserve({
      id: reservationId(task, token, request.key),
      holder,
      needed: request.amounts,
      upTo: request.most && { most: request.most, held: () => ({}) },
      signal,
      givesUp: () => clock.monotonic() >= until,
    });
    if ('stop' in answer) throw await this.#stopWith(attempt, answer.stop);
    return 'granted' in answer;
  }

  /** Resolves to the remaining budget. */
  async settle(task: Task, token: number, key: string, { used, model, step }: HttpUsage): Promise<Amounts> {
    const options = { id: `${token}:reserved:${key}`, settles: reservationId(task, token, key) };
    const spender = { ...spenderOf(task), innerStep: step, model };
    return leftOf(tightest(await spend(this.#instance, spender, used, options)));
  }

  release({ task, token }: LockingAttempt, key: string): Promise<void> {
    return releaseInAll(this.#instance.ports.budgets, spenderOf(task), [reservationId(task, token, key)]);
  }

  /** Resolves to the error for the agent. */
  async #stopWith({ task, settle }: HttpAttempt, stop: BudgetStop): Promise<Error> {
    if (stop instanceof Error) return stop;
    const history = await this.#instance.ports.workflows.find(task.id);
    await settle({ ...stop, keepsLocks: history !== undefined && history.isHidden !== true });
    const { root } = stop.for.map(readBudgetTarget).find(Boolean)!;
    return Suspended(task.id, `a larger budget for ${ownerOf(root)}`);
  }
}
