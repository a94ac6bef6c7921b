// The schema of the overview: what needs attention, and how busy the fleet is.
import { z } from 'zod';
import { subscriptionState } from '../../../core/messaging/subscriptions/contract.js';
import { triggerBacklog } from '../../automation/triggers/contract.js';
import { outboxState } from '../../database/outbox/contract.js';

/** The kinds of problems that need attention. */
export const NEED_KINDS = [
  'server_away',
  'no_manager',
  'manager_late',
  'failures',
  'workflow_mismatch',
  'workflow_held',
  'version_missing',
  'release_stranded',
  'tags_missing',
  'no_agent',
  'stalled',
  'agents_unavailable',
  'hung',
  'crashing',
  'backlog_full',
  'breaker_open',
  'outage',
  'lock_wait',
  'trigger_stopped',
  'trigger_unread',
  'trigger_waiting',
  'notification_failing',
  'reply_failing',
  'no_subscriber',
  'subscription_failing',
  'server_degraded',
  'tool_errors',
  'paused',
  'limit_blocked',
  'tenant_spent',
  'approval',
  'session_action',
  'vote',
] as const;
export type NeedKind = (typeof NEED_KINDS)[number];

export const need = z.strictObject({
  kind: z.enum(NEED_KINDS).meta({
    description:
      'server_away: RabbitMQ is unreachable or is blocking publishers, or PostgreSQL is unavailable. manager_late: published tasks with an order key or a unique key wait until a manager stores them. failures: tasks that failed with the same error. workflow_mismatch: in the last day, workflows ran new steps behind finished ones, or no longer reached recorded steps. workflow_held: tasks are deferred until the code fits their history. version_missing: unfinished workflows need a version that no online agent offers. release_stranded: unfinished tasks are pinned to a release that has no agent. tags_missing: tasks require tags that no agent of their capability has. tool_errors: calls of tools that threw in the last 20 minutes. trigger_stopped: a trigger reached its hourly limit and its condition still holds. trigger_unread: no manager can read the queue of a trigger. trigger_waiting: events or messages wait for the rate limit of a trigger, a cap or a server. notification_failing: a notification rule cannot deliver. reply_failing: the reply queue of a publisher is missing or full. no_subscriber: events are waiting, and their durable subscription has no subscriber. subscription_failing: a durable subscription is retrying an event. no_agent: tasks are waiting, and no online agent offers their capability. stalled: tasks have waited for 30 s although agents have free slots. agents_unavailable: tasks have waited for a minute, and the agents that may run them are absent, draining, stalled or unhealthy. hung: attempts without a timeout have shown no progress for unusually long. crashing: a task was lost twice as the only suspect of its process, so it probably crashes its agents. backlog_full: a cap refuses new tasks. outage: tasks are retrying without using attempts, because a service is unavailable. lock_wait: a lock has had a waiter for a minute. limit_blocked: tasks are waiting at a limit that is paused or has a concurrency of 0. tenant_spent: the budget of a tenant has stopped a task in this period. server_degraded: a node, replica or Sentinel is down, or Redis is short of memory, may evict data, has lost data or is recovering.',
  }),
  title: z.string().meta({ description: 'A one-sentence summary of the problem, without a full stop.' }),
  detail: z.string().optional().meta({
    description: 'Text supplied by a program or a person, such as an error message, a pause reason or a question.',
  }),
  note: z.string().optional().meta({ description: 'Additional context, in full sentences.' }),
  since: z.string().optional(),
  last_at: z.string().optional().meta({ description: 'The time of the latest occurrence.' }),
  until: z.string().optional().meta({ description: 'When it expires.' }),
  count: z.int().meta({
    description:
      'The number of affected tasks; for a vote, the number of pending voters; for tool errors, the number of calls.',
  }),
  count_is_more: z.literal(true).optional().meta({ description: 'Set if `count` is a lower bound.' }),
  capability: z.string().optional(),
  agent: z.string().optional(),
  release: z.string().optional(),
  task: z.string().optional(),
  key: z.string().optional().meta({ description: 'The key that the handler gave the approval.' }),
  question: z.string().optional().meta({ description: 'The question of that approval.' }),
  fingerprint: z.string().optional().meta({ description: 'Selects the dead letters of these failures.' }),
  breaker: z.string().optional(),
  lock: z.string().optional(),
  limit: z.string().optional(),
  tenant: z.string().optional(),
  session: z.string().optional(),
  action: z.string().optional().meta({ description: 'The id of the action within its session.' }),
  vote: z.string().optional(),
  trigger: z.string().optional(),
  subscription: z.string().optional(),
  filter: z.record(z.string(), z.array(z.string())).optional().meta({
    description: 'The query parameters of `GET /api/v1/tasks` that list the counted tasks.',
  }),
  command: z.string().meta({ description: 'The command that fixes the problem or shows details.' }),
});
export type Need = z.infer<typeof need>;

export const capabilityState = z.strictObject({
  capability: z.string(),
  waiting: z.int().meta({ description: 'Ready tasks that no agent has claimed, and tasks behind an order key.' }),
  waiting_is_more: z.literal(true).optional().meta({ description: 'Set if `waiting` is a lower bound.' }),
  waiting_since: z.string().optional().meta({ description: 'When the oldest of the ready tasks became ready.' }),
  startable: z.int().optional().meta({
    description: 'The number of waiting and limited tasks that more agents would start. Absent if there are none.',
  }),
  limited: z.int().optional().meta({
    description:
      'The number of tasks that wait at limits or locks, which `waiting` excludes. Absent if there are none.',
  }),
  limited_is_more: z.literal(true).optional().meta({ description: 'Set if `limited` is a lower bound.' }),
  paused: z.boolean(),
  agents: z.int().meta({ description: 'The number of online agents that offer the capability.' }),
  slots: z.int().meta({ description: 'The total slots of these agents, shared with their other capabilities.' }),
  busy: z.int().meta({ description: 'The number of running tasks.' }),
  busy_with_others: z
    .int()
    .optional()
    .meta({ description: 'The slots that other work occupies. Absent if there are none.' }),
  completed: z.array(z.int()).meta({
    description: 'Tasks completed in each of the last 20 minutes, oldest first. The last minute is partial.',
  }),
  dead: z.array(z.int()).meta({ description: 'Tasks that failed permanently in each of these minutes.' }),
  last_minute: z.int().meta({ description: 'Tasks that completed in the last full minute.' }),
  typical_ms: z.int().optional().meta({
    description: 'The median duration of the attempts completed in these minutes. Absent if there were none.',
  }),
});
export type CapabilityState = z.infer<typeof capabilityState>;

export const overview = z.strictObject({
  at: z.string().meta({ description: 'When the overview was computed. An API server does so at most once a second.' }),
  total: z.int().meta({ description: 'The number of items that need attention, including unlisted ones.' }),
  needs: z.array(need).meta({ description: 'Sorted by urgency, then by size.' }),
  more: z
    .partialRecord(z.enum(NEED_KINDS), z.int())
    .meta({ description: 'The number of unlisted items by kind. At most 20 of each kind are listed.' }),
  agents: z.strictObject({ online: z.int(), draining: z.int() }),
  slots: z.strictObject({ total: z.int(), busy: z.int() }).meta({ description: 'The slots of online agents.' }),
  versions: z
    .array(z.strictObject({ version: z.string(), processes: z.int(), names: z.array(z.string()) }))
    .optional()
    .meta({ description: 'The running processes by their version of Muster, with up to 20 names for each.' }),
  finished_last_minute: z.int().optional().meta({
    description: 'Tasks completed in the last full minute. Absent if no task ended in it.',
  }),
  counts_are_approximate: z.literal(true).optional().meta({
    description: 'Set if the counts of waiting tasks may be wrong, because no manager has indexed them yet.',
  }),
  capabilities: z.array(capabilityState).meta({
    description: 'Up to 200 capabilities with activity or a problem. Those with a problem come first, then by name.',
  }),
  idle: z.array(z.string()).meta({ description: 'Up to 200 other capabilities that agents offer.' }),
  subscriptions: z
    .array(subscriptionState)
    .optional()
    .meta({ description: 'Up to 200 durable subscriptions. Absent if there are none.' }),
  triggers: z
    .array(triggerBacklog)
    .optional()
    .meta({ description: 'The triggers whose queues have a backlog or a problem. Absent if there are none.' }),
  outbox: outboxState.optional().meta({ description: 'Up to 15 s old. Absent without MUSTER_OUTBOX_URL.' }),
});
export type Overview = z.infer<typeof overview>;
