// The options with which the SDK and `muster/client` submit tasks and runs.
import type { RetryPolicy } from '../../base/async/retry.js';
import type { PriorityInput } from '../../base/priority.js';
import type { Duration, PointInTime } from '../../base/time/temporal.js';
import type { Amounts, OnBudgetSpent } from '../policies/budgets/contract.js';
import type { NamedLimit } from '../policies/limits/uses.js';
import type { FailureRule, Labels, RunSpec, TaskSpec, Uniqueness } from './contract.js';
import type { TaskHandle } from './handle.js';

/** Merges a burst of submissions into one task, which runs with the latest input. */
export interface DebounceOptions {
  /** Any string. Keys are scoped to the capability. */
  readonly key: string;
  /** The task becomes ready this long after the latest submission. */
  readonly debounceMs: Duration;
  /** The maximum delay after the first submission. Default: no maximum. */
  readonly maxWaitMs?: Duration;
}

export interface SubmitOptions {
  /** 'P0' (most urgent) to 'P3', 'critical' to 'low', or 10 to 1. Default: the parent's priority, or 'P2'. */
  readonly priority?: PriorityInput;
  /** Tasks that must finish first, as handles or ids. They must all belong to one run, which the new task joins. */
  readonly after?: readonly (TaskHandle | string)[];
  /**
   * Tasks that have already completed, by the key under which context.dependencies() returns their results. They need
   * not belong to a run. Not allowed with `after`.
   */
  readonly dependencies?: Readonly<Record<string, TaskHandle | string>>;
  /** What happens to this task if a dependency does not complete: 'fail' (default), 'skip' or 'continue'. */
  readonly onFailure?: FailureRule;
  /** The task's name within its run. Ignored without `after`, because the task then belongs to no run. */
  readonly key?: string;
  /** The time limit for one attempt. Default: the capability's timeout, or none. */
  readonly timeoutMs?: Duration;
  /** If the task has not finished by this time, it becomes dead with the reason 'deadline', even if it is running. */
  readonly deadlineAt?: PointInTime;
  /**
   * Instead of `deadlineAt`: the time from the first submission to the deadline, including any delay. It is measured on
   * the clock of Redis, and is safe to repeat with an `idempotencyKey`.
   */
  readonly deadlineMs?: Duration;
  /**
   * If the task has not started within this time, it never does, and becomes dead with the error EXPIRED. The time counts
   * from the end of its dependencies and its delay. Default: the capability's expiration, or none.
   */
  readonly expirationMs?: Duration;
  /** The earliest time at which the task may start. */
  readonly notBefore?: PointInTime;
  /**
   * Instead of `notBefore`: the time from the first submission to the earliest start. It is measured on the clock of
   * Redis, and is safe to repeat with an `idempotencyKey`.
   */
  readonly delayMs?: Duration;
  /** Whether the task waits for a person to approve it, with `client.approve` or `muster task approve`. */
  readonly requiresApproval?: boolean;
  /**
   * With `requiresApproval`: the task's risk, from 0 (harmless) to 1. A rule set for the capability with `muster
   * autonomy allow` automatically approves tasks below its risk threshold.
   */
  readonly risk?: number;
  /** The only agent that may run the task. */
  readonly assignedTo?: string;
  /** The task runs only on an agent that has all of these `tags`, and waits while there is none. At most 8. */
  readonly requires?: readonly string[];
  /**
   * 'queue' (default): free agents compete for the task. 'least-connections': the task is sent to the least loaded free
   * agent.
   */
  readonly route?: 'queue' | 'least-connections';
  /**
   * Up to 8 limits that the task counts towards, such as ['customer:Acme', { key: 'openai', weight: 1200 }]. They
   * are acquired together, with any `locks`. Waiting does not use up an attempt.
   */
  readonly limits?: readonly NamedLimit[];
  /**
   * The locks that the task needs, such as ['db:orders']. They are acquired together before dispatch. A waiting task
   * holds none of them and uses up no attempt. `context.token` is the fencing token.
   */
  readonly locks?: readonly string[];
  /** The customer or team that the task belongs to. Default: the tenant of the handler that submits it. */
  readonly tenant?: string;
  /**
   * Tasks with the same order key run one at a time in submission order, whatever their capability or priority. A task
   * keeps its turn through retries and suspensions (docs/guides/ordering.md).
   */
  readonly orderKey?: string;
  /** The retry policy (docs/guides/retries.md). Default: 3 attempts with exponential backoff. */
  readonly retry?: RetryPolicy;
  /**
   * Resubmitting the same task with the same key returns the original task. Reusing the key for a different task fails
   * with IDEMPOTENCY_CONFLICT.
   */
  readonly idempotencyKey?: string;
  /**
   * The total that this task and its descendants may spend, such as { usd: 5, tokens: 200_000 }. Handlers report usage
   * with context.spend(). Not allowed in a handler, whose tasks share the budget of their root.
   */
  readonly budget?: Amounts;
  /**
   * What happens to tasks once the budget is spent. 'fail' (default): they die with BUDGET_SPENT. 'ask': they are
   * suspended, and one approval asks for more.
   */
  readonly onBudgetSpent?: OnBudgetSpent;
  /**
   * While a task of the same capability holds this key, a submission returns that task with `deduplicated` set. By
   * default a task holds its key until it finishes; with `for`, until it starts or for a number of seconds after
   * submission. With `debounceMs`, a submission also replaces the task's input and postpones its start. With `replace`,
   * it cancels that task with its descendants instead, and starts once their code has returned. Not allowed for tasks
   * in a run.
   */
  readonly unique?: Uniqueness | DebounceOptions;
  /**
   * Names and values by which tasks are listed, such as { customer: 'Acme' }. Descendants inherit them, and may add
   * labels but not change inherited ones.
   */
  readonly labels?: Labels;
  /**
   * The task that the caller is working on, outside a handler. The new task becomes its child, as if `context.client`
   * had submitted it.
   */
  readonly parent?: string;
  /** The task's name in its tree. Workflow steps, subtasks and graph nodes set it automatically. */
  readonly step?: string;
  /** If true, the task and its descendants continue when the tree above it is cancelled. They keep its budget. */
  readonly detached?: boolean;
}

/** The options of submit() that apply to a whole run or tree. */
type OfRun = 'idempotencyKey' | 'parent' | 'labels' | 'budget' | 'onBudgetSpent';

/** The options of submit() that a task of a run can have. */
type RunTaskOptions = Omit<SubmitOptions, OfRun | 'after' | 'dependencies' | 'unique'>;

/** A task of a run: its `capability` and `parameters`, and the options of submit(). */
export interface RunTask extends RunTaskOptions, Omit<TaskSpec, keyof SubmitOptions> {
  /** The keys of the tasks that must finish first, each optionally with its own failure rule. */
  readonly after?: readonly (string | { task: string; onFailure?: FailureRule; on_failure?: FailureRule })[];
}

/** The argument of client.run(). The fields of schemas/run.json are accepted too. */
export interface RunOptions
  extends Pick<SubmitOptions, OfRun | 'onFailure' | 'deadlineAt' | 'deadlineMs' | 'expirationMs'>,
    Omit<RunSpec, OfRun | 'tasks'> {
  /** Its tasks. See docs/guides/runs.md. */
  readonly tasks: readonly RunTask[];
}
