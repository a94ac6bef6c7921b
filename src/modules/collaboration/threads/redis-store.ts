// The ThreadStore on Redis. The scripts are in this folder.

import type { Redis } from 'ioredis';
import { digestOf } from '../../../base/json/digest.js';
import { MAX_PARTICIPANTS, readMessageId } from '../../../base/names.js';
import { chronologicalKey } from '../../../base/paging.js';
import { Channels } from '../../../base/redis/channels.js';
import { readHash } from '../../../base/redis/fields.js';
import { scanMembers } from '../../../base/redis/scan-members.js';
import { type Argument, jsonForLua, loadScript, type Reply, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { Cancel } from '../../../base/time/clock.js';
import { marked } from '../../../core/policies/untrusted/marked.js';
import type { Purge, Reviewed } from '../../../core/ports/retention/contract.js';
import { ownedBy } from '../../../core/queue/submit/tenant-names.js';
import type { Untrusted } from '../../../core/queue/task/untrusted/contract.js';
import { replies } from '../../../core/tasks/queries/reading.js';
import type { ThreadState } from './contract.js';
import type { ThreadKeys } from './keys.js';
import { THREAD } from './keys.js';
import { IDLE_MS, MAX_BYTES, MAX_MESSAGES, matchesQuery } from './rules.js';
import type {
  MessageContent,
  NewThread,
  SendResult,
  StoredMessage,
  StoredThread,
  ThreadPage,
  ThreadQuery,
  ThreadStore,
  UnreadCursor,
  UnreadPage,
} from './store.js';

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

export class RedisThreadStore implements ThreadStore {
  readonly #redis: Redis;
  readonly #keys: ThreadKeys;
  readonly #options: ThreadStoreOptions;
  readonly #sent: Channels<Notice>;

  /** `redis` runs commands, `subscriber` is a second connection in subscribe mode. */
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

  async open(thread: NewThread): ReturnType<ThreadStore['open']> {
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

  async close(id: string, by: string): Promise<boolean | undefined> {
    const answer = await this.#run('close', [id, by]);
    return answer === -1 ? undefined : answer === 1;
  }

  async find(id: string): Promise<StoredThread | undefined> {
    return (await this.#load([id]))[0];
  }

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

  async messages(thread: string, after: number, limit: number): Promise<readonly StoredMessage[]> {
    return toMessages((await this.#run('messages', [thread, after, limit])) as string[]);
  }

  async read(thread: string, number: number, who: string): ReturnType<ThreadStore['read']> {
    return (await this.#run('read', [thread, number, who])) as Awaited<ReturnType<ThreadStore['read']>>;
  }

  async unread(who: string, limit: number, after?: UnreadCursor): Promise<UnreadPage> {
    const from = after === undefined ? ['', ''] : [chronologicalKey(after), after.number];
    const [found, openedAt] = (await this.#run('unread', [who, limit, ...from])) as [string[], number];
    const messages = toMessages(found);
    const last = messages.at(-1);
    if (openedAt === 0 || last === undefined) return { messages };
    return { messages, next: { id: last.thread, openedAt, number: last.number } };
  }

  async sweep(limit: number): ReturnType<ThreadStore['sweep']> {
    const [examined, ids] = (await this.#run('sweep', [limit])) as [number, string[]];
    return { examined, archived: await this.#load(ids) };
  }

  async *review(purge?: Purge): AsyncGenerator<Reviewed> {
    for await (const ids of scanMembers(this.#redis, this.#keys.threadTimes)) {
      const reply = await this.#run('sweep', ['', purge?.before ?? '', purge?.dryRun ? 1 : 0, ...ids]);
      const [, , threads, unfinished] = reply as [number, Reply, number, number];
      yield { deleted: { threads }, kept: { unfinished } };
    }
  }

  onMessage(who: string, listener: (thread: string, number: number) => void): Promise<Cancel> {
    return this.#sent.listen(this.#keys.messageChannel(who), ({ thread, number }) => listener(thread, number));
  }

  async #load(ids: readonly string[]): Promise<StoredThread[]> {
    if (ids.length === 0) return [];
    const pipeline = this.#redis.pipeline();
    for (const id of ids) pipeline.hgetall(this.#keys.thread(id));
    const hashes = (await this.#query(() => replies(pipeline))) as Hash[];
    // An empty hash: the thread was deleted between the two reads.
    return hashes.flatMap((hash, i) => (Object.keys(hash).length === 0 ? [] : [toThread(ids[i]!, hash)]));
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
  const messages: StoredMessage[] = [];
  for (let i = 0; i < reply.length; i += 4) {
    const [thread, number, text, reads] = reply.slice(i, i + 4) as [string, string, string, string];
    const space = text.indexOf(' ');
    const readBy = JSON.parse(`[${reads}]`) as [by: string, at: number][];
    messages.push({
      thread,
      number: Number(number),
      sentAt: Number(text.slice(0, space)),
      ...(JSON.parse(text.slice(space)) as MessageContent),
      readBy: readBy.map(([by, at]) => ({ by, at })),
    });
  }
  return messages;
}
