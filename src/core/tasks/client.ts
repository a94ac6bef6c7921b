// Task submission: the SDK options, their conversion to a task spec (contract.ts), and submitTask(), which the HTTP API
// also uses.

import type { RetryPolicy } from '../../base/async/retry.js';
import { exchangeName } from '../../base/bus/topology.js';
import { InvalidInput } from '../../base/errors/errors.js';
import type { MusterError } from '../../base/errors/muster-error.js';
import { errorRecord } from '../../base/errors/record.js';
import { digestOf } from '../../base/json/digest.js';
import { joinTaskId, splitTaskId } from '../../base/names.js';
import type { PriorityInput } from '../../base/priority.js';
import { isTracing } from '../../base/telemetry/tracing.js';
import type { Duration, PointInTime } from '../../base/time/temporal.js';
import { refusePromise } from '../../base/validation/promises.js';
import { validate } from '../../base/validation/validate.js';
import type { CoreInstance } from '../instance.js';
import type { Amounts, OnBudgetSpent } from '../policies/budgets/contract.js';
import type { NamedLimit } from '../policies/limits/uses.js';
import { originOfParent } from '../queue/submit/parent.js';
import { survivorsOf } from '../queue/task/merged.js';
import { carriedBy, type Origin } from '../queue/task/origin.js';
import { workflowTypeOf } from '../queue/task/trace-events.js';
import { submitSpan, submittedRun } from '../spans.js';
import {
  type FailureRule,
  type Labels,
  type RootFields,
  type RunSpec,
  type SingleTaskSpec,
  singleTaskSpec,
  type TaskMessage,
  type TaskSpec,
  taskMessage,
  type Uniqueness,
} from './contract.js';
import { TaskHandle } from './handle.js';
import { toFields, uniquenessOf } from './option-fields.js';
import { removeRejectedRow } from './submit/rejected-row.js';

export { TaskHandle, uniquenessOf };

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

export interface ApproveOptions {
  /** Approve only the approval that the handler requested under this key. */
  readonly key?: string;
  /** A comment, recorded in the `task.approved` event and in the decision. */
  readonly note?: string;
  /** Data for a handler that waits with `decision()`. It must match the handler's schema. */
  readonly data?: unknown;
  /** The question that the approver saw. If the handler's question has changed since, nothing is approved. */
  readonly question?: string;
  /** Likewise, the risk that the approver saw. */
  readonly risk?: number;
  /** The approver. Default: the name of this client. */
  readonly by?: string;
  /** A display name that the journal records beside `by`. */
  readonly byLabel?: string | undefined;
}

export interface RefuseOptions {
  /** The reason, which is included in the task's error. */
  readonly reason: string;
  /** Refuse only the approval that the handler requested under this key. */
  readonly key?: string;
  /** The question that the approver saw. If the handler's question has changed since, nothing is refused. */
  readonly question?: string;
  /** The person who refuses. Default: the name of this client. */
  readonly by?: string;
  /** A display name that the journal records beside `by`. */
  readonly byLabel?: string | undefined;
}

export interface ResolveOptions {
  /** The reason, which the journal records. */
  readonly reason: string;
  /** The person who decides. Default: the name of this client. */
  readonly by?: string;
  /** A display name that the journal records beside `by`. */
  readonly byLabel?: string | undefined;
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

export interface RunHandle {
  /** Set if nothing was stored, because this existing run holds the same `unique` key. */
  readonly deduplicated?: true;
  /** The id of the run. */
  readonly id: string;
  /** The ids of its tasks, in order of submission. */
  readonly tasks: readonly string[];
}

/** Throws INVALID_INPUT, listing all invalid options. */
export function toSpec(capability: string, input: unknown, options: SubmitOptions): SingleTaskSpec {
  const checked = validate(singleTaskSpec, toFields(capability, input, options), 'The task');
  const named = Object.entries(options.dependencies ?? {}).map(([key, task]) => ({ key, task: String(task) }));
  if (named.length === 0) return checked;
  for (const { key } of named) refusePromise(`The dependency '${key}'`, options.dependencies![key]);
  if (options.after?.length) throw InvalidInput('The task', "it has both 'after' and 'dependencies': use one of them");
  const results_of = validate(taskMessage.shape.results_of, named, "The option 'dependencies'");
  return Object.assign(checked, { results_of });
}

export const rootOptions = ({ budget, on_budget_spent, labels }: RootFields): SubmitOptions => ({
  budget,
  onBudgetSpent: on_budget_spent,
  labels,
});

/**
 * Stores and dispatches a task. Once this resolves, the task cannot be lost. `after` lists task ids of the run to join.
 * `caller` is the submitting request or handler. Rejects with the errors of Client.submit.
 */
export async function submitTask(
  core: CoreInstance,
  given: SingleTaskSpec & Pick<TaskMessage, 'results_of'>,
  caller: Origin | undefined,
  how: {
    readonly after?: readonly string[];
    readonly idempotencyKey?: string;
    readonly parent?: string;
    readonly id?: string;
    /** See Origin. */
    readonly isAccepted?: boolean;
    /** The mark of the caller, if `caller` has none. */
    readonly untrusted?: Origin['untrusted'];
    /** Likewise. */
    readonly tenant?: Origin['tenant'];
    readonly payer?: Origin['payer'];
    /** See Origin. */
    readonly reply?: Origin['reply'];
    readonly sourceId?: Origin['sourceId'];
  },
): Promise<TaskHandle> {
  const { id: instance, taskCommands, ports, config, offerWatch } = core;
  const origin = how.parent === undefined ? caller : await originOfParent(ports.tasks, how.parent, caller);
  const spec =
    given.results_of === undefined ? given : await withSurvivingResults(ports.tasks, given, given.results_of);
  const after = how.after?.length ? await survivorsOf(ports.tasks, how.after) : undefined;
  const run = after === undefined ? undefined : runOf(after);
  if (run !== undefined && (spec.budget ?? spec.on_budget_spent) !== undefined)
    throw InvalidInput('The budget', `a task with 'after' joins the run '${run}', and shares its budget`);
  const about = {
    run,
    tasks: 1,
    exchange: exchangeName(config.MUSTER_PREFIX, 'task'),
    capability: spec.capability,
    labels: spec.labels,
    parent: origin?.traceparent,
    extras: origin?.traceExtras,
    joinsParent: how.parent !== undefined,
    workflow: isTracing() ? await workflowTypeOf(core, spec) : undefined,
  };
  return submitSpan(about, ports.random, async (traceparent, traceExtras) => {
    const from = {
      ...origin,
      traceparent,
      traceExtras,
      ...carriedBy(origin, how),
      ...(how.isAccepted && { isAccepted: true }),
      ...(how.reply && { reply: how.reply }),
      ...(how.sourceId && { sourceId: how.sourceId }),
    };
    if (run === undefined) {
      const submit = () => taskCommands.submissions.submit(spec, from, how.idempotencyKey, how.id);
      const replace = (refusal: Partial<MusterError>) =>
        removeRejectedRow(
          ports,
          refusal.details?.id,
          refusal,
          ({ tenant }) => tenant === (spec.tenant ?? from.tenant),
        ).then(submit);
      const { id, deduplicated } = await (how.idempotencyKey === undefined ? submit() : submit().catch(replace));
      submittedRun(splitTaskId(id).run);
      // Retention and purges then keep these results as long as the task.
      const needed = deduplicated ? undefined : spec.results_of?.map(({ task }) => task);
      if (needed !== undefined) await ports.tasks.taskTimes(needed, { id, instance });
      offerWatch?.submitted(spec.capability, id);
      return new TaskHandle(id, deduplicated);
    }
    const edges = after!.map((id) => splitTaskId(id).key);
    const { unique: _, labels, ...task } = spec;
    const { idempotencyKey } = how;
    // Within a run, the task key identifies a repeated submission. A key chosen by the caller may belong to another
    // task.
    const once =
      idempotencyKey === undefined || task.key !== undefined
        ? undefined
        : `once-${digestOf([idempotencyKey]).slice(0, 24).toLowerCase()}`;
    const added = await taskCommands.submissions
      .submitRun({ tasks: [{ ...task, ...(once && { key: once }), after: edges }], labels }, from, run)
      .catch(async (error) => {
        if (once === undefined || errorRecord(error).code !== 'DUPLICATE_TASK') throw error;
        const first = joinTaskId(run, once);
        await taskCommands.submissions.requireInRun(first, task, idempotencyKey!);
        return { tasks: [first] };
      });
    offerWatch?.submitted(spec.capability, added.tasks[0]!);
    return new TaskHandle(added.tasks[0]!);
  });
}

async function withSurvivingResults(
  tasks: CoreInstance['ports']['tasks'],
  spec: SingleTaskSpec,
  named: NonNullable<TaskMessage['results_of']>,
): Promise<SingleTaskSpec & Pick<TaskMessage, 'results_of'>> {
  const ids = await survivorsOf(
    tasks,
    named.map(({ task }) => task),
  );
  return { ...spec, results_of: named.map((one, i) => ({ ...one, task: ids[i]! })) };
}

function runOf(after: readonly string[]): string {
  const runs = new Set(after.map((id) => splitTaskId(id).run));
  const [run] = runs;
  if (runs.size === 1 && run !== undefined) return run;
  throw InvalidInput(
    'The task',
    `'after' names tasks of ${runs.size} runs (${[...runs].join(', ')}); a task can only wait for tasks of one run`,
  );
}
