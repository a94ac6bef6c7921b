// Schemas of dead letters, their edits and export lines. The body of a dead letter is stored in RabbitMQ.
import { z } from 'zod';
import { errorRecord } from '../../../base/errors/schema.js';
import { runId, taskId } from '../../../base/names.js';
import { gives } from '../../../base/validation/named-schemas.js';
import { labels, pastAttempt, TASK_REASONS } from '../../tasks/contract.js';

/** Why the task died or the message was dead-lettered. A closed set, because it is a metric label. */
export const LETTER_REASONS = [
  ...TASK_REASONS,
  'malformed',
  'rejected',
  'expired',
  'maxlen',
  'unknown',
] as const satisfies readonly string[];
export type LetterReason = (typeof LETTER_REASONS)[number];

/** One edit of a dead letter's body. Digests are the first 16 hex digits of SHA-256. */
export const letterEdit = z.strictObject({
  by: z.string(),
  at: z.string(),
  before: z.string().meta({ description: 'Digest of the body before the edit.' }),
  after: z.string().meta({ description: 'Digest of the body after the edit.' }),
  forced: z
    .string()
    .optional()
    .meta({ description: 'The reason given for forcing a body that does not match the capability schema.' }),
});
export type LetterEdit = z.infer<typeof letterEdit>;

const treePosition = z.strictObject({
  ancestors: z.array(taskId).meta({ description: 'From the top of the tree down to the parent.' }),
  step: z.string().optional(),
  detached_at: taskId.optional().meta({ description: 'The nearest detached task: this one, or an ancestor.' }),
  conversation: z.string().optional().meta({ description: 'The conversation of which the tree is a turn.' }),
});
export type TreePosition = z.infer<typeof treePosition>;

export const superseded = z
  .strictObject({
    by: taskId.meta({
      description:
        'The task that no longer needs this work, the task or run that has replaced it, or the turn of the conversation.',
    }),
    cause: z.enum(['continued', 'failed', 'resubmits', 'cancelled', 'deleted', 'conversation', 'replaced']),
    why: z.string(),
  })
  .meta({ description: 'Set if the work is no longer wanted. A replay must then name the task, and needs `force`.' });
export type Superseded = z.infer<typeof superseded>;

export const deadLetter = z.strictObject({
  id: z.string().meta({ description: "'<task>:<death>', or another unique name if no task is known." }),
  task: taskId
    .optional()
    .meta({ description: 'Absent if the message could not be read, or belongs to no known task.' }),
  /** The run of its task. */
  run: runId.optional(),
  root: runId.optional().meta({ description: 'The root of its tree, if a handler submitted the task.' }),
  position: treePosition.optional().meta({ description: 'Set if the task has a parent or a conversation.' }),
  tenant: z.string().optional().meta({ description: 'The tenant of its task.' }),
  labels: labels.optional().meta({ description: 'The labels of its task, or of the refused task or run.' }),
  capability: z.string().meta({ description: "'unknown' if the message names none." }),
  /** The priority of its task. */
  priority: z.enum(['P0', 'P1', 'P2', 'P3']).optional(),
  /** Why the task or message failed. */
  reason: z.enum(LETTER_REASONS),
  /** The last error. */
  error: errorRecord,
  fingerprint: z.string().meta({ description: 'Identical for failures that differ only in ids, amounts and paths.' }),
  attempts: z.int().meta({ description: 'Number of attempts made.' }),
  /** The failed attempts. */
  history: z.array(pastAttempt),
  death: z
    .int()
    .meta({ description: '1 the first time the task died, 2 the second time, and so on; 0 without a task.' }),
  redriven_before: z.int().meta({ description: 'Number of times the task was replayed before.' }),
  agent: z
    .string()
    .optional()
    .meta({ description: 'The instance that last ran the task, or that could not read the message.' }),
  /** The version of the agent that last ran the task. */
  agent_version: z.string().optional(),
  queue: z.string().meta({ description: 'The dead-letter queue that holds the message.' }),
  /** When it became a dead letter. */
  died_at: z.iso.datetime(),
  /** When its task was submitted. */
  submitted_at: z.string().optional(),
  /** The W3C trace context of its task. */
  traceparent: z.string().optional(),
  exchange: z.string().optional().meta({ description: 'The exchange to which the message was originally published.' }),
  /** The routing key of the original message. */
  routing_key: z.string().optional(),
  source: z
    .string()
    .optional()
    .meta({ description: "Without a task: the kind of queue the message came from, such as 'submit'." }),
  subscription: z
    .string()
    .optional()
    .meta({ description: 'For an event: the durable subscription that failed on it.' }),
  /** The AMQP id of the original message. */
  message_id: z.string().optional(),
  published_as: z
    .strictObject({ id: taskId, tenant: z.string().optional() })
    .optional()
    .meta({ description: 'For a published message that was not stored: the id and tenant of its task or run.' }),
  /** The content type of the original message. */
  content_type: z.string().optional(),
  bytes: z.int().meta({ description: 'Size of the body in bytes.' }),
  excerpt: z.string().meta({ description: 'The beginning of the body, as text.' }),
});
export type DeadLetter = z.infer<typeof deadLetter>;

/** Ids of dead letters that do not come from a task's death. */
export const LETTER_NAME_PATTERN = /^[A-Za-z0-9][A-Za-z0-9_-]{0,63}$/;

/** One line of an export: the dead letter and its latest body. */
export const exportedLetter = z
  .strictObject({
    letter: deadLetter,
    encoding: z.enum(['utf8', 'base64']),
    body: z.string(),
    edits: z.array(letterEdit).optional(),
    message: z
      .strictObject({
        type: z.string().optional(),
        content_encoding: z.string().optional().meta({ description: 'Set if the body could not be decompressed.' }),
        headers: z.record(z.string(), z.union([z.string(), z.number(), z.boolean()])).optional(),
      })
      .optional()
      .meta({ description: 'What a replay needs of the original message besides its body, if anything.' }),
  })
  // If the ids in the index and in the message differed, every queue scan would index the message as a new dead letter.
  .refine(
    ({ letter: { id, task, death } }) => (death === 0 ? LETTER_NAME_PATTERN.test(id) : id === `${task}:${death}`),
    {
      path: ['letter', 'id'],
      error: "must be '<task>:<death>' or, if death is 0, a name of letters, digits, '-' and '_'",
    },
  );
export type ExportedLetter = z.infer<typeof exportedLetter>;

const capability = z.string();
/** A change between a capability's last success and its dead letters. */
export const letterChange = z.discriminatedUnion('what', [
  z.strictObject({ what: z.literal('never_completed'), capability }),
  z.strictObject({
    what: z.literal('version'),
    capability,
    version: z.string().optional().meta({ description: 'The agent version of the last success.' }),
    versions: z.array(z.string()).meta({ description: 'The agent versions on which these tasks died.' }),
  }),
  z.strictObject({ what: z.literal('schema'), capability }),
  z.strictObject({ what: z.literal('completed_since'), capability, at: z.string(), version: z.string().optional() }),
  z.strictObject({ what: z.literal('not_completed_since'), capability, at: z.string() }),
  z.strictObject({ what: z.literal('breaker'), capability, state: z.string() }),
]);
export type LetterChange = z.infer<typeof letterChange>;

export const letterGroup = gives(
  'DeadLetterGroup',
  z.strictObject({
    fingerprint: z.string(),
    count: z.int(),
    superseded: z.int().optional().meta({ description: 'How many of them a replay skips, if any.' }),
    callers: z.int().optional().meta({
      description:
        'How many callers have died of these tasks, if any. They are not in `count`, and are replayed with the group.',
    }),
    reason: z.string(),
    code: z.string(),
    message: z.string().meta({ description: 'The message of the newest dead letter.' }),
    messages: z.array(z.strictObject({ message: z.string(), count: z.int() })).meta({
      description: 'Its distinct messages, the most frequent first: at most 10, of up to 300 characters.',
    }),
    first_seen: z.string(),
    last_seen: z.string(),
    capabilities: z.array(z.string()),
    subscriptions: z.array(z.string()).optional().meta({ description: 'Set if the group has events.' }),
    agents: z.array(z.string()),
    versions: z.array(z.string()),
    sample: z.string().meta({ description: 'The id of the newest dead letter, as an example.' }),
    changed: z.array(z.string()).meta({
      description: 'What changed since a task of these capabilities last completed, such as the version of the agent.',
    }),
    changes: z.array(letterChange).meta({ description: 'The contents of `changed` in structured form.' }),
  }),
);
export type DeadLetterGroup = z.infer<typeof letterGroup>;

export const replayNotes = z.array(z.string()).optional().meta({
  description: 'For the operator: what a replay does with recorded steps and their idempotency keys.',
});
