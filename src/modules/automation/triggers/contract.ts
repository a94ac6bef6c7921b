// Schemas of triggers: work that starts when something fails, a webhook or message arrives, or an event is published.
import { z } from 'zod';
import { json } from '../../../base/json/value.js';
import {
  foreignQueueName,
  identity,
  isTopicPattern,
  limitKey,
  name,
  shortString,
  taskId,
} from '../../../base/names.js';
import { priorityInput } from '../../../base/priority.js';
import { secretName } from '../../../base/process/secrets.js';
import { scheduledTask } from '../../../core/schedules/contract.js';
import type { SubmitOptions } from '../../../core/tasks/client.js';
import { taskLabels, uniqueness } from '../../../core/tasks/contract.js';
import { stepName } from '../../../core/workflows/histories/contract.js';
import { type Pattern, pattern } from '../patterns/contract.js';

export const triggerName = name.meta({ description: 'The name of the trigger.' });

/** A health check. */
const whenUrl = z.strictObject({
  url: z.string().min(1).max(2000).meta({
    description:
      'The URL that managers check with GET. A status from 200 to 299 is healthy. Redirects are not followed.',
  }),
  fails: z.int().min(1).max(100).default(3).meta({ description: 'Fires after this many consecutive failures.' }),
  every_ms: z.int().min(1000).max(3_600_000).default(10_000).meta({ description: 'The interval between checks.' }),
});

/** The failure rate of a capability. */
const whenFailing = z.strictObject({
  capability: name.meta({ description: 'The capability whose attempts are counted.' }),
  failed_percent: z
    .number()
    .min(0)
    .lt(100)
    .default(20)
    .meta({ description: 'Fires when more than this percentage of attempts failed.' }),
  within_ms: z.int().min(60_000).max(3_600_000).default(300_000).meta({
    description: 'The length of the window in ms. Attempts up to a minute older may count too.',
  }),
  at_least: z
    .int()
    .min(1)
    .max(1_000_000)
    .default(10)
    .meta({ description: 'The minimum number of attempts in the window.' }),
});

const scalar = z.union([z.string().max(1000), z.number(), z.boolean(), z.null()]);
const match = z
  .union(
    [
      z.string().trim().min(1).max(1000),
      z.record(z.string().min(1).max(200), z.union([scalar, z.array(scalar).min(1).max(100)])),
    ],
    {
      error: 'give a condition, or paths with their values, such as {"action":"opened"}',
    },
  )
  .optional()
  .meta({
    description:
      "Paths in the event, each with the value that it must have or a list of such values; '*' stands for any text. Or a condition, such as ${event.action == 'opened' && !event.draft}.",
  });

export const WEBHOOK_FORMATS = ['github', 'standard', 'gitlab', 'stripe', 'slack'] as const;

const whenWebhook = z.strictObject({
  webhook: z
    .enum(WEBHOOK_FORMATS)
    .meta({ description: 'How deliveries are signed. standard: Standard Webhooks, or Svix.' }),
  secret_env: z
    .union([secretName, z.array(secretName).min(1).max(4)], {
      error: 'give the name of an environment variable, such as MUSTER_SECRET_GITHUB, or a list of up to 4',
    })
    .meta({ description: 'The environment variable of the API that holds the secret. Several during a rotation.' }),
  types: z
    .array(z.string().min(1).max(200))
    .min(1)
    .max(100)
    .optional()
    .meta({ description: "The event types to accept, such as 'pull_request' or 'invoice.*'. Default: all." }),
  match,
  same_body: z.enum(['start', 'duplicate']).optional().meta({
    description:
      'For GitHub, which does not sign the id: what a known body with a new delivery id does. Default: duplicate, so that a captured delivery starts nothing.',
  }),
});
export type WebhookCondition = z.output<typeof whenWebhook>;

const whenTopic = z.strictObject({
  topic: z
    .string()
    .refine(isTopicPattern, "use lower-case words joined by dots, '*' for one word, '#' for any number")
    .meta({ description: "A topic, in which '*' stands for one word and '#' for any number." }),
  match,
});

const template = z.string().min(1).max(1000);

const whenQueue = z.strictObject({
  queue: foreignQueueName.meta({
    description: "An existing queue of another application, in Muster's virtual host. The trigger consumes it.",
  }),
  id: template.optional().meta({
    description:
      "A template that yields the id by which duplicates are recognized. Default: the message's `message_id`.",
  }),
  match,
  unmatched: z.enum(['dead_letter', 'drop']).optional().meta({
    description: 'What happens to a message that does not pass `match`. Default: it becomes a dead letter.',
  }),
});

/** What templates and filters see of a message in a queue, besides its body. */
export const queueMessage = z.strictObject({
  exchange: z.string(),
  routing_key: z.string(),
  headers: z.record(z.string(), json),
  properties: z.record(z.string(), json).meta({ description: 'By their names in AMQP, such as `message_id`.' }),
});
export type QueueMessage = z.output<typeof queueMessage>;

/** The task of a trigger after its templates are evaluated. */
export const plannedTask = scheduledTask.extend({ unique: uniqueness.optional() });

/** The message of a Celery task may add its times. */
export const timedTask = plannedTask.extend({ not_before: z.string().optional(), deadline_at: z.string().optional() });

const templated = template.regex(/\$\{/) as z.ZodType<`${string}\${${string}`, `${string}\${${string}`>;
const priorityProblem = ({ input }: UnionIssue) => priorityInput.safeParse(input).error?.issues[0]?.message;

/** check.ts validates the strings that may hold templates. */
const triggerTask = plannedTask.extend({
  priority: z.union([priorityInput, templated], { error: priorityProblem }).optional().meta({
    description: "A priority, or a template that yields one. Default: the AMQP priority of a queue's message, or P2.",
  }),
  tenant: z.string().optional().meta({ description: 'The tenant of the work, and of a stored delivery.' }),
  locks: z.array(z.string()).max(100).optional(),
  limits: z
    .array(z.union([z.string(), z.strictObject({ key: z.string(), weight: z.int().optional() })]))
    .max(8)
    .optional(),
});

const someLabels = taskLabels.refine((given) => Object.keys(given).length > 0, { error: 'give at least one label' });
const send = z.strictObject({
  workflow: template.optional().meta({ description: 'The id of the recipient.' }),
  labels: someLabels
    .optional()
    .meta({ description: 'Instead of an id: the newest unfinished workflow with these labels.' }),
  event: template.optional().meta({ description: 'The event to send. A workflow receives each name once.' }),
  inbox: template.optional().meta({ description: 'Instead of an event: the inbox to post to.' }),
  data: json.optional().meta({ description: 'What the workflow receives. Default: the whole event.' }),
});

/** `send` after its templates are evaluated. */
const topicOfWorkflow = stepName.refine((text) => !text.startsWith('#'), "it begins with '#'").optional();
export const recipient = send.extend({
  workflow: taskId.optional(),
  event: topicOfWorkflow,
  inbox: topicOfWorkflow,
  tenant: limitKey.optional(),
});
export type Recipient = z.output<typeof recipient>;

const reply = z.strictObject({
  to: template.optional().meta({
    description: "A granted queue, or 'exchange:NAME/KEY'. May hold templates. Default: the message's `reply_to`.",
  }),
  correlation_id: template.optional().meta({
    description: "A template. Default: the message's `correlation_id`, or else the id of the delivery or the task.",
  }),
  body: json.optional().meta({ description: 'A template that also reads `outcome`. Default: the outcome.' }),
  content_type: shortString.optional().meta({
    description: 'With `body`. Default: application/json. With any other type, the body is sent as text.',
  }),
});

interface UnionIssue {
  readonly input?: unknown;
  readonly errors?: readonly (readonly { readonly path: readonly PropertyKey[]; readonly message: string }[])[];
}

/** Reports the error in the kind of condition that the user intended. Zod reports only that no kind matches. */
function problemOf({ input, errors = [] }: UnionIssue): string {
  const kind = ['url', 'capability', 'webhook', 'topic', 'queue'].findIndex((field) => field in Object(input));
  const [first] = errors[kind] ?? [];
  const where = first?.path.map(String).join('.') ?? '';
  return `give the url of a health check, a capability, a webhook, a topic or a queue${first === undefined ? '' : ` (${where === '' ? '' : `${where}: `}${first.message})`}`;
}

export const triggerSpec = z.strictObject({
  name: triggerName,
  /** What fires it: a failing URL or capability, a webhook, a topic or a queue. See docs/guides/webhooks.md. */
  when: z.union([whenUrl, whenFailing, whenWebhook, whenTopic, whenQueue], { error: problemOf }),
  task: triggerTask.partial({ capability: true }).meta({
    description:
      'The task or workflow to submit. For a webhook, topic or queue, `parameters`, `priority`, `labels`, `order_key`, `tenant`, `locks`, `limits` and `unique.key` may hold templates, and `parameters` defaults to the whole event.',
  }),
  pattern: z
    .union([name, pattern])
    .optional()
    .meta({ description: 'Instead of `task.capability`: a pattern, or the name of a built-in one, to run.' }),
  send: send.optional().meta({
    description: 'Sends to a running workflow of `task.capability` instead of starting one. May hold templates.',
  }),
  reply: reply.optional().meta({
    description: "Sends the outcome of the work over AMQP. `{}` answers the `reply_to` of a queue's message.",
  }),
  trusted: z
    .boolean()
    .optional()
    .meta({ description: 'If true, the work of a webhook or queue is not marked as untrusted.' }),
  most_per_hour: z.int().min(1).max(60).optional().meta({
    default: 3,
    description:
      'For triggers on failures: the maximum number of tasks per hour. A trigger that would exceed it stops until an operator resumes it.',
  }),
  most_per_minute: z.int().min(1).max(1_000_000).optional().meta({
    description: 'For webhooks, topics and queues: the rate limit, by default 600. Further deliveries wait.',
  }),
});
export type TriggerSpec = z.input<typeof triggerSpec> & {
  /** Its `capability` and `parameters`, and the options of submit(). */
  readonly task: Pick<
    SubmitOptions,
    'timeoutMs' | 'expirationMs' | 'requiresApproval' | 'risk' | 'assignedTo' | 'orderKey' | 'onBudgetSpent'
  >;
};

export interface FailureTrigger {
  readonly name: string;
  readonly when: z.output<typeof whenUrl | typeof whenFailing>;
  readonly task: z.output<typeof triggerTask> & Pick<z.output<typeof plannedTask>, 'priority'>;
  readonly most_per_hour: number;
}

export interface EventTrigger {
  readonly name: string;
  readonly when: z.output<typeof whenWebhook | typeof whenTopic | typeof whenQueue>;
  readonly task: z.output<typeof triggerTask>;
  readonly pattern?: Pattern;
  readonly send?: z.output<typeof send>;
  readonly reply?: z.output<typeof reply>;
  readonly trusted?: boolean;
  readonly most_per_minute: number;
}

export type CheckedTrigger = FailureTrigger | EventTrigger;

export const triggerDelivery = z.strictObject({
  at: z.string(),
  id: z.string().optional().meta({ description: 'The id of the delivery.' }),
  type: z.string().optional().meta({ description: 'The event type, the topic, or the routing key.' }),
  outcome: z.enum(['started', 'sent', 'duplicate', 'ignored', 'limited', 'waiting', 'failed', 'refused']).meta({
    description:
      'ignored: it does not match. limited: it waits for the rate limit. waiting: for its recipient, or a server. failed: it becomes a dead letter. refused: it could not be verified or read.',
  }),
  tenant: z.string().optional().meta({ description: 'The tenant of the event, or of the work that it asks for.' }),
  reason: z.string().optional(),
  task: taskId.optional().meta({
    description: 'The task that it started, the workflow that received it, or the task as which it is stored.',
  }),
});
export type TriggerDelivery = z.infer<typeof triggerDelivery>;

/** The input of a task of DELIVERY_CAPABILITY. */
export const storedDelivery = z.object({
  trigger: triggerName,
  id: z.string().optional(),
  type: z.string().optional(),
  /** The tenant of the event. */
  tenant: limitKey.optional(),
  /** As logged when it arrived. */
  outcome: z.string(),
  event: z.unknown().optional(),
  /** Instead of `event`: a body that a task's input cannot hold as JSON. */
  text: z.string().optional(),
  /** Instead of `text`: a message's body that is compressed or is not UTF-8, in base64. */
  bytes: z.base64().optional(),
  /** The compression of `bytes`. */
  encoding: z.string().optional(),
  /** Set if it came from another application's queue. */
  message: queueMessage.optional(),
  /** See release-0.7/trimmed.ts. */
  partial: z.array(z.array(z.string())).optional(),
  receipts: z.object({
    keys: z.tuple([z.string()], z.string()),
    keepMs: z.int().min(1),
    content: z.string().optional(),
  }),
  /** Set by an operator: it starts work of its own, although another delivery has its id. */
  distinct: z.boolean().optional(),
  /** It waited in a queue that its trigger no longer reads, so only a replay may start its work. */
  retired: z.boolean().optional(),
  cause: z.object({ root: z.string(), triggers: z.array(z.string()) }).optional(),
});
export type StoredDelivery = z.output<typeof storedDelivery>;

export const sampleEvent = z.strictObject({
  event: json.meta({ description: 'The body of a webhook or message, or the data of an event on a topic.' }),
  type: z.string().min(1).max(200).optional().meta({
    description:
      "GitHub's event type, or the topic. Default: the trigger's first. Other senders put the type into the body.",
  }),
  delivery: queueMessage
    .partial()
    .optional()
    .meta({ description: 'For a trigger on a queue: the rest of the message.' }),
});
export type SampleEvent = z.input<typeof sampleEvent>;

/** What a trigger does with an event. */
export const plan = z.discriminatedUnion('action', [
  z.strictObject({ action: z.literal('ignore'), reason: z.string() }),
  z.strictObject({ action: z.literal('start'), task: timedTask }),
  z.strictObject({ action: z.literal('send'), send: recipient }),
]);
export type Plan = z.output<typeof plan>;

/** What waits in the queue of a trigger. */
export const triggerBacklog = z.strictObject({
  name: triggerName,
  backlog: z.int().optional().meta({
    description:
      "The events or messages that wait in its queue, if RabbitMQ shows them. In a trigger's own views, also up to 1,000 stored deliveries that wait.",
  }),
  waiting_for: z.string().optional().meta({ description: 'Why they wait, such as its rate limit or a cap.' }),
  problem: z.string().optional().meta({ description: 'Why its queue is not read.' }),
});
export type TriggerBacklog = z.infer<typeof triggerBacklog>;

export const TRIGGER_STATES = ['watching', 'working', 'stopped'] as const;

/**
 * The condition of a stored trigger. Released programs take every condition that is none of the others for a topic. So
 * that they still compile, the type of a queue's condition has `topic` too, which is never set.
 */
export type ShownCondition =
  | z.output<typeof whenUrl | typeof whenFailing | typeof whenWebhook | typeof whenTopic>
  | (z.output<typeof whenQueue> & {
      /** Never set. Check for `queue` first. */
      topic: string;
    });

export const trigger = z.strictObject({
  ...triggerSpec.shape,
  /** What fires it: a failing URL or capability, a webhook, a topic or a queue. */
  when: triggerSpec.shape.when as unknown as z.ZodType<ShownCondition>,
  task: triggerTask.extend({ limits: z.array(z.string()).optional() }).meta({ description: 'The task to submit.' }),
  most_per_hour: z.int().meta({ description: 'The maximum number of tasks per hour.' }),
  path: z.string().optional().meta({ description: 'The path of the API that receives its webhooks.' }),
  deliveries: z.array(triggerDelivery).optional().meta({
    description: 'The latest webhooks or events, newest first. Not included in lists.',
  }),
  status: z.enum(TRIGGER_STATES).meta({
    description: 'working: its last task has not ended, so it submits no other. stopped: an operator must resume it.',
  }),
  failures: z.int().meta({ description: 'The number of consecutive failed health checks.' }),
  fired: z.int().meta({ description: 'The number of tasks submitted.' }),
  /** When it last fired. */
  last_at: z.string().optional(),
  /** The task that it submitted last. */
  last_task: taskId.optional(),
  last_reason: z.string().optional().meta({ description: 'Why it submitted that task.' }),
  problem: z.string().optional().meta({ description: 'Why the health check cannot run, or no events arrive.' }),
  /** The events, messages and stored deliveries that wait. */
  backlog: triggerBacklog.shape.backlog,
  /** Why they wait, such as its rate limit or a cap. */
  waiting_for: triggerBacklog.shape.waiting_for,
  /** When it stopped itself. */
  stopped_at: z.string().optional(),
  /** Who set it. */
  set_by: identity,
  /** When it was set. */
  set_at: z.string(),
});
export type Trigger = z.infer<typeof trigger>;
