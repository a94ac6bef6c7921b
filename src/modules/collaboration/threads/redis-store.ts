// The store of threads and messages. The scripts are in this folder.

import type { Redis } from 'ioredis';
import { inBatches } from '../../../base/in-batches.js';
import { digestOf } from '../../../base/json/digest.js';
import type { Json } from '../../../base/json/value.js';
import { MAX_PARTICIPANTS, readMessageId } from '../../../base/names.js';
import { chronologicalKey } from '../../../base/paging.js';
import { Channels } from '../../../base/redis/channels.js';
import { readHash } from '../../../base/redis/fields.js';
import { scanMembers } from '../../../base/redis/scan-members.js';
import { type Argument, jsonForLua, loadScript, type Reply, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { Cancel } from '../../../base/time/clock.js';
import { type Marked, marked } from '../../../core/policies/untrusted/marked.js';
import type { Purge, Reviewed } from '../../../core/ports/retention/contract.js';
import { type Owned, ownedBy } from '../../../core/queue/submit/tenant-names.js';
import type { Untrusted } from '../../../core/queue/task/untrusted/contract.js';
import { readExisting } from '../../../core/tasks/queries/reading.js';
import type { ThreadState } from './contract.js';
import { THREAD, type ThreadKeys } from './keys.js';
import { IDLE_MS, MAX_BYTES, MAX_MESSAGES, matchesQuery } from './rules.js';
import type { NewThread, StoredThread, ThreadCursor, ThreadQuery } from './store.js';

export interface MessageContent extends Marked, Owned {
  readonly from: string;
  /** undefined: all participants except the sender. */
  readonly to?: string | undefined;
  readonly type: string;
  readonly text: string;
  readonly metadata?: Readonly<Record<string, Json>> | undefined;
}

export interface StoredMessage extends MessageContent {
  readonly thread: string;
  readonly number: number;
  readonly sentAt: number;
  readonly readBy: readonly { readonly by: string; readonly at: number }[];
}

export type SendResult =
  /** 'repeated': the message was already sent with the same idempotency key. */
  | { readonly outcome: 'sent' | 'repeated'; readonly number: number }
  /**
   * Nothing was sent.
   * - 'ended': the thread is closed or archived.
   * - 'full': the thread has reached its message or byte limit.
   * - 'crowded': adding the sender would exceed the participant limit.
   * - 'stranger': the recipient is not a participant.
   * - 'conflict': a different message was sent with the same idempotency key.
   */
  | { readonly outcome: 'unknown' | 'ended' | 'full' | 'crowded' | 'stranger' | 'conflict' };

/**
 * `next`: the position at which to continue, or undefined on the last page. Any page may have fewer than `limit` items.
 */
export interface ThreadPage {
  readonly threads: readonly StoredThread[];
  readonly next?: ThreadCursor | undefined;
}

export interface UnreadCursor extends ThreadCursor {
  readonly number: number;
}

export interface UnreadPage {
  readonly messages: readonly StoredMessage[];
  readonly next?: UnreadCursor | undefined;
}

const script = (name: string) => loadScript('modules/collaboration/threads', name);
const scripts = {
  open: script('open'),
  send: script('send'),
  read: script('read'),
  close: script('close'),
  messages: script('messages'),
  unread: script('unread'),
  sweep: script('sweep'),
};
/** The maximum number of threads that one call of list() scans when few match the query. */
const MAX_SCANNED = 1000;

export interface ThreadStoreOptions {
  /** How long threads are kept after they end, in ms. Default: a day. */
  readonly retentionMs?: number;
  /** How long an open thread may be idle before it is archived, in ms. Default: a week. */
  readonly idleMs?: number | undefined;
  /** For tests only: the current time for the scripts, in ms. */
  readonly now?: () => number;
}

interface Notice {
  readonly thread: string;
  readonly number: number;
}

/** Each method is atomic. Rejects with STORE_UNAVAILABLE if the outcome is unknown. */
export class ThreadStore {
  readonly #redis: Redis;
  readonly #keys: ThreadKeys;
  readonly #options: ThreadStoreOptions;
  readonly #sent: Channels<Notice>;

  /** @internal `redis` runs commands, `subscriber` is a second connection in subscribe mode. */
  constructor(redis: Redis, subscriber: Redis, keys: ThreadKeys, options: ThreadStoreOptions = {}) {
    this.#redis = redis;
    this.#keys = keys;
    this.#options = options;
    this.#sent = new Channels(subscriber, (id) => {
      const message = readMessageId(id);
      return message === undefined ? [] : [message];
    });
  }

  #run(name: keyof typeof scripts, args: readonly Argument[]): Promise<Reply> {
    const { now, retentionMs = 86_400_000, idleMs = IDLE_MS } = this.#options;
    return runScript(this.#redis, scripts[name], [this.#keys.prefix, now?.() ?? '', retentionMs, idleMs, ...args]);
  }

  /**
   * 'repeated': a thread with this id and digest exists. 'conflict': a thread with this id and a different digest
   * exists.
   */
  async open(thread: NewThread): Promise<'opened' | 'repeated' | 'conflict'> {
    const { id, subject, task, ticket, digest, participants, type, metadata } = thread;
    const args = [
      id,
      subject,
      task ?? '',
      ticket ?? '',
      digest ?? '',
      jsonForLua(participants),
      type ?? '',
      JSON.stringify(metadata) ?? '',
      thread.tenant ?? '',
      JSON.stringify(thread.untrusted) ?? '',
    ];
    return (await this.#run('open', args)) as 'opened' | 'repeated' | 'conflict';
  }

  /** A sender that is not yet a participant joins the thread. */
  async send(thread: string, message: MessageContent, idempotencyKey?: string): Promise<SendResult> {
    // A repeated call may have acquired a mark, and is still the same message.
    const { untrusted, tenant, ...content } = message;
    const { from, to, type, text, metadata } = content;
    const sent = idempotencyKey === undefined ? ['', ''] : [digestOf(idempotencyKey), digestOf(content)];
    const limits = [MAX_MESSAGES, MAX_BYTES, MAX_PARTICIPANTS];
    const json = JSON.stringify({ from, to, type, text, metadata, untrusted, tenant });
    const [outcome, number] = (await this.#run('send', [thread, from, to ?? '', json, ...sent, ...limits])) as Reply[];
    return (number === undefined ? { outcome } : { outcome, number }) as SendResult;
  }

  /** false: the thread had already ended. undefined: there is no such thread. */
  async close(id: string, by: string): Promise<boolean | undefined> {
    const answer = await this.#run('close', [id, by]);
    return answer === -1 ? undefined : answer === 1;
  }

  async find(id: string): Promise<StoredThread | undefined> {
    return (await this.#load([id]))[0];
  }

  /** Newest first. */
  async list(query: ThreadQuery): Promise<ThreadPage> {
    const { agent, task, ticket, after, limit } = query;
    const { threads: all, threadsBy } = this.#keys;
    const key =
      task !== undefined
        ? threadsBy('task', task)
        : ticket !== undefined
          ? threadsBy('ticket', ticket)
          : agent !== undefined
            ? threadsBy('agent', agent)
            : all;
    const found: StoredThread[] = [];
    let from = after === undefined ? '+' : `(${chronologicalKey(after)}`;
    for (let examined = 0; ;) {
      const places = await this.#query(() => this.#redis.zrange(key, from, '-', 'BYLEX', 'REV', 'LIMIT', 0, limit));
      const threads = await this.#load(places.map((place) => place.slice(place.indexOf(' ') + 1)));
      for (const thread of threads) {
        if (matchesQuery(thread, query)) found.push(thread);
        if (found.length === limit) return { threads: found, next: thread };
      }
      if (places.length < limit) return { threads: found };
      examined += places.length;
      const last = threads.at(-1);
      if (examined >= MAX_SCANNED && last !== undefined) return { threads: found, next: last };
      from = `(${places.at(-1)}`;
    }
  }

  /**
   * The messages after number `after`, oldest first. Returns at most `limit`, or fewer if they are large, but at least
   * one if any exists.
   */
  async messages(thread: string, after: number, limit: number): Promise<readonly StoredMessage[]> {
    return toMessages((await this.#run('messages', [thread, after, limit])) as string[]);
  }

  /** Stores a read receipt. 'repeated': the receipt exists. 'stranger': the reader is not a recipient. */
  async read(thread: string, number: number, who: string): Promise<'read' | 'repeated' | 'stranger' | 'unknown'> {
    return (await this.#run('read', [thread, number, who])) as Awaited<ReturnType<ThreadStore['read']>>;
  }

  /** A participant's unread messages, by thread and oldest first. The page size is limited as in messages(). */
  async unread(who: string, limit: number, after?: UnreadCursor): Promise<UnreadPage> {
    const from = after === undefined ? ['', ''] : [chronologicalKey(after), after.number];
    const [found, openedAt] = (await this.#run('unread', [who, limit, ...from])) as [string[], number];
    const messages = toMessages(found);
    const last = messages.at(-1);
    if (openedAt === 0 || last === undefined) return { messages };
    return { messages, next: { id: last.thread, openedAt, number: last.number } };
  }

  /**
   * Archives idle threads, and deletes threads whose retention period has ended. `examined` counts both; if it equals
   * `limit`, more threads may be due.
   */
  async sweep(limit: number): Promise<{ readonly examined: number; readonly archived: readonly StoredThread[] }> {
    const [examined, ids] = (await this.#run('sweep', [limit])) as [number, string[]];
    return { examined, archived: await this.#load(ids) };
  }

  /** Applies the policy, or a purge, to every thread that has ended. */
  async *review(purge?: Purge): AsyncGenerator<Reviewed> {
    for await (const ids of scanMembers(this.#redis, this.#keys.threadTimes)) {
      const reply = await this.#run('sweep', ['', purge?.before ?? '', purge?.dryRun ? 1 : 0, ...ids]);
      const [, , threads, unfinished] = reply as [number, Reply, number, number];
      yield { deleted: { threads }, kept: { unfinished } };
    }
  }

  /**
   * Calls the listener with the thread and number of every new message for `who`. Notifications can be lost when a
   * connection drops.
   */
  onMessage(who: string, listener: (thread: string, number: number) => void): Promise<Cancel> {
    return this.#sent.listen(this.#keys.messageChannel(who), ({ thread, number }) => listener(thread, number));
  }

  #load(ids: readonly string[]): Promise<StoredThread[]> {
    return readExisting(this.#redis, ids, this.#keys.thread, toThread, 'threads');
  }

  #query<T>(command: () => Promise<T>): Promise<T> {
    return withStoreErrors(command, 'threads');
  }
}

type Hash = Readonly<Record<string, string>>;

function toThread(id: string, hash: Hash): StoredThread {
  const stored = readHash(THREAD, hash);
  return {
    id,
    subject: stored.subject!,
    participants: stored.participants as string[],
    task: stored.task,
    ticket: stored.ticket,
    type: stored.type,
    metadata: stored.metadata as StoredThread['metadata'],
    status: stored.status as ThreadState,
    messages: stored.messages!,
    openedBy: stored.opened_by!,
    openedAt: stored.opened_at!,
    lastMessageAt: stored.last_message_at,
    endedBy: stored.ended_by,
    endedAt: stored.ended_at,
    ...ownedBy(stored.tenant),
    ...marked(stored.untrusted as Untrusted | undefined),
  };
}

function toMessages(reply: readonly string[]): StoredMessage[] {
  return Array.from(inBatches(reply, 4), (fields) => {
    const [thread, number, text, reads] = fields as [string, string, string, string];
    const space = text.indexOf(' ');
    const readBy = JSON.parse(`[${reads}]`) as [by: string, at: number][];
    return {
      thread,
      number: Number(number),
      sentAt: Number(text.slice(0, space)),
      ...(JSON.parse(text.slice(space)) as MessageContent),
      readBy: readBy.map(([by, at]) => ({ by, at })),
    };
  });
}
