// The journal in Redis: an append-only stream, and the head of its hash chain.
import type { Redis } from 'ioredis';
import { Memoized } from '../../base/async/memoized.js';
import { waitForAll } from '../../base/async/wait-for-all.js';
import { StoreUnavailable } from '../../base/errors/errors.js';
import { type Argument, loadScript, type Reply, runScript, type Script } from '../../base/redis/script.js';
import { withStoreErrors } from '../../base/redis/store-errors.js';
import type { CoreKeys } from '../catalog.js';
import { flusher } from '../ledger/flusher.js';
import { type Applied, drainer, type Outbox } from '../ledger/outbox.js';
import { RedisOutbox } from '../ledger/redis-outbox.js';
import {
  type Chain,
  ChainWalk,
  compareIds,
  type Head,
  hashOf,
  type Link,
  type OnProgress,
  readPlace,
  type Sealed,
  seal,
  sealErasable,
  toEntry,
  type Verdict,
} from './chain.js';
import { DECISION_ACTIONS, entryOf, idOf, type PendingDecision, pendingDecision } from './decisions.js';
import type { Journal, JournalEntry, JournalRead, NewJournalEntry } from './store.js';

/** Older entries are trimmed. */
const MAX_ENTRIES = 100_000;
const PAGE = 1000;
/** Maximum attempts to append. An attempt fails if another process appends concurrently. */
const TRIES = 200;
const APPEND = loadScript('core/journal', 'append');
const MAINTAIN = loadScript('core/journal', 'maintain');

export interface RedisJournalOptions {
  /** The outboxes of the other partitions. */
  readonly outboxes?: readonly Outbox[] | undefined;
  /** Entries are copied to PostgreSQL, so they are trimmed only after markCopied(). */
  readonly isCopied?: boolean;
}

export class RedisJournal implements Journal, Chain {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;
  readonly #maxEntries: number;
  readonly #isCopied: boolean;
  readonly #outbox: Outbox;
  readonly #drainers: readonly (() => Promise<void>)[];
  /** Serializes this process's appends, so that they do not conflict. */
  #tail: Promise<unknown> = Promise.resolve();
  /** The Redis users of agents and publishers have no access to the journal. Managers store their decisions. */
  readonly mayRead = new Memoized(async () => (await this.#run(MAINTAIN, 'may-read')) === 1);

  constructor(redis: Redis, keys: CoreKeys, maxEntries = MAX_ENTRIES, options: RedisJournalOptions = {}) {
    this.#redis = redis;
    this.#keys = keys;
    this.#maxEntries = maxEntries;
    this.#isCopied = options.isCopied ?? false;
    this.#outbox = new RedisOutbox(redis, keys);
    this.#drainers = [this.#outbox, ...(options.outboxes ?? [])].map((outbox) =>
      drainer(outbox, 'decisions', pendingDecision, (entries) => this.#appendDecisions(entries)),
    );
  }

  async append(entry: NewJournalEntry): Promise<JournalEntry> {
    return toEntry((await this.#append((head, now) => seal(head, now, entry)))!);
  }

  decide(decision: PendingDecision): Promise<void> {
    return this.#outbox.add('decisions', JSON.stringify(decision));
  }

  async drain(): Promise<void> {
    await waitForAll(this.#drainers.map((drain) => drain()));
  }

  readonly flush = flusher(async () => {
    if (await this.mayRead.get()) await this.drain();
  });

  async #appendDecisions(entries: readonly Applied<PendingDecision>[]): Promise<void> {
    for (const { value, micros } of entries) {
      const [id, at] = [hashOf(idOf(value)).slice(0, 32), new Date(micros / 1000).toISOString()];
      await this.#append((head) => sealErasable(head, at, entryOf(value), id), this.#keys.appendedDecision(id));
    }
  }

  /** Resolves to undefined if the key `mark` shows that the entry was appended before. */
  #append(sealAfter: (head: Head | undefined, now: string) => Sealed, mark?: string): Promise<Link | undefined> {
    const settings = [this.#maxEntries, Number(this.#isCopied), ` ${DECISION_ACTIONS.join(' ')} `];
    const attempt = async (n: string, { text, hash, content }: Sealed) => {
      const once = mark === undefined ? [] : [content ?? '', mark];
      return (await this.#run(APPEND, n, text, hash, ...settings, ...once)) as [number, string, string, number];
    };
    const appended = this.#tail.then(async () => {
      let [, n, hash, now] = await attempt('0', { text: '', hash: '' });
      for (let tries = 0; tries < TRIES; tries++) {
        const sealed = sealAfter(n === '0' ? undefined : { n: Number(n), hash }, new Date(now).toISOString());
        const reply = await attempt(n, sealed);
        if (reply[0] !== 0) return reply[0] === 1 ? { id: reply[1], ...sealed } : undefined;
        [, n, hash, now] = reply;
      }
      throw StoreUnavailable('journal: too many concurrent writers');
    });
    this.#tail = appended.catch(() => undefined);
    return appended;
  }

  #run(script: Script, ...args: readonly Argument[]): Promise<Reply> {
    const { journal, journalHead, keptDecisions } = this.#keys;
    return runScript(this.#redis, script, [journal, journalHead, keptDecisions, ...args]);
  }

  async read(read: JournalRead): Promise<readonly JournalEntry[]> {
    await this.flush();
    return (await this.page(read)).map(toEntry);
  }

  /** Like read(), but returns the entries as they are stored. */
  async page({ after, before, limit }: JournalRead): Promise<Link[]> {
    const range = (key: string) =>
      callStore(() =>
        after === undefined
          ? this.#redis.xrevrange(key, before === undefined ? '+' : `(${before}`, '-', 'COUNT', limit)
          : this.#redis.xrange(key, `(${after}`, '+', 'COUNT', limit),
      );
    // In this order, a decision that moves between the two reads is found twice rather than missed.
    const [recent, kept] = await Promise.all([range(this.#keys.journal), range(this.#keys.keptDecisions)]);
    const byId = new Map([...kept.map((one) => toLink(one, true)), ...recent.map((one) => toLink(one, false))]);
    const links = [...byId.values()].sort((a, b) => compareIds(a.id, b.id));
    return after === undefined ? links.slice(-limit) : links.slice(0, limit);
  }

  async expire(before: number): Promise<boolean> {
    return before > 0 && (await this.#run(MAINTAIN, 'expire', before, PAGE)) === 1;
  }

  async markCopied(id: string): Promise<void> {
    await this.#run(MAINTAIN, 'copied', id);
  }

  async verify(anchors: readonly Head[] = [], onProgress?: OnProgress): Promise<Verdict> {
    const walk = new ChainWalk(await this.head(), anchors);
    await walk.follow(this.links(onProgress));
    return walk.end(await this.trimmed());
  }

  /** The number of the last entry that was removed because of its age or the journal's length. */
  async trimmed(): Promise<number> {
    const { journal, journalHead } = this.#keys;
    const [recorded, length, [oldest]] = await callStore(() =>
      Promise.all([
        this.#redis.hget(journalHead, 'trimmed'),
        this.#redis.xlen(journal),
        this.#redis.xrange(journal, '-', '+', 'COUNT', 1),
      ]),
    );
    // A full journal that was trimmed before 0.2 has no record of that.
    const first = length >= this.#maxEntries ? readPlace(oldest?.[1][1] ?? '')?.n : undefined;
    return Math.max(Number(recorded), (first ?? 1) - 1);
  }

  async head(): Promise<Head | undefined> {
    const [n, hash] = await callStore(() => this.#redis.hmget(this.#keys.journalHead, 'n', 'hash'));
    return n === null || n === undefined ? undefined : { n: Number(n), hash: hash ?? '' };
  }

  async *links(onProgress?: OnProgress): AsyncGenerator<Link> {
    await this.flush();
    const streams = onProgress === undefined ? [] : [this.#keys.journal, this.#keys.keptDecisions];
    const [recent = 0, kept = 0] = await callStore(() => Promise.all(streams.map((key) => this.#redis.xlen(key))));
    let read = 0;
    for (let after = '0-0'; ;) {
      const page = await this.page({ after, limit: PAGE });
      read += page.length;
      onProgress?.(read, recent + kept);
      yield* page;
      if (page.length < PAGE) return;
      after = page.at(-1)!.id;
    }
  }
}

function toLink([id, [, text = '', , hash, , content]]: [string, string[]], isKept: boolean): [string, Link] {
  return [id, { id, text, hash, content, isKept }];
}

const callStore = <T>(command: () => Promise<T>): Promise<T> => withStoreErrors(command, 'journal');
