// The budgets of the tasks of HTTP agents. This process keeps no state: the agent names its reservations, and those
// that it leaves open are released once their attempt has ended.
import type { Amounts } from '../../features/budgets/contract.js';
import { waitForRoom } from '../../features/budgets/reservations.js';
import { asks, isExceeded, isSpent, leftOf, spentError } from '../../features/budgets/rules.js';
import { spend } from '../../features/budgets/spend.js';
import type { StoredBudget } from '../../features/budgets/store.js';
import { spenderOf } from '../../features/costs/rules.js';
import type { Instance } from '../../features/instance.js';
import type { ClaimedTask } from '../../features/tasks/attempts/claim.js';
import { heldAttempt, settleFor, settleForDeps } from '../../features/tasks/attempts/settle-on-behalf.js';
import { admit, isCompensating } from '../../features/tasks/budget/gate.js';
import { awaitAnswer } from '../../features/tasks/budget/question.js';
import type { Task, TaskMessage } from '../../features/tasks/contract.js';
import { LeaseLost, Suspended } from '../../features/tasks/errors.js';
import type { AttemptEnd } from '../../features/tasks/rules/verdict.js';
import type { LockingAttempt } from './locks.js';

export interface HttpReservation {
  /** Names the reservation within its attempt. */
  readonly key: string;
  readonly amounts: Amounts;
  readonly waitMs: number;
}

export interface HttpUsage {
  readonly used: Amounts;
  readonly model?: string | undefined;
}

/** A recorded report of usage, and the budget after it. */
interface Report {
  readonly id: string;
  readonly budget: StoredBudget;
}

const rootOf = (task: Task): string => task.root ?? task.run;
const reservationId = (task: Task, token: number, key: string): string => `${task.id}:${token}:${key}`;

export class HttpBudgets {
  readonly #instance: Instance;
  readonly #onEnded: (holder: string, task: string) => void;

  /** `onEnded`: called after a budget has ended an attempt. */
  constructor(instance: Instance, onEnded: (holder: string, task: string) => void) {
    this.#instance = instance;
    this.#onEnded = onEnded;
  }

  /** Whether a claimed task may be delivered to its agent. If not, its attempt has ended. */
  async admits(holder: string, { grant, message }: Pick<ClaimedTask, 'grant' | 'message'>): Promise<boolean> {
    if (message.budgeted !== true) return true;
    const { id, token } = grant;
    const task = await this.#instance.ports.tasks.find(id);
    if (task === undefined) return false;
    const admission = await admit(this.#instance, { id, token, root: rootOf(task) }, message);
    if ('end' in admission) await this.#end({ task, token, holder }, admission.end);
    return !('end' in admission);
  }

  async record(task: Task, token: number, { used, model }: HttpUsage, key?: string): Promise<Report> {
    const id = `${token}:${key ?? this.#instance.ports.names.name(12)}`;
    return { id, budget: await spend(this.#instance, { ...spenderOf(task), model }, used, { id }) };
  }

  /** Resolves to the budget that remains after a report. Rejects with BUDGET_SPENT or SUSPENDED. */
  async enforce(attempt: LockingAttempt, { id, budget }: Report): Promise<Amounts> {
    const { task, token } = attempt;
    const { tasks } = this.#instance.ports;
    if (!(asks(budget) ? isSpent(budget) : isExceeded(budget)) || (await this.#isCompensating(task)))
      return leftOf(budget);
    if (!asks(budget)) throw spentError(rootOf(task), budget);
    // The work is paid for, so the attempt may finish. It is stopped only if it reports again.
    const mark = JSON.stringify(id);
    const told = await tasks.once(task.id, token, `#budget:${token}:${budget.round}`, mark);
    if (told.outcome === 'kept' && told.result !== mark) await this.#stopIfSpent(attempt, {});
    return leftOf(budget);
  }

  /** Resolves to false if other reservations are still in the way. Rejects with BUDGET_SPENT or SUSPENDED. */
  async reserve(attempt: LockingAttempt, wish: HttpReservation, signal?: AbortSignal): Promise<boolean> {
    const { budgets, clock, tasks } = this.#instance.ports;
    const { task, token, holder } = attempt;
    const { key, amounts, waitMs } = wish;
    const reservation = { id: reservationId(task, token, key), task: task.id, token, holder, amounts };
    const until = clock.monotonic() + waitMs;
    const wait = { amounts, signal, givesUp: () => clock.monotonic() >= until };
    for (let isForced = false; ; ) {
      const fit = await budgets.reserve(rootOf(task), reservation, isForced);
      if (fit === 'granted') return true;
      if (await this.#isCompensating(task)) isForced = true;
      else if (fit === 'spent') await this.#stopIfSpent(attempt, amounts);
      else if (!(await waitForRoom(this.#instance, rootOf(task), wait))) return false;
      if ((await tasks.token(task.id, holder)) !== token) throw LeaseLost(task.id);
    }
  }

  /** Resolves to the remaining budget. */
  async settle(task: Task, token: number, key: string, { used, model }: HttpUsage): Promise<Amounts> {
    const options = { id: `${token}:reserved:${key}`, settles: reservationId(task, token, key) };
    return leftOf(await spend(this.#instance, { ...spenderOf(task), model }, used, options));
  }

  release({ task, token }: LockingAttempt, key: string): Promise<void> {
    return this.#instance.ports.budgets.release(rootOf(task), [reservationId(task, token, key)]);
  }

  /** Throws BUDGET_SPENT, or suspends the task and throws SUSPENDED, unless the budget was raised in the meantime. */
  async #stopIfSpent(attempt: LockingAttempt, wanted: Amounts): Promise<void> {
    const { task, token } = attempt;
    const root = rootOf(task);
    for (;;) {
      const budget = await this.#instance.ports.budgets.find(root);
      if (budget === undefined || !isSpent(budget, wanted)) return;
      if (!asks(budget)) throw spentError(root, budget, wanted);
      const end = await awaitAnswer(this.#instance, { id: task.id, token, root }, budget, wanted);
      if (end === undefined) continue;
      const history = await this.#instance.ports.workflows.find(task.id);
      await this.#end(attempt, { ...end, keepsLocks: history !== undefined && history.isHidden !== true });
      throw Suspended(task.id, `a larger budget for '${root}'`);
    }
  }

  async #end({ task, token, holder }: LockingAttempt, end: AttemptEnd): Promise<void> {
    const held = await heldAttempt(this.#instance.ports.tasks, task, holder, { attempt: task.attempt, token });
    await settleFor(await settleForDeps(this.#instance), held, end);
    this.#onEnded(holder, task.id);
  }

  async #isCompensating({ id }: Task): Promise<boolean> {
    const body = await this.#instance.ports.tasks.body(id);
    return isCompensating(this.#instance, id, JSON.parse(body ?? '{}') as TaskMessage);
  }
}
