// Response schemas of the operations that show tasks and runs in the CLI, the HTTP API and the dashboard.
import { z } from 'zod';
import { name, runId, taskId } from '../../../base/names.js';
import { gives } from '../../../base/validation/named-schemas.js';
import { lastLogLines } from '../../../core/data/output/logs/contract.js';
import { cost } from '../../../core/policies/costs/contract.js';
import { givenApproval } from '../../../core/tasks/approvals/contract.js';
import { pastAttempt, run, TASK_REASONS, task, taskPath, taskState } from '../../../core/tasks/contract.js';
import { fixedOutcome } from '../../../core/tasks/views/fixed-outcome.js';

export const shownTask = gives(
  'ShownTask',
  task.extend({
    attempts: z.array(pastAttempt).meta({
      description: 'The last 20 failed or lost attempts, oldest first. Retained after the task completes.',
    }),
    cost: cost.optional().meta({ description: 'The usage that the task itself reported, in all its attempts.' }),
    fixed_outcome: fixedOutcome.optional().meta({
      description: 'For a blocked task: how it will end, without running, once its dependencies have let it pass.',
    }),
    approved_by_rules: z.array(givenApproval).optional().meta({
      description: 'The approvals granted automatically by an autonomy rule, and their outcomes.',
    }),
  }),
);
export type ShownTask = z.infer<typeof shownTask>;

/**
 * blocked: waiting for other tasks, an approval or its start time.
 * retried: earlier attempts and the delays between them.
 * suspended: the handler is waiting. Before the latest attempt, this includes all earlier runs of the handler.
 * waiting: ready, with its message in a queue.
 * running: an agent is running the task.
 */
const segment = z.strictObject({
  kind: z.enum(['blocked', 'retried', 'suspended', 'waiting', 'running']),
  fromMs: z.number(),
  toMs: z.number(),
});
export type Segment = z.infer<typeof segment>;
export type SegmentKind = Segment['kind'];

const waterfallRow = z.strictObject({
  id: taskId,
  label: z.string(),
  capability: z.string(),
  status: taskState,
  reason: z.string().optional().meta({ description: 'Why the task is dead or cancelled.' }),
  attempt: z.int(),
  resumptions: z
    .int()
    .optional()
    .meta({ description: 'The number of attempts that only resumed a suspended handler.' }),
  agent: z.string().optional(),
  after: z.array(z.string()).meta({ description: 'The keys of up to 100 dependencies.' }),
  waiting_for: z.array(z.string()).meta({
    description: 'The `waiting_for` of the task, excluding tasks that this response shows as finished.',
  }),
  progress: z.strictObject({ fraction: z.number(), note: z.string().optional() }).optional(),
  segments: z.array(segment).meta({
    description: 'In order, without gaps or empty segments. In ms since the run was submitted.',
  }),
});
export type WaterfallRow = z.infer<typeof waterfallRow>;

export const waterfall = gives(
  'Waterfall',
  z.strictObject({
    run: z.string(),
    traceId: z.string().optional(),
    totalMs: z.number(),
    finished: z.boolean().meta({ description: 'Whether all tasks in this response have finished.' }),
    rows: z.array(waterfallRow),
    next: z.string().optional().meta({
      description:
        'Set if there are more tasks; pass it as `cursor`. Such a page may still have fewer rows than `limit`.',
    }),
  }),
);
export type Waterfall = z.infer<typeof waterfall>;

export const waitingApproval = gives(
  'WaitingApproval',
  z.strictObject({
    /** The task that waits. */
    task: taskId,
    /** The id of its run. */
    run: runId,
    key: z.string().meta({ description: 'The key of the task within its run.' }),
    path: taskPath,
    /** Its capability. */
    capability: z.string(),
    /** Its tenant. */
    tenant: z.string().optional(),
    labels: z.record(z.string(), z.string()).meta({ description: 'The labels of the task and of its run.' }),
    /** When it began to wait. */
    since: z.string(),
    approvals: z.array(z.string()).meta({
      description: 'Keys of the approvals that the handler is waiting for. Empty if the task needs approval to start.',
    }),
    risks: z.record(z.string(), z.number()).optional().meta({
      description:
        "The risk of each approval from 0 to 1, if known. The key '' denotes the approval required to start.",
    }),
    questions: z.record(z.string(), z.string()).optional().meta({
      description: 'The questions for the approver, by approval key.',
    }),
    rejected: z.record(z.string(), z.string()).optional().meta({
      description: 'By approval key: why the `data` of the last approval was rejected.',
    }),
  }),
);
export type WaitingApproval = z.infer<typeof waitingApproval>;

export const listedRun = gives(
  'ListedRun',
  run.extend({
    duration_ms: z.int().meta({ description: 'The time from submission to finish, or until now.' }),
    capability: z.string().optional().meta({ description: 'Set only for a standalone task.' }),
    tenant: z.string().optional().meta({ description: 'Set if all its tasks have this tenant.' }),
  }),
);
export type ListedRun = z.infer<typeof listedRun>;

const counts = z.partialRecord(taskState, z.int());

export const runSummary = gives(
  'RunSummary',
  z.strictObject({
    run,
    states: counts.meta({ description: 'The number of tasks in each state.' }),
    capabilities: z.array(z.strictObject({ capability: name, tasks: z.int(), states: counts })).meta({
      description:
        'The counts for up to 500 capabilities: first those with dead or cancelled tasks, then those with unfinished tasks.',
    }),
    other_capabilities: z.int().meta({ description: 'The number of capabilities not listed.' }),
  }),
);
export type RunSummary = z.infer<typeof runSummary>;

/** All possible reasons. Finished tasks have the reason with which they ended. */
export const WHY_REASONS = [
  'unknown_id',
  'submission_unfinished',
  'blocked_on_dependencies',
  'blocked_on_approval',
  'blocked_on_order',
  'blocked_on_replaced',
  'suspended',
  'scheduled',
  'limited',
  'retrying',
  'rate_limited',
  'no_agent_offers',
  'agents_full',
  'agents_draining',
  'agents_unhealthy',
  'agents_offline',
  'agents_unavailable',
  'assigned_agent_unknown',
  'assigned_agent_away',
  'assigned_agent_draining',
  'assigned_agent_busy',
  'assigned_agent_next',
  'capability_paused',
  'breaker_open',
  'queued',
  'rescued',
  'dispatch_pending',
  'broker_unreachable',
  'no_manager',
  'running',
  'running_silent',
  'running_alone',
  'cancelling',
  'completed',
  'dead',
  'cancelled',
  ...TASK_REASONS,
] as const;
export type WhyReason = (typeof WHY_REASONS)[number];

const whyAction = z.discriminatedUnion('do', [
  z.strictObject({
    do: z.literal('approve'),
    task: taskId,
    key: z.string().optional(),
    question: z.string().optional().meta({ description: 'The question for the approver.' }),
  }),
  z.strictObject({ do: z.literal('answer_handoff'), handoff: z.string() }),
  z.strictObject({ do: z.literal('resume'), capability: z.string() }),
  z.strictObject({ do: z.literal('close_breaker'), breaker: z.string() }),
  z.strictObject({ do: z.literal('undrain'), agent: z.string() }),
  z.strictObject({ do: z.literal('replay'), letter: z.string() }),
  z.strictObject({ do: z.literal('start_manager') }),
]);
export type WhyAction = z.infer<typeof whyAction>;

const queuePosition = z.strictObject({
  position: z.int().meta({
    description: 'Approximately when its turn comes, among all tasks of the agents that can run it. 1 is next.',
  }),
  position_is_lower_bound: z.boolean(),
  expected_wait_ms: z.int().nullable().meta({
    description: 'Assumes that no agent joins or leaves, and that no more urgent task arrives. null if unknown.',
  }),
  unknown_because: z.string().optional(),
});
export type QueuePosition = z.infer<typeof queuePosition>;

export const why = gives(
  'Why',
  z.strictObject({
    id: z.string().meta({ description: 'The task that was explained. For a run: the task that is delaying it.' }),
    path: taskPath,
    reason: z.enum(WHY_REASONS),
    sentence: z.string(),
    plain: z.string().meta({ description: 'The sentence without commands, for interfaces that show buttons instead.' }),
    hint: z.string().optional().meta({ description: 'The suggested command. Upper-case words are placeholders.' }),
    action: whyAction.optional().meta({ description: 'The suggested action and its arguments.' }),
    facts: z.record(z.string(), z.unknown()).meta({ description: 'The numbers and names in the sentence, as data.' }),
    queue: queuePosition.optional().meta({ description: 'Set for a task that waits in a queue.' }),
    logs: lastLogLines,
  }),
);
