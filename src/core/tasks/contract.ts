// The schemas of tasks and runs as they are submitted, stored and sent. schemas/task.json and run.json are generated
// from them.

import { z } from 'zod';
import { retryPolicy } from '../../base/async/retry.js';
import { storedLevel } from '../../base/defaults.js';
import { errorRecord } from '../../base/errors/schema.js';
import { json } from '../../base/json/value.js';
import { agentName, limitKey, limitKeyWithWeight, name, runId, taskId } from '../../base/names.js';
import { PRIORITIES, priorityInput } from '../../base/priority.js';
import { MAX_BAGGAGE_BYTES, MAX_TRACESTATE_BYTES } from '../../base/telemetry/trace-extras.js';
import { timestamp } from '../../base/time/timestamp.js';
import { withAlternatives } from '../../base/validation/alternatives.js';
import { RUN_TASK_ALTERNATIVES } from '../../base/wire/task-alternatives.js';
import { inputRef, valueRef } from '../data/values/contract.js';
import type { BudgetTerms } from '../policies/budgets/contract.js';
import { budgetFields } from '../policies/budgets/contract.js';
import { lockName } from '../policies/locks/contract.js';
import { requiredTags } from '../queue/routing/contract.js';
import { untrusted } from '../queue/task/untrusted/contract.js';

export { isSkipped } from '../../base/skipped.js';

/** All task states; the last three are final. 'dispatched' is a ready task that is in a queue of RabbitMQ or Redis. */
export const TASK_STATES = [
  'blocked',
  'scheduled',
  'limited',
  'ready',
  'dispatched',
  'running',
  'suspended',
  'retrying',
  'completed',
  'dead',
  'cancelled',
] as const;
export const taskState = z.enum(TASK_STATES);
/** The state of a task. docs/start/concepts.md defines each one. */
export type TaskState = z.infer<typeof taskState>;
export type FinalState = 'completed' | 'dead' | 'cancelled';

export function isFinal(state: TaskState): state is FinalState {
  return state === 'completed' || state === 'dead' || state === 'cancelled';
}

/** What happens to a dependent if its dependency does not complete. */
export const failureRule = z.enum(['fail', 'skip', 'continue']).meta({
  description:
    'fail: the dependent fails too; skip: it is cancelled as skipped; continue: it runs without the result of the dependency. If the dependency has ended its branch, the dependent is skipped under fail too.',
});
export type FailureRule = z.infer<typeof failureRule>;

/** From 0 (harmless) to 1. */
export const risk = z.number().min(0).max(1);

export const constraints = z.strictObject({
  timeout: z
    .number()
    .positive()
    .max(604_800)
    .optional()
    .meta({ description: 'The time limit per attempt, in seconds.' }),
  requires_approval: z
    .boolean()
    .optional()
    .meta({ description: 'If true, the task waits for a person to approve it.' }),
  risk: risk.optional().meta({
    description:
      'With requires_approval: the risk of the task. An autonomy rule for its capability may approve it automatically (docs/guides/autonomy.md).',
  }),
});

const headerOf = (maxBytes: number) =>
  z
    .string()
    .max(maxBytes)
    .regex(/^[ -~]+$/, 'not printable ASCII')
    .optional();

export const traceExtras = z
  .object({ tracestate: headerOf(MAX_TRACESTATE_BYTES), baggage: headerOf(MAX_BAGGAGE_BYTES) })
  .meta({ description: 'The W3C headers to send with `traceparent`. Absent if the work has neither.' });

const traceparent = z
  .string()
  .regex(/^[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$/, 'not a W3C traceparent')
  .meta({ description: 'W3C Trace Context, section 3.2: the span that submitted the task.' });

/** At most seven days. */
const debounceMs = z.int().min(1).max(604_800_000);

export const uniqueness = z.strictObject({
  key: z.string().min(1).max(256).meta({ description: 'Any string. Keys are scoped to the capability.' }),
  replace: z.boolean().optional().meta({
    description:
      'If true, the submission cancels the holder of the key with its descendants, and starts once their code has returned.',
  }),
  for: z
    .union([z.enum(['until_started', 'until_finished']), z.number().positive().max(604_800)])
    .optional()
    .meta({
      description: 'How long the task holds the key. A number means seconds after submission. Default: until_finished.',
    }),
  debounce_ms: debounceMs.optional().meta({
    description:
      'The task becomes ready this long after the latest submission with its key, and runs with the latest parameters. Cannot be combined with `for`.',
  }),
  max_wait_ms: debounceMs.optional().meta({
    description: 'With debounce_ms: the maximum delay after the first submission. Default: no maximum.',
  }),
});
export type Uniqueness = z.infer<typeof uniqueness>;

const uniqueOf = <T extends z.ZodType>(schema: T) =>
  schema.optional().meta({
    description:
      'While a task of this capability holds the key, submitting another with the same key stores nothing and returns that task, unless it has `replace`.',
  });

const weightedLimit = z.strictObject({
  key: limitKey,
  weight: z.int().min(1).max(999_999_999).optional().meta({
    description: "How many tokens of the limit's rate each attempt spends; 1 by default. It always takes one slot.",
  }),
});

const limitList = <Item extends z.ZodType<string | { key: string }>>(item: Item) =>
  z
    .array(item)
    .max(8)
    .refine(
      (limits: readonly (string | { key: string })[]) =>
        new Set(limits.map((limit) => (typeof limit === 'string' ? limit.split('=')[0] : limit.key))).size ===
        limits.length,
      { error: 'a limit is listed twice' },
    )
    .meta({
      description:
        'The limits that the task counts towards. `openai=1200` is a key with a weight. The task waits until all of them have capacity. A key without a limit has no effect.',
    });
/** The form in which messages and cards name limits. */
export const limitTexts = limitList(limitKeyWithWeight);
export const limitKeys = limitList(z.union([limitKeyWithWeight, weightedLimit]));

export const lockNames = z
  .array(lockName)
  .max(100)
  .refine((names) => new Set(names).size === names.length, { error: 'a lock is listed twice' })
  .meta({
    description:
      'The locks that the task needs. They are acquired together before dispatch, and a waiting task holds none of them.',
  });

export const MAX_LABEL_LENGTH = 256;
const labelText = z.string().max(MAX_LABEL_LENGTH);
export const labels = z.record(z.string().max(64), labelText);
export type Labels = Readonly<Record<string, string>>;
/** The maximum number of labels that one submission of a task adds. */
export const MAX_LABELS = 32;
const addableName = z
  .string()
  .min(1)
  .max(64)
  .refine((name) => name.isWellFormed() && !/^(muster[.:]|workflow_type$)/.test(name), {
    error: 'this label name is reserved',
  });
const isFew = (given: object): boolean => Object.keys(given).length <= MAX_LABELS;
const TOO_MANY = { error: `at most ${MAX_LABELS} labels are allowed` };
export const addedByHandler = z
  .record(
    addableName,
    labelText.overwrite((value) => value.toWellFormed()),
  )
  .refine(isFew, TOO_MANY);
/** The path of an input field, such as 'customer.id', by the name of its label. */
export const labelFields = z.record(addableName, z.string().min(1).max(200)).refine(isFew, TOO_MANY);
export type LabelFields = Readonly<z.infer<typeof labelFields>>;
const addedLabels = z.array(z.string().max(64)).optional().meta({
  description: 'The names of the labels that come from an input or a handler. A descendant may give them other values.',
});
export const taskLabels = labels
  .refine(isFew, TOO_MANY)
  .meta({ description: 'Names and values by which tasks are listed. The descendants of the task inherit them.' });

export const tenant = limitKey.optional().meta({
  description: 'The customer or team that the work belongs to. Default: that of its parent, or of the credentials.',
});

export const parentTask = taskId.optional().meta({
  description:
    'The task that the caller is working on. The new work becomes its child, and inherits its root, priority, budget, labels and trace.',
});
/** The fields with which a schedule, trigger, workflow or pattern sets the budget and labels of a new tree. */
export const rootFields = { ...budgetFields, labels: taskLabels.optional() } as const;
export type RootFields = z.infer<z.ZodObject<typeof rootFields>>;

export const MAX_STEP = 200;
/** The maximum number of ancestors that a task records above its parent. */
export const MAX_ANCESTORS = 64;

export const orderKey = z
  .string()
  .min(1)
  .max(256)
  // Redis would store every lone surrogate as the same character.
  .refine((key) => !/\p{Surrogate}/u.test(key), { error: 'it contains an incomplete Unicode character' })
  .meta({
    description:
      'Tasks with the same order key run one at a time in submission order, whatever their capability or priority.',
  });

/** Without control characters, since terminals show what a sender has chosen. */
export const sourceId = z
  .string()
  .regex(/^[^\x00-\x1f\x7f-\x9f]{1,256}$/, 'must have 1 to 256 characters, and no control character')
  .meta({
    description: 'The id of the message or webhook from which a trigger started the task, or its idempotency key.',
  });

/** At most 100 years. */
const relativeMs = z.number().min(0).max(3_155_760_000_000);

export const expirationMs = relativeMs.min(1).meta({
  description:
    'The task becomes dead if it has not started within this many ms. The time counts from the end of its dependencies and its delay.',
});

const taskFields = {
  capability: name.meta({ description: 'The capability that an agent must offer to run the task.' }),
  /** The priority, as for submit(). */
  priority: priorityInput.optional(),
  parameters: json
    .optional()
    .meta({ description: 'The input of the handler. It must match the schema of the capability.' }),
  /** `timeout` per attempt in seconds, `requires_approval`, and the `risk` of that approval. */
  constraints: constraints.optional(),
  assigned_to: agentName.optional().meta({ description: 'The only agent that may run the task.' }),
  route: z.enum(['queue', 'least-connections']).optional().meta({
    description:
      'queue (default): any free agent takes the task; least-connections: the task is sent to the least loaded free agent.',
  }),
  requires: requiredTags.optional(),
  /** The limits that the task counts towards. */
  limits: limitKeys.optional(),
  locks: lockNames.optional(),
  tenant,
  order_key: orderKey.optional(),
  /** The retry policy. */
  retry: retryPolicy.optional(),
  /** The earliest time at which the task may start. */
  not_before: timestamp.optional(),
  deadline_at: timestamp.optional().meta({ description: 'The task becomes dead if it has not finished by this time.' }),
  expiration_ms: expirationMs.optional(),
  step: z.string().min(1).max(MAX_STEP).optional().meta({
    description: 'The name of the task in its tree: the workflow step, subtask key or graph node that submitted it.',
  }),
  detached: z
    .boolean()
    .optional()
    .meta({ description: 'If true, the task and its descendants continue when the tree above it is cancelled.' }),
} as const;

/** One task of a run, as submitted by a client. Unknown fields are rejected to catch typos. */
export const taskSpec = z.strictObject({
  key: name.optional().meta({ description: "The task's name within its run." }),
  after: z
    .array(z.union([name, z.strictObject({ task: name, on_failure: failureRule.optional() })]))
    .max(100_000)
    .optional()
    .meta({ description: 'Keys of the tasks in this run that must finish first.' }),
  on_failure: failureRule.optional().meta({ description: 'The default failure rule for the entries of `after`.' }),
  ...taskFields,
  delay_ms: relativeMs.optional().meta({
    description: 'Instead of `not_before`: the task starts no earlier than this many ms after its first submission.',
  }),
  deadline_ms: relativeMs.optional().meta({
    description:
      'Instead of `deadline_at`: the task becomes dead if it has not finished this many ms after its first submission. A delay counts towards it.',
  }),
});
export type TaskSpec = z.infer<typeof taskSpec>;

export const singleTaskSpec = taskSpec.extend({
  unique: uniqueOf(uniqueness),
  ...budgetFields,
  labels: taskLabels.optional(),
});
export type SingleTaskSpec = z.infer<typeof singleTaskSpec>;

const runName = z
  .string()
  .min(1)
  .max(200)
  .refine((text) => !/[\p{Cc}\p{Surrogate}]/u.test(text), { error: 'it contains a control character' })
  .meta({ description: 'The title of the run in the dashboard, the CLI and notifications. It need not be unique.' });

/** A run: tasks and their dependencies. Submitted by SDK, CLI or HTTP, or published to `muster.submit`. */
export const runSpec = z.strictObject({
  /** The id of the run. Default: a generated id. */
  id: runId.optional(),
  name: runName.optional(),
  priority: priorityInput
    .optional()
    .meta({ description: 'The priority of its tasks that state none, including those that are added later.' }),
  deadline_at: timestamp
    .optional()
    .meta({ description: 'Its tasks become dead if they have not finished by this time.' }),
  deadline_ms: relativeMs
    .optional()
    .meta({ description: 'Instead of `deadline_at`: the time from its first submission to the deadline.' }),
  expiration_ms: expirationMs.optional().meta({ description: 'The expiration of its tasks that state none.' }),
  unique: z
    .strictObject({
      key: uniqueness.shape.key.meta({ description: 'Any string. All runs of a tenant share the keys.' }),
      replace: uniqueness.shape.replace,
    })
    .optional()
    .meta({
      description:
        'While an unfinished run holds the key, submitting another stores nothing and returns that run, unless it has `replace`.',
    }),
  /** Submitting the same run again with this key returns the original run. */
  idempotency_key: z.string().min(1).max(256).optional(),
  parent: parentTask,
  /** Labels that its tasks inherit. */
  labels: labels.optional(),
  on_failure: failureRule
    .optional()
    .meta({ description: 'The failure rule for dependencies that do not set one. Default: fail.' }),
  wait_for_release: z.boolean().optional().meta({
    description:
      'If true, the run waits while the release that began it has no agent. Default: it continues on the current release.',
  }),
  /** Its tasks. See docs/guides/runs.md. */
  tasks: z.array(withAlternatives(taskSpec, RUN_TASK_ALTERNATIVES)).min(1).max(200_000),
  ...budgetFields,
  traceparent: traceparent.optional(),
});
export type RunSpec = z.infer<typeof runSpec>;

const scheduled = z.strictObject({ name, at: z.string() });
const ofSchedule = { description: 'The schedule that submitted the task, and the time it was due.' };

/** The body of a message on `muster.task`. Unknown fields are kept at any depth, for forward compatibility. */
export const taskMessage = z.looseObject({
  id: taskId.optional().meta({ description: 'Default: the AMQP property message_id.' }),
  ...taskFields,
  parameters_blob: inputRef.optional().meta({
    description:
      'Set if the input is too large for a message. `parameters` is then null; GET /api/v1/tasks/{id} returns it.',
  }),
  limits: limitTexts.optional(),
  constraints: constraints.loose().optional(),
  retry: retryPolicy.loose().optional(),
  unique: uniqueOf(uniqueness.loose()),
  schedule: scheduled.loose().optional().meta(ofSchedule),
  workflow_type: labelText.optional().meta({
    description: 'The label `workflow_type` of the run. It is also set on the spans and metrics of the task.',
  }),
  submitted_by: z.string().optional().meta({ description: 'The agent that submitted the task over HTTP or MCP.' }),
  event_source: z.string().optional().meta({ description: 'The source of the CloudEvent that submitted the task.' }),
  defaults: storedLevel
    .optional()
    .meta({ description: 'Set by Muster if the task continues earlier work: the `defaults` of that task.' }),
  source_id: sourceId.optional(),
  edited_in: z.string().optional().meta({ description: 'Set by Muster: the last dead letter whose input was edited.' }),
  fork_of: taskId.optional().meta({ description: 'The workflow of which this task is a fork.' }),
  parent: taskId.optional().meta({ description: 'The task whose handler submitted this task.' }),
  root: runId.optional().meta({ description: 'With `parent`: the root of the tree.' }),
  hops: z.int().min(1).optional().meta({ description: 'With `parent`: the number of submissions since the root.' }),
  ancestors: z.array(taskId).max(MAX_ANCESTORS).optional().meta({
    description: 'The tasks above the parent, from the top down. In a deeper tree, the nearest 64.',
  }),
  detached_ancestor: taskId.optional().meta({
    description: 'The nearest detached task above this task. A cancellation from above it does not reach this task.',
  }),
  labels: labels.optional().meta({ description: 'The labels of the task, including inherited ones.' }),
  added_labels: addedLabels,
  budgeted: z.boolean().optional().meta({ description: 'True if the root of the task has a budget.' }),
  replaceable: z.literal(true).optional().meta({
    description: 'Set by Muster if `unique.replace` or `cancel_previous` applies to the task or one above it.',
  }),
  results_of: z
    .array(z.looseObject({ key: z.string(), task: taskId }))
    .optional()
    .meta({
      description: 'Completed tasks outside its run whose results the task receives as its dependencies.',
    }),
  untrusted: untrusted.optional(),
  trace_extras: traceExtras.optional(),
  traceparent: traceparent.optional(),
});
export type TaskMessage = z.infer<typeof taskMessage>;

/** A task message from another program. Muster resolves the additional fields when it stores the task. */
export const publishedTask = taskMessage.extend({
  delay_ms: taskSpec.shape.delay_ms,
  deadline_ms: taskSpec.shape.deadline_ms,
  ...budgetFields,
});
export type PublishedTask = z.infer<typeof publishedTask>;

/** Why a task is dead or cancelled. These values are metric labels, so the set is fixed. */
export const TASK_REASONS = [
  'attempts_exhausted',
  'not_retryable',
  'invalid_input',
  'deadline',
  'timeout',
  'agents_lost',
  'delivery_limit',
  'dependency_failed',
  'dependency_cancelled',
  'dependency_skipped',
  'cancelled_by_request',
  'tree_cancelled',
  'refused',
  'replaced',
  'skipped',
  'skipped_by_request',
] as const;
export const taskReason = z.enum(TASK_REASONS);
export type TaskReason = z.infer<typeof taskReason>;

export const MAX_SKIP_REASON = 1000;
export const skipReason = z.string().min(1).max(MAX_SKIP_REASON).meta({ description: 'The reason, for people.' });

/** An attempt that did not complete: its handler failed, it timed out, or its agent was lost. */
export const pastAttempt = z.strictObject({
  attempt: z.int(),
  number: z.int().optional().meta({
    description: 'Set if its number in the history is lower, because resuming after a wait is no further attempt.',
  }),
  agent: z.string().meta({ description: 'The instance that ran the attempt.' }),
  started_at: z.string().optional(),
  ended_at: z.string(),
  error: errorRecord,
});
export type PastAttempt = z.infer<typeof pastAttempt>;

export const taskPath = z.string().optional().meta({
  description:
    "For display: the names from the top of its tree down to the task, such as 'research / summarize 3'. Set by the HTTP API and the CLI for tasks with a parent or a step.",
});

/** A stored task, as `muster task show --json` and the HTTP API return it. */
export const task = z.strictObject({
  /** The id of the task. */
  id: taskId,
  /** The id of its run. A task that was submitted alone is its own run. */
  run: runId,
  /** Its name within its run. */
  key: z.string(),
  /** The capability that runs it. */
  capability: z.string(),
  /** Its current priority class. */
  priority: z.enum(['P0', 'P1', 'P2', 'P3']),
  /** Its state. */
  status: taskState,
  /** Why it is dead or cancelled, or that an operator has completed it. docs/errors.md lists the reasons. */
  reason: z.string().optional(),
  attempt: z.int().min(0).meta({ description: 'The number of the current or last attempt; 0 before the first.' }),
  /** The number of failed attempts after which it is dead. */
  max_attempts: z.int(),
  /** The attempts that count towards max_attempts. */
  failed_attempts: z.int(),
  lost_attempts: z
    .int()
    .meta({ description: 'Attempts that ended because their agent was lost. They do not count towards max_attempts.' }),
  rate_limited: z.int().optional().meta({
    description: 'Attempts that met the rate limit of a provider. They do not count towards max_attempts.',
  }),
  outage: z.strictObject({ breaker: z.string(), since: z.string(), failures: z.int() }).optional().meta({
    description: 'Set if attempts have failed during an outage. They do not count towards max_attempts.',
  }),
  waits_for_breaker: z.string().optional().meta({
    description: 'The circuit breaker of a service. The task does not run again while that breaker is open.',
  }),
  suspensions: z.int().optional().meta({
    description:
      'Attempts that ended because the handler was suspended. They are included in `attempt` but are not failures.',
  }),
  interruptions: z.int().optional().meta({
    description: 'Attempts that only reported that its single attempt was interrupted. They are included in `attempt`.',
  }),
  deaths: z.int().optional().meta({
    description:
      'The number of times the task was dead-lettered, including those before a replay. Once it is set, each move counts too.',
  }),
  moved_from: z.array(z.string()).optional().meta({ description: 'Its capability before each move, oldest first.' }),
  retired_by: taskId.optional().meta({
    description:
      'For a dead task: the workflow that retried its step with a new task, or its own id for a rejected row of the outbox. A retired task cannot be replayed.',
  }),
  submitted_priority: z
    .enum(PRIORITIES)
    .optional()
    .meta({ description: 'The priority that the task was submitted with, if it was changed since.' }),
  /** The keys of the limits that it counts towards. */
  limits: z.array(z.string()).optional(),
  weights: z.record(z.string(), z.int()).optional().meta({ description: 'By limit: its weight, where that is not 1.' }),
  /** The locks that it needs. */
  locks: z.array(z.string()).optional(),
  /** The customer or team that it belongs to. */
  tenant: z.string().optional(),
  /** Tasks with the same key run one at a time. */
  order_key: z.string().optional(),
  merged: z.int().optional().meta({ description: 'The number of debounced submissions that replaced its input.' }),
  risk: z.number().optional().meta({ description: 'For a task that needs approval: from 0 (harmless) to 1.' }),
  /** Its timeout in seconds, and whether it requires approval. */
  constraints: constraints.pick({ timeout: true, requires_approval: true }).optional(),
  root: runId.optional().meta({
    description: 'The root run, if a handler submitted this task. All tasks with the same root share a budget.',
  }),
  parent: taskId.optional().meta({ description: 'The task whose handler submitted this task.' }),
  step: z.string().optional().meta({ description: 'The name of the task in its tree.' }),
  path: taskPath,
  source_id: sourceId.optional(),
  labels: labels.optional().meta({ description: 'The labels of the task, including inherited ones.' }),
  added_labels: addedLabels,
  detached: z.boolean().optional().meta({ description: 'True if a cancellation from above stops at this task.' }),
  budgeted: z.boolean().optional().meta({ description: 'True if the root of the task has a budget.' }),
  untrusted: untrusted.optional(),
  defaults: storedLevel.optional().meta({
    description: '0.3 once the task has begun. Absent if a release up to 0.6.0 began it without the safe rules.',
  }),
  /** The only agent that may run it. */
  assigned_to: z.string().optional(),
  requires: z.array(z.string()).optional().meta({ description: 'The tags that its agent must have.' }),
  release: z.string().optional().meta({
    description: 'The release that the task is pinned to, or else that of the agent of its latest attempt.',
  }),
  first_release: z
    .string()
    .optional()
    .meta({ description: 'The release of its first attempt, if a later attempt ran on another.' }),
  pinned: z.boolean().optional().meta({ description: 'True if only agents of `release` may run the task.' }),
  agent: z.string().optional().meta({ description: 'The instance that runs the task, or ran it last.' }),
  waiting_for: z.array(z.string()).meta({
    description:
      'What a blocked or suspended task waits for, at most 100. Blocked: keys of tasks of its run, #approval, #order, #replaced, and #outcome if it will end without running once those tasks have. Suspended: ids of tasks, #run:<id> and #approval:<key>.',
  }),
  /** Its dependencies, each with its failure rule. */
  after: z.array(z.strictObject({ task: z.string(), on_failure: failureRule })),
  schedule: scheduled.optional().meta(ofSchedule),
  /** The handler's input. */
  parameters: json.optional(),
  parameters_blob: inputRef
    .optional()
    .meta({ description: 'Replaces a large input that was not loaded, as in lists.' }),
  /** The last report of context.progress(). */
  progress: z.strictObject({ fraction: z.number(), note: z.string().optional() }).optional(),
  /** What the handler returned. */
  result: json.optional(),
  result_blob: valueRef.optional().meta({ description: 'Replaces a large result that was not loaded, as in lists.' }),
  /** Its last error. */
  error: errorRecord.optional(),
  tool_errors: z.array(z.string()).optional().meta({
    description: 'The last 10 distinct errors of its tool calls, oldest first. They do not fail the task.',
  }),
  warnings: z.array(z.string()).optional().meta({
    description: 'Mistakes in its code that did not fail it, such as a forgotten `await`. At most 10.',
  }),
  /** When it was stored. */
  submitted_at: z.string(),
  /** When it last became ready. */
  ready_at: z.string().optional(),
  /** When its latest attempt started. */
  started_at: z.string().optional(),
  suspended_at: z.string().optional().meta({ description: 'When the task was last suspended.' }),
  /** When it ended. */
  finished_at: z.string().optional(),
  due_at: z.string().optional().meta({ description: 'When a scheduled, retrying or suspended task becomes ready.' }),
  /** The time by which it must finish. */
  deadline_at: z.string().optional(),
  /** How long it may wait for its first attempt: its own option, or the default of its capability. */
  expiration_ms: z.number().optional(),
  /** The time by which its first attempt must start. Absent while it has open dependencies, and once it has started. */
  expires_at: z.string().optional(),
  /** Its W3C trace context. */
  traceparent: z.string().optional(),
});
export type Task = z.infer<typeof task>;

/** How a task ended: the result of `client.outcome()`, and the content of the completion notice. */
export const taskOutcome = z.looseObject({
  /** The id of the task. */
  id: taskId,
  /** Its final state. */
  status: z.enum(['completed', 'dead', 'cancelled']),
  /** Why it is dead or cancelled. docs/errors.md lists the reasons. */
  reason: z.string().optional(),
  /** The number of its last attempt. */
  attempt: z.int(),
  suspensions: z.int().optional().meta({ description: 'The number of attempts that ended in a suspension.' }),
  /** The agent that ran it last. */
  agent: z.string().optional(),
  /** What the handler returned. */
  output: json.optional(),
  /** Why it did not complete. */
  error: errorRecord.optional(),
  untrusted: untrusted.optional(),
});
export type TaskOutcome = z.infer<typeof taskOutcome>;

export const run = z.strictObject({
  /** The id of the run. */
  id: runId,
  /** The name that it was submitted with. */
  name: z.string().optional(),
  /** The priority of its tasks that state none. */
  priority: z.enum(PRIORITIES).optional(),
  /** The time by which its tasks must finish. */
  deadline_at: z.string().optional(),
  replaceable: z.literal(true).optional().meta({ description: 'Set if it was submitted with `unique.replace`.' }),
  replaced_by: runId.optional().meta({ description: 'The newer run with its unique key that has replaced it.' }),
  /** 'open' means that it is still being submitted. */
  status: z.enum(['open', 'running', 'completed', 'failed']),
  /** The number of its tasks. */
  total: z.int(),
  /** How many of them have ended. */
  done: z.int(),
  /** How many of them are dead or cancelled, except the skipped ones. */
  failed: z.int(),
  /** How often one of its dead tasks was replayed, skipped or completed. */
  repairs: z.int().optional(),
  /** The labels of the run. */
  labels: z.record(z.string(), z.string()),
  added_labels: addedLabels,
  budgeted: z.boolean().optional().meta({ description: 'True if the run was submitted with a budget.' }),
  /** When it was stored. */
  submitted_at: z.string(),
  /** When its last task ended. */
  finished_at: z.string().optional(),
});
export type Run = z.infer<typeof run>;

/** The options of a new root that apply to its whole tree. */
export type RootTerms = BudgetTerms;
