// The ThreadStore in memory. All clients of one world share it.

import { notifyLater } from '../../../base/async/notify-later.js';
import { digestOf } from '../../../base/json/digest.js';
import { MAX_PARTICIPANTS } from '../../../base/names.js';
import { chronologicalKey } from '../../../base/paging.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import type { Purge, Reviewed } from '../../../core/ports/retention/contract.js';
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

interface Kept {
  thread: StoredThread;
  readonly digest: string | undefined;
  readonly log: StoredMessage[];
  bytes: number;
  /** By idempotency key. */
  readonly sends: Map<string, { readonly number: number; readonly digest: string }>;
  /** The numbers of unread messages, by participant. */
  readonly unread: Map<string, Set<number>>;
}

type Listener = (thread: string, number: number) => void;

export class MemoryThreadStore implements ThreadStore {
  readonly #notify = notifyLater();
  readonly #clock: Clock;
  readonly #options: { readonly retentionMs?: number | undefined };
  readonly #idleMs: number;
  readonly #threads = new Map<string, Kept>();
  readonly #listeners = new Set<{ readonly who: string; readonly listener: Listener }>();

  constructor(
    clock: Clock,
    options: { readonly retentionMs?: number | undefined; readonly idleMs?: number | undefined } = {},
  ) {
    this.#clock = clock;
    this.#options = options;
    this.#idleMs = options.idleMs ?? IDLE_MS;
  }

  get #retentionMs(): number {
    return this.#options.retentionMs ?? 86_400_000;
  }

  async open({ digest, ...thread }: NewThread): ReturnType<ThreadStore['open']> {
    const known = this.#threads.get(thread.id);
    if (known !== undefined) return digest !== undefined && known.digest === digest ? 'repeated' : 'conflict';
    const openedBy = thread.participants[0]!;
    this.#threads.set(thread.id, {
      thread: { ...structuredClone(thread), status: 'open', messages: 0, openedBy, openedAt: this.#clock.now() },
      digest,
      log: [],
      bytes: 0,
      sends: new Map(),
      unread: new Map(),
    });
    return 'opened';
  }

  async send(id: string, message: MessageContent, idempotencyKey?: string): Promise<SendResult> {
    const kept = this.#threads.get(id);
    if (kept === undefined) return { outcome: 'unknown' };
    const { thread, log, sends } = kept;
    const { untrusted, tenant, ...content } = message;
    const digest = digestOf(content);
    const before = idempotencyKey === undefined ? undefined : sends.get(idempotencyKey);
    if (before !== undefined)
      return before.digest === digest ? { outcome: 'repeated', number: before.number } : { outcome: 'conflict' };
    if (thread.status !== 'open') return { outcome: 'ended' };
    const { from, to, type, text, metadata } = message;
    const { participants } = thread;
    if (to !== undefined && !participants.includes(to)) return { outcome: 'stranger' };
    const bytes = kept.bytes + Buffer.byteLength(JSON.stringify({ from, to, type, text, metadata, untrusted, tenant }));
    if (log.length >= MAX_MESSAGES || bytes > MAX_BYTES) return { outcome: 'full' };
    const joins = !participants.includes(from);
    if (joins && participants.length >= MAX_PARTICIPANTS) return { outcome: 'crowded' };
    const all = joins ? [...participants, from] : participants;
    const number = log.length + 1;
    const sentAt = this.#clock.now();
    kept.thread = { ...thread, participants: all, messages: number, lastMessageAt: sentAt };
    kept.bytes = bytes;
    log.push({ ...structuredClone(message), thread: id, number, sentAt, readBy: [] });
    if (idempotencyKey !== undefined) sends.set(idempotencyKey, { number, digest });
    for (const who of to === undefined ? all.filter((one) => one !== from) : [to]) this.#deliver(kept, number, who);
    return { outcome: 'sent', number };
  }

  #deliver({ thread: { id }, unread }: Kept, number: number, who: string): void {
    unread.set(who, (unread.get(who) ?? new Set()).add(number));
    for (const { listener } of [...this.#listeners].filter((one) => one.who === who))
      this.#notify(() => listener(id, number));
  }

  async close(id: string, by: string): Promise<boolean | undefined> {
    const kept = this.#threads.get(id);
    if (kept?.thread.status !== 'open') return kept === undefined ? undefined : false;
    kept.thread = { ...kept.thread, status: 'closed', endedBy: by, endedAt: this.#clock.now() };
    return true;
  }

  async find(id: string): Promise<StoredThread | undefined> {
    return structuredClone(this.#threads.get(id)?.thread);
  }

  async list(query: ThreadQuery): Promise<ThreadPage> {
    const { after, limit } = query;
    const threads = [...this.#threads.values()]
      .map(({ thread }) => thread)
      .filter(
        (one) => matchesQuery(one, query) && (after === undefined || chronologicalKey(one) < chronologicalKey(after)),
      )
      .sort((a, b) => (chronologicalKey(a) > chronologicalKey(b) ? -1 : 1))
      .slice(0, limit);
    return structuredClone(threads.length === limit ? { threads, next: threads.at(-1) } : { threads });
  }

  async messages(thread: string, after: number, limit: number): Promise<readonly StoredMessage[]> {
    return structuredClone((this.#threads.get(thread)?.log ?? []).slice(after, after + limit));
  }

  async read(thread: string, number: number, who: string): ReturnType<ThreadStore['read']> {
    const kept = this.#threads.get(thread);
    const message = kept?.log[number - 1];
    if (kept === undefined || message === undefined) return 'unknown';
    if (kept.unread.get(who)?.delete(number) !== true)
      return message.readBy.some(({ by }) => by === who) ? 'repeated' : 'stranger';
    kept.log[number - 1] = { ...message, readBy: [...message.readBy, { by: who, at: this.#clock.now() }] };
    return 'read';
  }

  async unread(who: string, limit: number, after?: UnreadCursor): Promise<UnreadPage> {
    const isNext = ({ thread }: Kept, number: number): boolean => {
      if (after === undefined) return true;
      const [place, last] = [chronologicalKey(thread), chronologicalKey(after)];
      return place > last || (place === last && number > after.number);
    };
    const messages = [...this.#threads.values()]
      .sort((a, b) => (chronologicalKey(a.thread) < chronologicalKey(b.thread) ? -1 : 1))
      .flatMap((kept) =>
        [...(kept.unread.get(who) ?? [])]
          .filter((number) => isNext(kept, number))
          .sort((a, b) => a - b)
          .map((number) => kept.log[number - 1]!),
      )
      .slice(0, limit);
    const last = messages.at(-1);
    if (last === undefined || messages.length < limit) return structuredClone({ messages });
    const { id, openedAt } = this.#threads.get(last.thread)!.thread;
    return structuredClone({ messages, next: { id, openedAt, number: last.number } });
  }

  async sweep(limit: number): ReturnType<ThreadStore['sweep']> {
    const now = this.#clock.now();
    const dueAt = ({ thread: { openedAt, lastMessageAt = openedAt, endedAt } }: Kept): number =>
      endedAt === undefined ? lastMessageAt + this.#idleMs : endedAt + this.#retentionMs;
    const due = [...this.#threads.values()].filter((kept) => dueAt(kept) <= now);
    const some = due.sort((a, b) => dueAt(a) - dueAt(b)).slice(0, limit);
    const archived: StoredThread[] = [];
    for (const kept of some) {
      if (kept.thread.status === 'open') {
        kept.thread = { ...kept.thread, status: 'archived', endedAt: now };
        archived.push(structuredClone(kept.thread));
      } else this.#threads.delete(kept.thread.id);
    }
    return { examined: some.length, archived };
  }

  async *review(purge?: Purge): AsyncGenerator<Reviewed> {
    const cutoff = purge === undefined ? this.#clock.now() - this.#retentionMs : purge.before - 1;
    for (const [id, { thread }] of this.#threads) {
      if (thread.endedAt === undefined) yield { kept: { unfinished: 1 } };
      else if (thread.endedAt <= cutoff) {
        if (!purge?.dryRun) this.#threads.delete(id);
        yield { deleted: { threads: 1 } };
      }
    }
  }

  async onMessage(who: string, listener: Listener): Promise<Cancel> {
    const entry = { who, listener };
    this.#listeners.add(entry);
    return () => this.#listeners.delete(entry);
  }
}
