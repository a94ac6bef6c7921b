// Schemas of threads and messages. schemas/thread.json and schemas/message.json are generated from this file.

import { z } from 'zod';
import { type Json, json } from '../../../base/json/value.js';
import { identity, MAX_PARTICIPANTS, messageId, name, runId, taskId } from '../../../base/names.js';
import { untrusted } from '../../../core/queue/task/untrusted/contract.js';

const MAX_TEXT = 32_768;
export const MAX_METADATA = 16_384;
export const THREAD_STATES = ['open', 'closed', 'archived'] as const;
export type ThreadState = (typeof THREAD_STATES)[number];

export const ticket = z
  .string()
  .trim()
  .min(1)
  .max(200)
  .meta({ description: 'A reference to another system, such as a ticket key.' });
const task = taskId.meta({ description: 'The task that the thread is about.' });
const participants = z
  .array(identity)
  .max(MAX_PARTICIPANTS - 1)
  .meta({ description: 'The participants other than the caller: agent ids, or names as they appear in the journal.' });
const metadata = z
  .record(z.string(), json)
  .refine((data) => Buffer.byteLength(JSON.stringify(data)) <= MAX_METADATA, {
    error: `it is larger than ${MAX_METADATA} bytes as JSON; send a reference instead`,
  })
  .optional()
  .meta({ description: 'Machine-readable JSON.' });

/** The input for opening a thread. */
export const threadSpec = z.strictObject({
  subject: z.string().trim().min(1).max(500),
  with: participants.default([]),
  task: task.optional(),
  ticket: ticket.optional(),
  type: name.optional().meta({ description: 'The type of the thread, such as `review`.' }),
  metadata,
});

export const messageSpec = z.strictObject({
  thread: runId.meta({ description: 'The thread of the message.' }),
  text: z.string().min(1).max(MAX_TEXT),
  to: identity.optional().meta({ description: 'The recipient. Default: all participants.' }),
  type: name.default('message').meta({ description: 'The type of the message, such as `question`.' }),
  metadata,
});

/** A thread as the API and CLI return it. */
export const thread = z.strictObject({
  /** The id of the thread. */
  id: runId,
  /** What it is about. */
  subject: z.string(),
  status: z.enum(THREAD_STATES).meta({
    description:
      'closed: it was closed explicitly. archived: it was idle for too long, by default a week. Closed and archived threads accept no messages, and are deleted after the retention period.',
  }),
  /** The agents and people that take part. */
  participants: z.array(identity),
  /** The task that it is about. */
  task: taskId.optional(),
  /** A reference to another system. */
  ticket: z.string().optional(),
  /** The type of the thread, such as 'review'. */
  type: name.optional(),
  /** Machine-readable JSON. */
  metadata: z.record(z.string(), json).optional(),
  sent: z.int().min(0).meta({ description: 'How many messages were sent.' }),
  /** Who opened it. */
  opened_by: identity,
  /** When it was opened. */
  opened_at: z.string(),
  /** When its last message was sent. */
  last_message_at: z.string().optional(),
  ended_by: identity.optional().meta({ description: 'The caller that closed the thread.' }),
  /** When it was closed or archived. */
  ended_at: z.string().optional(),
  tenant: z.string().optional().meta({ description: 'The tenant of the work that it belongs to.' }),
  untrusted: untrusted.optional(),
});
export type ThreadRecord = z.infer<typeof thread>;

/** A message as the API and CLI return it. */
export const message = z.strictObject({
  /** The id of the message. */
  id: messageId,
  /** The id of its thread. */
  thread: runId,
  /** The sender. */
  from: identity,
  to: identity.optional().meta({ description: 'The recipient. Absent if the message is for all participants.' }),
  /** The type of the message, such as 'question'. */
  type: name,
  /** Its content. */
  text: z.string(),
  metadata: z.record(z.string(), json).optional(),
  /** When it was sent. */
  sent_at: z.string(),
  read_by: z
    .array(z.strictObject({ by: identity, at: z.string() }))
    .meta({ description: 'Read receipts, in order of arrival.' }),
  tenant: z.string().optional().meta({ description: 'The tenant of the work that it belongs to.' }),
  untrusted: untrusted.optional(),
});
export interface MessageRecord extends Omit<z.infer<typeof message>, 'metadata'> {
  /** Machine-readable JSON. */
  readonly metadata?: Readonly<Record<string, Json>>;
}
