// Schemas of notification rules, and of the notifications that they send.
import { z } from 'zod';
import { identity, name, taskId } from '../../../base/names.js';
import { secretName } from '../../../base/process/secrets.js';

export const NOTIFIED_EVENTS = [
  'approval.requested',
  'task.dead',
  'breaker.opened',
  'budget.spent',
  'run.finished',
] as const;
export type NotifiedEvent = (typeof NOTIFIED_EVENTS)[number];

export const ruleName = name.meta({ description: 'The name of the notification rule.' });

const capabilities = z.array(name).min(1).max(100);

export const notificationRuleSpec = z.strictObject({
  name: ruleName,
  on: z.array(z.enum(NOTIFIED_EVENTS)).min(1).max(NOTIFIED_EVENTS.length).meta({ description: 'What to report.' }),
  url_env: secretName.meta({ description: "The managers' environment variable that holds the receiver's URL." }),
  format: z.enum(['slack', 'webhook', 'linear']).default('webhook').meta({
    description:
      'slack: a message for an incoming webhook of Slack. webhook: JSON, per Standard Webhooks. linear: an issue in Linear.',
  }),
  secret_env: secretName
    .optional()
    .meta({ description: 'The environment variable that holds the signing secret, or the API key of Linear.' }),
  team: z.guid().optional().meta({ description: 'For Linear: the UUID of the team that gets the issues.' }),
  /** Restricts the rule to `capabilities`, or excludes `except_capabilities`. */
  filters: z
    .strictObject({
      capabilities: capabilities.optional().meta({ description: 'Report only what concerns these capabilities.' }),
      except_capabilities: capabilities.optional().meta({ description: 'Report nothing about these capabilities.' }),
    })
    .default({}),
  group_ms: z.int().min(0).max(3_600_000).default(30_000).meta({
    description: 'The minimum interval between two notifications of one event. What happens in between is grouped.',
  }),
});
export type NotificationRuleSpec = z.input<typeof notificationRuleSpec>;
export type CheckedRule = z.output<typeof notificationRuleSpec>;

export const notificationRule = z.strictObject({
  ...notificationRuleSpec.shape,
  problem: z.string().optional().meta({ description: 'Why the rule cannot deliver, or why its last attempt failed.' }),
  /** When a notification was last delivered. */
  last_delivered_at: z.string().optional(),
  /** Who set the rule. */
  set_by: identity,
  /** When it was set. */
  set_at: z.string(),
});
export type NotificationRule = z.infer<typeof notificationRule>;

export const notificationTest = z.strictObject({
  /** Whether the receiver accepted the test notification. */
  delivered: z.boolean(),
  problem: z.string().optional().meta({ description: 'Why the test notification was not delivered.' }),
  task: taskId.meta({ description: 'The task that sent it.' }),
});
export type NotificationTest = z.infer<typeof notificationTest>;

/** One approval, dead task, breaker, budget or run, or a group of dead tasks with the same capability and error. */
const item = z.object({
  title: z.string(),
  detail: z.string().optional(),
  count: z.int(),
  at: z.string(),
  /** The dashboard's page, below /ui. */
  page: z.string(),
  command: z.string(),
  capability: z.string().optional(),
  task: z.string().optional(),
  kind: z.string().optional(),
  key: z.string().optional(),
  session: z.string().optional(),
  code: z.string().optional(),
  breaker: z.string().optional(),
  root: z.string().optional(),
  run: z.string().optional(),
  status: z.string().optional(),
});
export type NotifiedItem = z.infer<typeof item>;

export const notification = z.object({
  id: z.string(),
  rule: ruleName,
  event: z.enum([...NOTIFIED_EVENTS, 'notification.test']),
  at: z.string(),
  /** Includes what `items` omits. */
  count: z.int(),
  items: z.array(item),
});
export type Notification = z.infer<typeof notification>;

/** The input of a task of NOTIFY_CAPABILITY. */
export const sealedNotification = z.object({ notification, seal: z.string() });

/** Times are ms since 1970, by the clock of the store. */
export interface StoredRule {
  readonly spec: CheckedRule;
  readonly setBy: string;
  readonly setAt: number;
  /** Whether deliveries may reach loopback and private addresses, because the rule's creator could reach them anyway. */
  readonly isLocal: boolean;
  /** Random, and never shown. It seals the rule's notifications, so that other submitters cannot forge one. */
  readonly sealKey: string;
  /** Incremented whenever the rule's marks change. */
  readonly revision: number;
  /** Only approvals are reported from before this time. */
  readonly since: number;
  /** Dead letters from before this time have been dealt with, and need no marks. */
  readonly floor: number;
  readonly lastAt: Readonly<Partial<Record<NotifiedEvent, number>>>;
  /** Notifications whose tasks may not be stored yet. */
  readonly outbox: readonly Notification[];
  /** What is wrong with the variables that the rule names. */
  readonly unusable?: string | undefined;
  /** Why the last attempt failed. */
  readonly failure?: string | undefined;
  readonly deliveredAt?: number | undefined;
}

export const problemOf = ({ unusable, failure }: StoredRule): string | undefined => unusable ?? failure;
