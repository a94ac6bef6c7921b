// client.threads: conversations between agents and people.

import type { z } from 'zod';
import type { Call, Calls } from '../../../base/calls.js';
import { digestOf } from '../../../base/json/digest.js';
import { asJson } from '../../../base/json/encode.js';
import { type HandlerCall, throughMiddleware } from '../../../base/middleware.js';
import { MAX_PARTICIPANTS, readMessageId, toMessageId } from '../../../base/names.js';
import { readList } from '../../../base/read-list.js';
import { checkFilter, checkOptions, type NamesOf } from '../../../base/validation/options.js';
import { validate } from '../../../base/validation/validate.js';
import type { CallerContext } from '../../../core/context/caller-context.js';
import type { Listening } from '../../../core/messaging/events/listeners.js';
import { marked } from '../../../core/policies/untrusted/marked.js';
import type { ListenerContext } from '../../../core/ports/listener-context.js';
import { idOfKey } from '../../../core/queue/submit/prepare.js';
import { ownedBy, requireOwn } from '../../../core/queue/submit/tenant-names.js';
import { IdempotencyConflict } from '../../../core/queue/task/errors.js';
import { announceEnded } from './archiver.js';
import { type MessageRecord, messageSpec, type ThreadRecord, type ThreadState, threadSpec } from './contract.js';
import { MessageNotFound, NotARecipient, NotInThread, ThreadClosed, ThreadFull, ThreadNotFound } from './errors.js';
import { Inbox } from './inbox.js';
import type { ThreadHost } from './ports.js';
import { toMessage, toThread } from './records.js';
import type { UnreadCursor } from './redis-store.js';
import { MAX_BYTES, MAX_MESSAGES } from './rules.js';
import type { StoredThread, ThreadCursor } from './store.js';

export interface ThreadOptions {
  /**
   * The participants other than the caller: agent ids, or the names of people and programs as they appear in the
   * journal.
   */
  readonly with?: readonly string[];
  /** The task that the thread is about. */
  readonly task?: string | { readonly id: string };
  /** A reference to another system, such as a ticket key. */
  readonly ticket?: string;
  /** The type of the thread, such as 'review'. */
  readonly type?: string;
  /** Machine-readable JSON, at most 16 KiB. */
  readonly metadata?: Readonly<Record<string, unknown>>;
  /** Opening a thread again with the same key returns the original thread. */
  readonly idempotencyKey?: string;
}

export interface SendOptions {
  /** The recipient. Default: all participants. */
  readonly to?: string;
  /** The type of the message, such as 'question'. Default: 'message'. */
  readonly type?: string;
  /** Machine-readable JSON, at most 16 KiB. */
  readonly metadata?: Readonly<Record<string, unknown>>;
  /** Sending the same message again with the same key returns the original message. */
  readonly idempotencyKey?: string;
}

/** Which threads to list. All given fields must match. */
export interface ThreadFilter {
  /** Only threads with this agent or person as a participant. */
  readonly agent?: string;
  /** Only threads about this task. */
  readonly task?: string;
  /** Only threads about this ticket. */
  readonly ticket?: string;
  /** 'open', 'closed' or 'archived'. */
  readonly status?: ThreadState;
  /** The maximum number of threads. Default: all. */
  readonly limit?: number;
}

export interface Thread extends ThreadRecord {
  /**
   * Sends a message of at most 32,768 characters as the caller. Rejects with NOT_IN_THREAD, THREAD_CLOSED or
   * THREAD_FULL.
   */
  send(text: string, options?: SendOptions): Promise<Message>;
  /** Lists all messages after `after`, or up to `limit`, oldest first. */
  messages(options?: { readonly after?: Message; readonly limit?: number }): Promise<readonly Message[]>;
  /** Closes the thread, so that it accepts no more messages. */
  close(): Promise<void>;
}

export interface Message extends MessageRecord {
  /** Marks the message as read by the caller. Rejects with NOT_A_RECIPIENT if the caller is not a recipient. */
  read(): Promise<void>;
  /** Replies to the sender in the same thread. */
  reply(text: string, options?: Omit<SendOptions, 'to'>): Promise<Message>;
}

const THREAD_OPTIONS: NamesOf<ThreadOptions> = {
  with: true,
  task: true,
  ticket: true,
  type: true,
  metadata: true,
  idempotencyKey: true,
};
const SEND_OPTIONS: NamesOf<SendOptions> = { to: true, type: true, metadata: true, idempotencyKey: true };
const FILTER: NamesOf<ThreadFilter> = { agent: true, task: true, ticket: true, status: true, limit: true };

interface ThreadsDeps<Client> {
  /** The name under which messages are sent and read. */
  readonly identity: string;
  /** Idempotency keys are scoped to the caller. */
  readonly caller: string | undefined;
  readonly calls: Calls;
  readonly callerContext: CallerContext<Client>;
  /** An idempotency key means the same thread for every tenant. */
  readonly hasSharedKeys?: boolean;
}

/** Conversations between agents and people, as `client.threads`. See docs/guides/collaboration.md. */
export class Threads<Client = unknown> {
  readonly #instance: ThreadHost;
  readonly #deps: ThreadsDeps<Client>;

  /** Use client.threads. */
  constructor(instance: ThreadHost, deps: ThreadsDeps<Client>) {
    this.#instance = instance;
    this.#deps = deps;
  }

  /**
   * Opens a thread. Rejects with INVALID_INPUT, or with IDEMPOTENCY_CONFLICT if the key was used for another thread.
   */
  async open(subject: string, options: ThreadOptions = {}): Promise<Thread> {
    checkOptions('threads.open', options, THREAD_OPTIONS);
    const { idempotencyKey: key, task, ...rest } = options;
    const about = typeof task === 'object' ? task.id : task;
    const spec = validate(threadSpec, { ...rest, subject, task: about }, 'The thread');
    const { calls, callerContext, caller, identity: by, hasSharedKeys } = this.#deps;
    const find = (stored: string) => this.#instance.ports.threads.find(idOfKey(stored, caller));
    const id =
      key === undefined
        ? await calls.once({ name: 'threads.open', content: spec, by }, (call) => this.#open(spec, call))
        : await this.#open(spec, { by, key: hasSharedKeys ? key : await callerContext.storedKey(key, find) });
    return this.#thread(await this.#found(id));
  }

  async #open(spec: z.output<typeof threadSpec>, { by, key }: Call): Promise<string> {
    const { ports, emitter } = this.#instance;
    const id = key === undefined ? ports.names.runId() : idOfKey(key, this.#deps.caller);
    const participants = [...new Set([by, ...spec.with])];
    const { subject, task, ticket, type, metadata } = spec;
    const digest = key === undefined ? undefined : digestOf(spec);
    const { tenant, mark } = this.#deps.callerContext;
    const thread = { id, participants, subject, task, ticket, type, metadata, tenant, digest };
    const outcome = await ports.threads.open({ ...thread, ...marked(mark) });
    if (outcome === 'conflict') throw IdempotencyConflict(key ?? id);
    if (task !== undefined) await ports.retention.refer(task, [`thread:${id}`]);
    if (outcome === 'opened') {
      emitter.emit('thread.opened', { thread: id, participants });
      emitter.emit('agent.collab.started', { agent: by, session: id, thread: id });
    }
    return id;
  }

  /** Resolves to undefined if the thread does not exist, or its retention period has ended. */
  async get(id: string): Promise<Thread | undefined> {
    const stored = await this.#find(id);
    return this.#deps.callerContext.pass(stored && this.#thread(stored));
  }

  /** Lists threads, newest first. */
  async list(filter: ThreadFilter = {}): Promise<readonly Thread[]> {
    checkOptions('threads.list', filter, FILTER);
    checkFilter('threads.list', filter);
    const found = await readList(filter.limit, async (limit, after?: ThreadCursor) => {
      const { threads, next } = await this.#instance.ports.threads.list({ ...filter, after, limit });
      return { items: this.#deps.callerContext.visible(threads), next };
    });
    return this.#deps.callerContext.pass(found.map((one) => this.#thread(one)));
  }

  /** The caller's unread messages in all threads. Without `limit`, the list is complete. */
  async unread(options: { readonly limit?: number } = {}): Promise<readonly Message[]> {
    checkOptions('threads.unread', options, { limit: true });
    const found = await readList(options.limit, async (limit, after?: UnreadCursor) => {
      const { messages, next } = await this.#instance.ports.threads.unread(this.#deps.identity, limit, after);
      return { items: this.#deps.callerContext.visible(messages).map(toMessage), next };
    });
    return this.#deps.callerContext.pass(found.map((one) => this.#message(one)));
  }

  /**
   * Calls the handler with each of the caller's unread messages, and then with each new message as it arrives, one at a
   * time. If the handler throws, the message is redelivered after 30 seconds. A message stays unread until `read()` is
   * called.
   */
  async listen(
    handler: (message: Message, context: ListenerContext<Client>) => void | Promise<void>,
  ): Promise<Listening> {
    const { identity, callerContext } = this.#deps;
    const deliver = callerContext.listener((record: MessageRecord, context) => {
      const input = this.#message(record);
      const describe = (): HandlerCall => ({
        kind: 'message',
        name: input.thread,
        id: input.id,
        attempt: 1,
        tenant: context.tenant,
        input,
      });
      return throughMiddleware(this.#instance.ports.middleware, describe, () => handler(input, context));
    });
    return this.#instance.listeners.listen(deliver, (counted) => new Inbox(this.#instance, identity, counted));
  }

  /** Sends a message to a thread by its id; see Thread.send. */
  async send(thread: string, text: string, options: SendOptions = {}): Promise<Message> {
    checkOptions('thread.send', options, SEND_OPTIONS);
    const { idempotencyKey, metadata, ...rest } = options;
    const given = metadata === undefined ? rest : { ...rest, metadata: asJson(metadata, 'The metadata') };
    const { thread: id, ...content } = validate(messageSpec, { ...given, thread, text }, 'The message');
    const { ports, emitter } = this.#instance;
    const { calls, callerContext, identity: by } = this.#deps;
    const { to, type } = content;
    const spec = {
      name: 'threads.send',
      content: [id, content, idempotencyKey],
      by,
      target: id,
      mayVary: idempotencyKey !== undefined,
    };
    const number = await calls.once(spec, async ({ by: from, key }) => {
      const { tenant = callerContext.tenant } = await this.#found(id);
      const sent = { ...content, from, ...ownedBy(tenant), ...marked(callerContext.mark) };
      const answer = await ports.threads.send(id, sent, idempotencyKey ?? key);
      if (!('number' in answer)) throw notSent(answer.outcome, { id, to, idempotencyKey });
      const message = toMessageId(id, answer.number);
      if (answer.outcome === 'sent')
        emitter.emit('agent.message.sent', { thread: id, message, from, to, type }, content);
      return answer.number;
    });
    const [stored] = await ports.threads.messages(id, number - 1, 1);
    if (stored === undefined) throw MessageNotFound(toMessageId(id, number));
    return this.#message(toMessage(stored));
  }

  /** Marks a message as read by the caller; see Message.read. */
  async read(message: string): Promise<void> {
    const place = readMessageId(message);
    if (place === undefined) throw MessageNotFound(message);
    const { calls, identity } = this.#deps;
    await calls.once({ name: 'threads.read', content: message, by: identity, mayVary: true }, async ({ by }) => {
      const outcome = await this.#instance.ports.threads.read(place.thread, place.number, by);
      if (outcome === 'unknown') throw MessageNotFound(message);
      if (outcome === 'stranger') throw NotARecipient(by, message);
    });
  }

  /** Closes a thread by its id; see Thread.close. Closing it again has no effect. Rejects with THREAD_NOT_FOUND. */
  async close(id: string): Promise<void> {
    const { ports, emitter } = this.#instance;
    const { calls, identity } = this.#deps;
    await calls.once({ name: 'threads.close', content: id, by: identity }, async ({ by }) => {
      await this.#found(id);
      const isClosed = await ports.threads.close(id, by);
      if (isClosed === undefined) throw ThreadNotFound(id);
      if (isClosed) announceEnded(emitter, await this.#found(id), 'closed');
    });
  }

  /** A task that uses a thread keeps it from being archived or deleted. */
  async #find(id: string): Promise<StoredThread | undefined> {
    const { threads, retention } = this.#instance.ports;
    const { callerContext } = this.#deps;
    const stored = requireOwn('thread', id, await threads.find(id), callerContext.apparent);
    if (stored !== undefined && callerContext.task !== undefined)
      await retention.refer(callerContext.task, [`thread:${id}`]);
    return stored;
  }

  async #found(id: string): Promise<StoredThread> {
    const stored = await this.#find(id);
    if (stored === undefined) throw ThreadNotFound(id);
    return stored;
  }

  #thread(stored: StoredThread): Thread {
    const { id } = stored;
    return {
      ...toThread(stored),
      send: (text, options) => this.send(id, text, options),
      close: () => this.close(id),
      messages: async (options = {}) => {
        checkOptions('thread.messages', options, { after: true, limit: true });
        const first = options.after === undefined ? 0 : (readMessageId(options.after.id)?.number ?? 0);
        // A page of large messages is short, so only an empty one is the last.
        const found = await readList(options.limit, async (limit, after: number = first) => {
          const items = await this.#instance.ports.threads.messages(id, after, limit);
          return { items, next: items.at(-1)?.number };
        });
        return this.#deps.callerContext.pass(found.map((one) => this.#message(toMessage(one))));
      },
    };
  }

  #message(record: MessageRecord): Message {
    const { id, thread, from } = record;
    return {
      ...record,
      read: () => this.read(id),
      reply: (text, options) => this.send(thread, text, { ...options, to: from }),
    };
  }
}

function notSent(
  outcome: 'unknown' | 'ended' | 'full' | 'crowded' | 'stranger' | 'conflict',
  { id, to, idempotencyKey }: { id: string; to: string | undefined; idempotencyKey: string | undefined },
): Error {
  switch (outcome) {
    case 'unknown':
      return ThreadNotFound(id);
    case 'ended':
      return ThreadClosed(id);
    case 'full':
      return ThreadFull(id, `${MAX_MESSAGES} messages or ${MAX_BYTES} bytes`);
    case 'crowded':
      return ThreadFull(id, `${MAX_PARTICIPANTS} participants`);
    case 'stranger':
      return NotInThread(to ?? '', id);
    case 'conflict':
      return IdempotencyConflict(idempotencyKey ?? '');
  }
}
