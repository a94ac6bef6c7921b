// Operations on threads: open, list and close them; send, list and read messages.
import { z } from 'zod';
import type { Stores } from '../../app/stores.js';
import { identity, messageId, runId, taskId } from '../../base/names.js';
import { chronologicalCursor, fromCursor, pageQuery, toCursor } from '../../base/paging.js';
import { gives, page, takes } from '../../base/validation/named-schemas.js';
import { requireAccess } from '../../core/permissions.js';
import {
  message,
  messageSpec,
  THREAD_STATES,
  thread,
  threadSpec,
  ticket,
} from '../../modules/collaboration/threads/contract.js';
import { ThreadNotFound } from '../../modules/collaboration/threads/errors.js';
import { toMessage, toThread } from '../../modules/collaboration/threads/records.js';
import { isAgent, operation, storeQuery, unlessAgent } from './operation.js';

const storedThread = gives('Thread', thread);
const storedMessage = gives('Message', message);
const messagePage = page('MessagePage', storedMessage);
const FULL = 'A page of large messages may have fewer than `limit` items. Continue until a page has no `next`.';

async function readThread({ threads }: Stores, id: string) {
  const stored = await threads.find(id);
  if (stored === undefined) throw ThreadNotFound(id);
  return toThread(stored);
}

export const openThread = operation({
  id: 'openThread',
  path: 'POST /api/v1/collaboration/threads',
  command: 'thread open',
  role: 'agent',
  summary: 'Open a thread',
  input: takes('ThreadSpec', threadSpec),
  output: storedThread,
  answer: 'The thread.',
  creates: {},
  idempotency: 'Repeating a request with the same key returns the same thread. Keys are scoped to the caller.',
  errors: ['IDEMPOTENCY_CONFLICT'],
  async run(caller, { subject, ...options }) {
    const { client, actor, idempotencyKey } = caller;
    if (!isAgent(caller)) await requireAccess(client.instance.ports, 'journal', "'thread.open'");
    const { id } = await client.threads.open(subject, { ...options, idempotencyKey });
    if (!isAgent(caller)) {
      const { metadata: _, ...details } = { subject, ...options };
      await client.instance.ports.journal.append({
        actor,
        action: 'thread.open',
        object: id,
        outcome: 'done',
        details,
      });
    }
    return readThread(client.instance.ports, id);
  },
});

export const listThreads = storeQuery({
  id: 'listThreads',
  path: 'GET /api/v1/collaboration/threads',
  command: 'thread list',
  role: 'viewer',
  summary: 'List threads, newest first',
  input: z.strictObject({
    agent: identity.optional().meta({ description: 'Only threads with this agent or person as a participant.' }),
    task: taskId.optional(),
    ticket: ticket.optional(),
    status: z.enum(THREAD_STATES).optional(),
    ...pageQuery,
  }),
  output: page('ThreadPage', storedThread),
  answer: 'A page of threads.',
  async run({ threads }, { cursor, ...query }) {
    const found = await threads.list({ ...query, after: fromCursor('threads', chronologicalCursor, cursor) });
    const { next } = found;
    return {
      items: found.threads.map(toThread),
      ...(next && { next: toCursor('threads', { id: next.id, openedAt: next.openedAt }) }),
    };
  },
});

export const showThread = storeQuery({
  id: 'showThread',
  path: 'GET /api/v1/collaboration/threads/{id}',
  command: 'thread show',
  role: 'viewer',
  summary: 'Get a thread',
  params: z.strictObject({ id: runId }),
  output: storedThread,
  answer: 'The thread.',
  errors: ['THREAD_NOT_FOUND'],
  run: (stores, { id }) => readThread(stores, id),
});

export const closeThread = operation({
  id: 'closeThread',
  path: 'POST /api/v1/collaboration/threads/{id}/close',
  command: 'thread close',
  role: 'agent',
  summary: 'Close a thread, so that it accepts no more messages',
  description: 'Closing it again has no effect.',
  params: z.strictObject({ id: runId }),
  output: storedThread,
  answer: 'The thread.',
  errors: ['THREAD_NOT_FOUND'],
  async owners({ threads }, { id }) {
    const stored = await threads.find(id);
    return stored && { agents: stored.participants, are: 'the participants of the thread' };
  },
  changes: unlessAgent(({ id: object }) => ({ action: 'thread.close', object })),
  async run({ client }, { id }) {
    await client.threads.close(id);
    return readThread(client.instance.ports, id);
  },
});

export const sendMessage = operation({
  id: 'sendMessage',
  path: 'POST /api/v1/collaboration/messages',
  command: 'thread send',
  role: 'agent',
  summary: 'Send a message in a thread',
  description:
    'The sender is the agent of the credentials, or otherwise the caller as named in the journal. A sender that is not yet a participant joins the thread.',
  input: takes('MessageSpec', messageSpec),
  output: storedMessage,
  answer: 'The message.',
  creates: {},
  idempotency: 'Repeating a request with the same key returns the same message.',
  errors: ['THREAD_NOT_FOUND', 'THREAD_CLOSED', 'THREAD_FULL', 'NOT_IN_THREAD', 'IDEMPOTENCY_CONFLICT'],
  async run({ client, idempotencyKey }, { thread: id, text, ...options }) {
    const { read: _, reply: __, ...sent } = await client.threads.send(id, text, { ...options, idempotencyKey });
    return sent;
  },
});

export const listMessages = storeQuery({
  id: 'listMessages',
  path: 'GET /api/v1/collaboration/threads/{id}/messages',
  command: 'thread show',
  role: 'viewer',
  summary: 'List the messages of a thread, oldest first',
  description: FULL,
  params: z.strictObject({ id: runId }),
  input: z.strictObject(pageQuery),
  output: messagePage,
  answer: 'A page of messages.',
  errors: ['THREAD_NOT_FOUND'],
  async run({ threads }, { id, limit, cursor }) {
    const after = fromCursor('messages', z.int().min(0), cursor) ?? 0;
    const [stored, found] = await Promise.all([threads.find(id), threads.messages(id, after, limit)]);
    if (stored === undefined) throw ThreadNotFound(id);
    const last = found.at(-1)?.number;
    return {
      items: found.map(toMessage),
      ...(last !== undefined && last < stored.messages ? { next: toCursor('messages', last) } : {}),
    };
  },
});

export const unreadMessages = operation({
  id: 'unreadMessages',
  path: 'GET /api/v1/collaboration/messages',
  command: 'thread unread',
  role: 'agent',
  summary: 'List your unread messages in all threads',
  description: FULL,
  input: z.strictObject(pageQuery),
  output: messagePage,
  answer: 'A page of messages, oldest first within each thread.',
  async run({ client }, { limit, cursor }) {
    const place = chronologicalCursor.extend({ number: z.int().min(1) });
    const after = fromCursor('unread', place, cursor);
    const { messages, next } = await client.instance.ports.threads.unread(client.identity, limit, after);
    return {
      items: client.callerContext.visible(messages).map(toMessage),
      ...(next && { next: toCursor('unread', next) }),
    };
  },
});

export const readMessage = operation({
  id: 'readMessage',
  path: 'POST /api/v1/collaboration/messages/{id}/read',
  command: 'thread read',
  role: 'agent',
  summary: 'Mark a message as read',
  description: 'Marking it again has no effect.',
  params: z.strictObject({ id: messageId }),
  answer: 'The receipt is stored.',
  errors: ['MESSAGE_NOT_FOUND', 'NOT_A_RECIPIENT'],
  run: ({ client }, { id }) => client.threads.read(id),
});

export const operations = [
  openThread,
  listThreads,
  showThread,
  closeThread,
  listMessages,
  sendMessage,
  unreadMessages,
  readMessage,
];
