// The event feed: recent events, numbered consecutively so that a reader can resume. It is a stream whose ids are
// '<seq>-<ms>', assigned by append.lua.

import type { Redis } from 'ioredis';
import { deferred } from '../../../base/async/deferred.js';
import { Memoized } from '../../../base/async/memoized.js';
import { readAll } from '../../../base/redis/commands.js';
import { loadScript, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { CoreKeys } from '../../catalog.js';
import type { FeedPlace } from './rules.js';
import { placeOf, seqOf } from './rules.js';

/** A stored event. */
export interface FeedEntry {
  /** '<seq>-<ms when stored>'. Two different ids with the same seq indicate that the store was rolled back. */
  readonly id: string;
  /** Increases by one with each entry. */
  readonly seq: number;
  /** The event's name, such as 'task.completed'. */
  readonly event: string;
  /** The event as JSON, on one line. */
  readonly text: string;
}

export interface NewFeedEvent {
  readonly event: string;
  readonly text: string;
  /** The emitter (see sourceOf() in rules.ts) and its sequence number, used to detect missing events. */
  readonly source?: string;
  readonly number?: number;
  /** Identifies an event without a number. */
  readonly digest?: string;
  /** The event may already be stored, in which case it is dropped. */
  readonly redelivered: boolean;
}

const APPEND = loadScript('core/messaging/events', 'append');
const TRIM = loadScript('core/messaging/events', 'trim');
/** Shorter than the time after which a silent connection counts as dead. */
const WAIT_MS = 2000;
/** The largest second part of an id: a position after every entry with that seq. */
const END = '18446744073709551615';

/** @internal */
export interface FeedStoreOptions {
  /** About how many entries to keep. */
  readonly length: number;
  /** Opens a connection for blocking reads. */
  readonly connect: () => Promise<Redis>;
}

/** Rejects with STORE_UNAVAILABLE. */
export class FeedStore {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;
  readonly #options: FeedStoreOptions;
  /** A separate connection, since a blocking read holds it up. */
  readonly #waiting: Memoized<Redis>;

  /** @internal */
  constructor(redis: Redis, keys: CoreKeys, options: FeedStoreOptions) {
    this.#redis = redis;
    this.#keys = keys;
    this.#options = options;
    this.#waiting = new Memoized(options.connect);
  }

  /** Appends events in order. Inserts a 'gap' event where a source's numbers skip. */
  async append(events: readonly NewFeedEvent[]): Promise<void> {
    const args = events.flatMap(({ event, text, source, number, digest, redelivered }) => [
      event,
      text,
      source ?? '',
      number ?? '',
      digest ?? '',
      redelivered ? 1 : 0,
    ]);
    await runScript(this.#redis, APPEND, [this.#keys.prefix, this.#options.length, ...args]);
  }

  /**
   * The entries after `after`, oldest first. Returns 'lost' if that entry does not exist; call place() then. A bare seq
   * is not checked.
   */
  async read(after: string, limit: number): Promise<readonly FeedEntry[] | 'lost'> {
    const isEntry = after.includes('-');
    // Include the entry itself: if it is missing, the stream was replaced and later entries do not follow from it.
    const from = isEntry ? after : `(${after}-${END}`;
    const found = await callStore(() =>
      this.#redis.xrange(this.#keys.feed, from, '+', 'COUNT', limit + (isEntry ? 1 : 0)),
    );
    if (!isEntry) return found.map(toEntry);
    return found[0]?.[0] === after ? found.slice(1).map(toEntry) : 'lost';
  }

  /** Resolves when there may be entries after `after`, when the signal aborts, or after about two seconds. */
  async wait(after: string, signal: AbortSignal): Promise<void> {
    if (signal.aborted) return;
    const { promise: abort, resolve: aborted } = deferred();
    signal.addEventListener('abort', aborted);
    try {
      await Promise.race([this.#waitHere(after), abort]);
    } finally {
      signal.removeEventListener('abort', aborted);
    }
  }

  async #waitHere(after: string): Promise<void> {
    const id = after.includes('-') ? after : `${after}-${END}`;
    await callStore(async () => {
      const redis = await this.#waiting.get();
      await redis.xread('COUNT', 1, 'BLOCK', WAIT_MS, 'STREAMS', this.#keys.feed, id);
    });
  }

  /** Where a reader continues after an entry's id, a seq alone (0: from the beginning), or 'now' (only new events). */
  async place(seen: string): Promise<FeedPlace> {
    const key = this.#keys.feed;
    const seq = seen === 'now' ? 0 : seqOf(seen);
    // In one transaction: if the stream is trimmed in between, the oldest entry could be newer than the newest.
    const answers = await readAll(this.#redis, this.#keys.prefix, [
      ['XRANGE', key, '-', '+', 'COUNT', 1],
      ['XREVRANGE', key, '+', '-', 'COUNT', 1],
      ['XRANGE', key, `${seq}-0`, `${seq}-${END}`, 'COUNT', 1],
    ]);
    const [first, last, there] = answers.map((found) => (found as [string][])[0]?.[0]);
    return placeOf(seen, {
      first,
      last,
      there,
    });
  }

  /**
   * Deletes the events stored before a time in ms, and resolves to their number. If that includes the newest, a 'gap'
   * event takes its place. `dryRun`: only counts them.
   */
  async trim(before: number, dryRun = false): Promise<number> {
    return (await runScript(this.#redis, TRIM, [this.#keys.prefix, before, dryRun ? 1 : 0])) as number;
  }

  async close(): Promise<void> {
    const redis = await this.#waiting.made?.catch(() => undefined);
    redis?.disconnect();
  }
}

function toEntry([id, [, event, , text]]: [string, string[]]): FeedEntry {
  return { id, seq: seqOf(id), event: event!, text: text! };
}

const callStore = <T>(command: () => Promise<T>): Promise<T> => withStoreErrors(command, 'feed');
