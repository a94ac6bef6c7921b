// Task submission: the SDK options, their conversion to a task spec (contract.ts), and submitTask(), which the HTTP API
// also uses.

import { exchangeName } from '../../base/bus/topology.js';
import { InvalidInput } from '../../base/errors/errors.js';
import type { MusterError } from '../../base/errors/muster-error.js';
import { errorRecord } from '../../base/errors/record.js';
import { digestOf } from '../../base/json/digest.js';
import { joinTaskId, splitTaskId } from '../../base/names.js';
import { isTracing } from '../../base/telemetry/tracing.js';
import { refusePromise } from '../../base/validation/promises.js';
import { validate } from '../../base/validation/validate.js';
import type { CoreInstance } from '../instance.js';
import { originOfParent } from '../queue/submit/parent.js';
import { survivorsOf } from '../queue/task/merged.js';
import { carriedBy, type Origin } from '../queue/task/origin.js';
import { workflowTypeOf } from '../queue/task/trace-events.js';
import { submitSpan, submittedRun } from '../spans.js';
import { type RootFields, type SingleTaskSpec, singleTaskSpec, type TaskMessage, taskMessage } from './contract.js';
import { TaskHandle } from './handle.js';
import { toFields, uniquenessOf } from './option-fields.js';
import type { SubmitOptions } from './options.js';
import { removeRejectedRow } from './submit/rejected-row.js';

export type { DebounceOptions, RunOptions, RunTask, SubmitOptions } from './options.js';

export { TaskHandle, uniquenessOf };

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
