// The bodies with which HTTP agents run durable steps. See docs/reference/http-workflows.md.

import { z } from 'zod';
import { retryPolicy } from '../../../base/async/retry.js';
import { httpAdviceFields } from '../../../base/errors/reported-advice.js';
import { innerErrors, reportedError } from '../../../base/errors/schema.js';
import { json } from '../../../base/json/value.js';
import { name } from '../../../base/names.js';
import { lockMode, lockName } from '../../../core/policies/locks/contract.js';
import { voteSpec } from '../../../core/ports/votes/contract.js';
import { untrusted } from '../../../core/queue/task/untrusted/contract.js';
import { risk, singleTaskSpec } from '../../../core/tasks/contract.js';
import { questionText } from '../../../core/workflows/engine/ask-caller.js';

/** The maximum number of steps that are open concurrently. */
export const MAX_OPEN_STEPS = 20_000;
const MAX_WAIT_SECONDS = 366 * 86_400;

const stepName = z.string().min(1).max(200);
const names = z.array(stepName).default([]);
const expiry = z.number().min(0).max(MAX_WAIT_SECONDS);
const expires_seconds = expiry.optional().meta({ description: 'The wait ends after this time. Default: no limit.' });
const undo = z.boolean().optional().meta({ description: 'True if the workflow can compensate for this step.' });
const deferred = (what: string) =>
  z
    .boolean()
    .optional()
    .meta({ description: `True if ${what} is omitted. The API lists the step in \`needs\` if it lacks that value.` });
const versions = z.array(name).min(1).max(100).meta({
  description: 'The versions of the workflow code that the agent has, the current one first.',
});

const stopping = z
  .strictObject({
    seconds_ago: z.number().min(0).meta({ description: 'When the agent began to stop.' }),
    grace_seconds: z.number().min(0).meta({ description: 'How long after that it releases its tasks.' }),
  })
  .meta({ description: 'Set while the agent is stopping. The task is then handed back between two steps.' });
export type Stopping = z.output<typeof stopping>;

const failure = z.strictObject({
  error: reportedError.extend(innerErrors),
  data: json.optional().meta({ description: 'Returned with the error, so that the agent can rebuild its exception.' }),
  retryable: z.boolean().default(true),
  ...httpAdviceFields,
});
export type Failure = z.output<typeof failure>;

const partial = json.optional().meta({
  description:
    'Set if the code returned a result that cannot be stored: what `undo` gets of it. The step is not retried.',
});
const outcome = z.union([failure.extend({ partial }), z.strictObject({ output: json })]);
export type Outcome = z.output<typeof outcome>;

const common = z.strictObject({
  name: stepName.meta({ description: "Unique in the task. The timeline hides names that begin with '#'." }),
  is_new: z.boolean().optional().meta({ description: 'True if the code began the step after it got `received`.' }),
  locks: names.meta({ description: 'The lock steps whose sections enclose this step, the outermost first.' }),
});
const kind = <Kind extends string, Shape extends z.ZodRawShape>(which: Kind, shape: Shape) =>
  common.extend({ kind: z.literal(which), ...shape });

const command = z.discriminatedUnion('kind', [
  kind('step', {
    retry: retryPolicy.optional(),
    undo,
    records_start: z
      .boolean()
      .optional()
      .meta({ description: 'The timeline then shows a run that a crash has ended.' }),
    ticket: z
      .string()
      .regex(/^\d{1,15}:\d{1,9}$/)
      .optional()
      .meta({ description: 'From `run`, once the code has started.' }),
    outcome: outcome.optional().meta({ description: 'With `ticket`: how that run of the code ended.' }),
    deferred: deferred('`outcome`'),
  }),
  kind('task', {
    task: singleTaskSpec.omit({
      key: true,
      after: true,
      on_failure: true,
      unique: true,
      budget: true,
      on_budget_spent: true,
    }),
    group: stepName.optional().meta({ description: 'The code awaits the tasks of one group together.' }),
    undo,
    deferred: deferred('`task.parameters`'),
  }),
  kind('sleep', {
    until: z.union([expiry, z.iso.datetime({ offset: true })]).meta({ description: 'A number of seconds, or a time.' }),
  }),
  kind('event', {
    inbox: z.string().min(1).max(90).optional().meta({
      description: 'Wait for the next message of this inbox, instead of the event that has the name of the step.',
    }),
    question: z
      .strictObject({
        text: questionText,
        schema: z.record(z.string(), json).optional().meta({ description: 'A JSON Schema for the answer.' }),
      })
      .optional()
      .meta({ description: 'Instead of `inbox`: asks the A2A caller of the task, whose answer is the event.' }),
    expires_seconds,
  }),
  kind('approval', {
    key: z.string().min(1).max(100).meta({ description: 'The key by which approvers refer to the approval.' }),
    question: z.string().optional(),
    risk: risk.optional(),
    schema: z.record(z.string(), json).optional().meta({ description: 'A JSON Schema for the data of the approver.' }),
    expires_seconds,
  }),
  kind('vote', { vote: voteSpec }),
  kind('update', {
    state: z.record(z.string(), json).meta({ description: "Replaces these fields of the workflow's state." }),
  }),
  kind('lock', {
    lock: lockName,
    mode: lockMode.default('exclusive'),
    wait_seconds: expiry.optional(),
    hold_seconds: expiry.optional(),
  }),
  kind('unlock', {
    failed: z.boolean().default(false).meta({ description: 'True if an error is ending the section.' }),
  }),
  kind('refused', {
    for: z.enum(['step', 'task', 'sleep', 'event', 'approval', 'vote', 'update', 'lock']).meta({
      description: 'The kind of a step that the agent cannot send. The step fails with `failure`.',
    }),
    failure,
  }),
]);
export type Command = z.output<typeof command>;

const marker = z.strictObject({
  name: stepName,
  skips: z.int().min(0).meta({ description: 'How many calls of `patched` were false before the first that was true.' }),
});
const patchFacts = z
  .strictObject({
    markers: z.array(marker),
    tail: z
      .array(z.strictObject({ name: z.string(), place: z.number() }))
      .meta({ description: 'The last steps that earlier attempts have begun, in order.' }),
  })
  .meta({ description: 'What the agent needs to answer `patched`.' });
export type PatchFacts = z.output<typeof patchFacts>;

const readings = z.record(stepName, json).optional();
const storedReadings = readings.meta({ description: 'The `readings` of earlier turns.' });

const stepRole = z.enum(['application', 'model', 'tool', 'bookkeeping']);

export const resident = z.boolean().optional().meta({
  description: 'True if the code is a plain handler, which the agent keeps in memory while its task is suspended.',
});

export const turnFields = {
  turn: z.int().min(1).max(1_000_000_000).meta({
    description: 'Increases with every request of this attempt. It ends all earlier turns.',
  }),
  versions: versions.optional(),
  steps: z.array(command).max(MAX_OPEN_STEPS).default([]).meta({
    description:
      'All steps that the code has begun and whose completion it has not received, in the order in which they began.',
  }),
  since: z.int().min(0).optional().meta({
    description:
      'An earlier turn of this attempt: `steps` lists only those that have begun or changed since. 0: it lists all, and later turns may refer to this one.',
  }),
  closed: z
    .array(stepName)
    .optional()
    .meta({ description: 'With `since`: the steps that have been received or abandoned since that turn.' }),
  more: z.boolean().optional().meta({
    description: 'True if some steps are not listed yet. No wait ends in this turn, and neither does the code.',
  }),
  received: z
    .strictObject({ name: stepName, seconds_ago: z.number().min(0) })
    .optional()
    .meta({ description: 'The last completion that the code has received.' }),
  caught: names.meta({
    description: 'Failed steps that the code awaited before it began another step. They become final.',
  }),
  mode: z.enum(['poll', 'wait', 'suspend']).default('poll').meta({
    description: 'wait: respond when there is news, or the task is idle. suspend: the same, but suspend an idle task.',
  }),
  cache: z.boolean().optional().meta({
    description: "With the mode 'suspend': true if the agent can keep the code of this workflow in memory.",
  }),
  resident,
  stopping: stopping.optional(),
  timed: z.boolean().optional().meta({ description: 'True: completions have `elapsed_seconds`.' }),
  strict: z.boolean().optional().meta({
    description:
      'Set it in every turn of a workflow to have changed code reported. True: a new step behind the history is held.',
  }),
  renew_keys: z.boolean().optional().meta({
    description:
      'Set it in every turn: whether the steps that had followed an undone step get new keys. Without it, a replay that would skip one fails.',
  }),
  fit: z.string().optional().meta({ description: 'From the last response, if that had one.' }),
  trace: z
    .array(z.union([z.strictObject({ began: stepName }), z.strictObject({ received: stepName })]))
    .optional()
    .meta({ description: 'With `fit`: what the code has done since the request that got it, in order.' }),
  patches: z.array(marker).optional().meta({ description: 'The patches that have become true since the last turn.' }),
  readings: readings.meta({
    description: "By key: what the agent's schemas have made of stored values since the last turn, in any form.",
  }),
  unusable: z.array(stepName).optional().meta({
    description:
      "With the end 'threw': the steps whose results have caused the error. They run again in a retry. An approval is requested again immediately.",
  }),
  roles: z.record(stepName, stepRole).optional().meta({
    description:
      "The roles of a library's steps, among those that are open or in `trace`. Other steps are the application's.",
  }),
  listed_roles: z.record(stepName, stepRole).optional().meta({
    description: 'Replaces `roles` among many open steps: only the roles of those in `steps` or in `trace`.',
  }),
  conversations: z
    .array(
      z.strictObject({
        step: stepName,
        difference: z
          .string()
          .max(1000)
          .optional()
          .meta({ description: 'How the prompt differs from the record that it has received.' }),
        models: z
          .array(z.strictObject({ provider: z.string(), name: z.string(), url: z.string().optional() }))
          .meta({ description: 'Those for which the code states no price.' }),
      }),
    )
    .optional()
    .meta({ description: 'Only in a check: the conversations with models that have begun since the last turn.' }),
  reads: z
    .array(z.strictObject({ step: stepName, field: z.string().max(1000).optional() }))
    .optional()
    .meta({
      description:
        'Only in a check: the fields that the code has read since the last turn, and that the result of the step lacks. Without `field`, the code has copied the result.',
    }),
  reports_interrupted: z.boolean().optional().meta({
    description: "True if the agent sends the end 'interrupted'. Compensation then waits for its running steps.",
  }),
  end: z
    .discriminatedUnion('as', [
      z.strictObject({ as: z.literal('returned') }),
      z.strictObject({ as: z.literal('interrupted') }).meta({
        description: 'The attempt is over, and all its code has ended. `steps`: those with `undo` that have returned.',
      }),
      z.strictObject({
        as: z.literal('threw'),
        failure,
        failed: names.meta({ description: 'The steps whose errors the code has received.' }),
        causes: names.meta({
          description: 'The steps whose errors it has thrown, and the sleeps of a handler that start again in a retry.',
        }),
        retried: names.meta({ description: 'The causes that have a retry policy.' }),
        has_acted: z.boolean().optional().meta({
          description: 'True if the code has begun an effect that is no step since it received its last completion.',
        }),
      }),
    ])
    .optional()
    .meta({ description: 'The code has ended. Afterwards, report the result or the failure as for any task.' }),
};
export type TurnRequest = z.output<z.ZodObject<typeof turnFields>>;

const stepError = z.strictObject({
  code: z.string(),
  message: z.string(),
  retryable: z.boolean(),
  is_exhausted: httpAdviceFields.is_exhausted,
  details: json.optional(),
  data: json.optional(),
});
export type StepError = z.output<typeof stepError>;

const completion = z.strictObject({
  name: z.string(),
  kind: z.string(),
  output: json.optional().meta({ description: 'Absent if the step failed, has no result, or its wait expired.' }),
  error: stepError.optional(),
  elapsed_seconds: z.number().optional().meta({ description: 'From the start of a workflow to the end of the step.' }),
  placeholder: z
    .boolean()
    .optional()
    .meta({ description: 'Only in a check: the step has not run, and its end is made up.' }),
  place: z.number().optional().meta({ description: 'The place in `patches.tail` that the code reaches with it.' }),
});
export type Completion = z.output<typeof completion>;

const kept = z.literal(true).optional().meta({
  description:
    'With `ended`, after `resident`: keep the handler waiting instead, and list the task in `cached` of your heartbeats.',
});
const ended = z.enum(['suspended', 'handed_back', 'failed']).optional().meta({
  description: 'The attempt has ended in this way. Stop the code, and report nothing more.',
});
export type Ended = {
  readonly ended: NonNullable<z.output<typeof ended>>;
  readonly cached_bytes?: number;
  readonly resident?: true;
};

export const turnResponse = z.strictObject({
  ended,
  resident: kept,
  cached_bytes: z.int().optional().meta({
    description:
      'With `ended`, after `cache`: keep the code instead, and list the task in `cached` of your heartbeats. The size of its history in memory.',
  }),
  untrusted: untrusted.optional(),
  stale: z.boolean().optional().meta({ description: 'Another turn has intervened. Repeat the request as a new turn.' }),
  forgotten: z.boolean().optional().meta({
    description: 'This API process does not know the turn `since`. Repeat the request as a new turn with all steps.',
  }),
  needs: z.array(z.string()).optional().meta({
    description: 'With `since`: send the input or outcome of these steps. Until then, `end` has no effect.',
  }),
  version: z.string().optional().meta({ description: 'The version of the workflow code to run.' }),
  discard: z
    .array(z.string())
    .optional()
    .meta({ description: 'The segments of steps that no longer count. Send them as `discard` with the output.' }),
  completions: z.array(completion).optional().meta({
    description: 'Pass them to the code one at a time. Discard the rest at the first that the code does not ask for.',
  }),
  waiting: z
    .array(z.string())
    .optional()
    .meta({ description: 'Open steps that the code is expected to reach after them.' }),
  run: z
    .array(z.strictObject({ name: z.string(), ticket: z.string(), idempotency_key: z.string() }))
    .optional()
    .meta({ description: 'Start the code of these steps.' }),
  fit: z.string().optional().meta({ description: 'Set until the code has reached the whole history. Send it back.' }),
  patches: patchFacts.optional(),
  readings: storedReadings,
  warnings: z.array(z.string()).optional().meta({ description: "Write these lines to the task's log." }),
  held: stepError.optional().meta({
    description: 'A strict workflow cannot continue. Report the steps that are running, and fail with this error.',
  }),
  idle: z.boolean().optional().meta({ description: "The code only waits. Continue with the mode 'suspend'." }),
  error: stepError.optional().meta({ description: "After 'threw': the code, message and retryability to report." }),
});
export type TurnResponse = z.output<typeof turnResponse>;

export const resumeFields = {
  drop: z.boolean().default(false).meta({ description: 'True if the agent has stopped the code instead.' }),
  resident,
  has_ended: z.boolean().optional().meta({
    description: 'With `resident`: the handler has returned or thrown, so it needs no slots of its limits.',
  }),
};

export const resumeResponse = z.strictObject({
  attempt: z.int().optional().meta({
    description: 'The number of the attempt in which the code continues, with the same token. Absent: stop the code.',
  }),
  outcome: z.enum(['resumed', 'busy', 'ended', 'gone']).optional().meta({
    description:
      'With `resident`. busy: a limit is full, so keep the handler and ask again within a second. ended: the task was cancelled or has died. gone: it continues elsewhere.',
  }),
});

export type ResumeRequest = z.output<z.ZodObject<typeof resumeFields>>;
export type ResumeResponse = z.output<typeof resumeResponse>;

export const undoFields = {
  workflow: z.string().min(1).max(200).meta({ description: "The value of `$undo` in the task's parameters." }),
  versions,
  stopping: stopping.optional(),
  steps: z
    .array(z.strictObject({ name: stepName, retry: retryPolicy.optional() }))
    .optional()
    .meta({ description: 'The steps with `undo` that the replay has reached. Omit it in the first request.' }),
  from: z.int().min(0).optional().meta({
    description: 'How many completions of the replay the agent has. If set, `replay` has a limited number of the rest.',
  }),
  outcomes: z
    .array(z.strictObject({ action: z.enum(['run', 'undo']), name: stepName, outcome }))
    .default([])
    .meta({ description: 'The outcomes of all calls so far, in order.' }),
};
export type UndoRequest = z.output<z.ZodObject<typeof undoFields>>;

export const undoResponse = z.strictObject({
  ended,
  replay: z
    .strictObject({
      version: z.string(),
      input: json,
      completions: z.array(completion),
      patches: patchFacts.optional(),
      readings: storedReadings,
      more: z.boolean().optional().meta({ description: 'Further completions follow. Ask for them with `from`.' }),
      wanted: z.array(z.string()).meta({ description: 'The steps that may need compensation.' }),
    })
    .optional()
    .meta({ description: 'Replay the workflow without starting any step, to find its `undo` functions.' }),
  call: z
    .strictObject({
      action: z.enum(['run', 'undo']),
      name: z.string(),
      idempotency_key: z.string(),
      output: json.optional(),
      after_seconds: z.number(),
      grace_seconds: z.number().optional().meta({
        description: 'If the attempt is lost, let the code continue for this long, and still report its outcome.',
      }),
    })
    .optional()
    .meta({ description: 'After the delay, run the code of this step again, or call its `undo` with `output`.' }),
  undone: z
    .array(z.string())
    .optional()
    .meta({ description: 'Compensation is finished. Complete the task with this field.' }),
});
export type UndoResponse = z.output<typeof undoResponse>;

export const outlineResponse = z.strictObject({
  workflow: z.string().meta({ description: 'The task that has these steps.' }),
  steps: z.array(
    z.strictObject({
      name: z.string(),
      has_ended: z.boolean(),
      role: stepRole.optional(),
      follows_undone: z.boolean().optional().meta({ description: 'It may have used a result that has been undone.' }),
      prompt: json.optional().meta({ description: 'For a model call: the field `prompt` of its result.' }),
    }),
  ),
  retry: retryPolicy.meta({ description: 'The retry policy of the task.' }),
  has_failed: z.boolean().meta({ description: 'An earlier attempt has failed or lost its agent.' }),
  is_replayed: z.boolean().optional().meta({ description: 'The task has been replayed as a dead letter.' }),
});
export type Outline = z.output<typeof outlineResponse>;

export const onceFields = {
  key: z.string().min(1).max(128).regex(/^[^#]/, "Keys that begin with '#' are reserved"),
  output: json.optional().meta({ description: 'The result to record. Omit it to look up the key.' }),
  is_reading: z.boolean().optional().meta({
    description:
      "True: `output` is the SDK's own record, such as what a handler's schema has made of its input. No budget or limit of effects applies.",
  }),
  failure: z
    .strictObject({
      number: z.int().min(1).meta({ description: 'Its position among the `failures` of the key, from 1.' }),
      error: json.optional().meta({ description: 'Omit it to withdraw the failure, when the attempt fails with it.' }),
    })
    .optional()
    .meta({ description: 'Records a failure of the effect, before the handler begins another effect or waits.' }),
  resident,
  is_alone: z.boolean().default(true).meta({
    description: 'False while other effects are running. A spent budget then does not suspend the task.',
  }),
};
export type OnceRequest = z.output<z.ZodObject<typeof onceFields>>;

export const onceResponse = z.strictObject({
  ended,
  resident: kept,
  output: json.optional().meta({ description: 'The recorded result.' }),
  idempotency_key: z.string().optional().meta({ description: 'Set if no result is recorded: run the effect.' }),
  failures: z.array(json).optional().meta({
    description:
      'The recorded failures, or null where withdrawn. Raise each once per run instead of running the effect.',
  }),
});
export type OnceResponse = z.output<typeof onceResponse>;

export const handOffResponse = z.strictObject({
  ended,
  resident: kept,
  by: z.string().optional().meta({ description: 'The agent that declined. Absent if the request expired.' }),
  reason: z.string().optional(),
});
export type HandOffResponse = z.output<typeof handOffResponse>;
