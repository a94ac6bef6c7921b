// Readers of the event feed. One loop per process tails the feed and caches recent entries. Each reader keeps its own
// position and reads from the store when it falls behind, so slow readers cost no memory and returning readers miss
// nothing.

import { RETRY_DELAY_MS } from '../../../base/async/retry-call.js';
import { reportFailure } from '../../../base/async/service.js';
import { pause } from '../../../base/async/within.js';
import { stringBytes } from '../../../base/cache.js';
import { type Clock, sleep } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';
import type { FeedEntry, FeedStore } from './redis-store.js';
import type { FeedGap, FeedPlace } from './rules.js';

/** What a reader gets: entries in order, or a gap. */
export type FeedUpdate =
  | { readonly kind: 'entries'; readonly entries: readonly FeedEntry[] }
  | { readonly kind: 'gap'; readonly gap: FeedGap; readonly after: string }
  /** No event arrived for a while. `after` is the last entry read. */
  | { readonly kind: 'quiet'; readonly after: string };

export interface FeedReaderDeps {
  readonly feed: FeedStore;
  readonly clock: Clock;
  readonly emitter: Emitter;
  /** The idle time after which 'quiet' is reported. Default 15 s. */
  readonly quietMs?: number;
}

/** Entries per read: at most about 4 MB. */
const BATCH = 256;
/** A reader that is further behind reads from the store. */
const MAX_RECENT = 2048;
const MAX_RECENT_BYTES = 16 * 1024 * 1024;
const QUIET_MS = 15_000;

export class FeedReader {
  readonly #deps: FeedReaderDeps;
  /** The last entries, without gaps. */
  #recent: FeedEntry[] = [];
  readonly #waiting = new Set<() => void>();
  #readers = 0;
  #following = false;
  /** Aborts when the last reader leaves. */
  #ending = new AbortController();
  /** Counts how often the loop started at the end of the feed. Earlier events are not in `#recent`. */
  #starts = 0;
  /** Counts wake-ups, so that a reader notices events which came while it was reading. */
  #turn = 0;

  constructor(deps: FeedReaderDeps) {
    this.#deps = deps;
  }

  /** Yields everything from a position on, until the signal aborts. Waits while the store is unavailable. */
  async *follow(from: FeedPlace, signal: AbortSignal): AsyncGenerator<FeedUpdate, void> {
    const leave = this.#join(signal);
    try {
      let place = from;
      for (;;) {
        const { gap, after } = place;
        if (gap !== undefined) yield { kind: 'gap', gap, after };
        place = { after };
        if (signal.aborted) return;
        const turn = this.#turn;
        const entries = await this.#after(after);
        if (entries === undefined) continue;
        if (entries === 'lost') place = await this.#placeWithRetry(after, signal);
        else if (entries.length > 0) {
          yield { kind: 'entries', entries };
          place = { after: entries.at(-1)!.id };
        } else if ((await this.#more(signal, turn)) === 'quiet') yield { kind: 'quiet', after };
      }
    } finally {
      leave();
    }
  }

  /**
   * Yields the newest selected event, at most once per `everyMs`, and drops earlier ones. This is cheap at any event
   * rate, and suits readers that only need to know that something happened. Yields 'skipped' if some events were not
   * examined, because too many arrived or the loop restarted.
   */
  async *newest(
    select: (entries: readonly FeedEntry[], signal: AbortSignal) => Promise<readonly FeedEntry[]>,
    everyMs: number,
    signal: AbortSignal,
  ): AsyncGenerator<FeedEntry | 'skipped', void> {
    const leave = this.#join(signal);
    try {
      let seen = this.#recent.at(-1);
      let starts = this.#starts;
      while (!signal.aborted) {
        const turn = this.#turn;
        const recent = this.#recent;
        const at = seen === undefined ? -1 : seen.seq - (recent[0]?.seq ?? 0);
        const isKnown = starts === this.#starts && (seen === undefined || recent[at] === seen);
        seen = recent.at(-1);
        starts = this.#starts;
        const found = isKnown ? (await select(recent.slice(at + 1), signal)).at(-1) : 'skipped';
        if (found === undefined) await this.#more(signal, turn);
        else {
          yield found;
          // The signal aborts when the client changes its filter or disconnects.
          await pause(this.#deps.clock, everyMs, signal);
        }
      }
    } finally {
      leave();
    }
  }

  /** Registers a reader and returns a function that unregisters it. The tailing loop runs while there are readers. */
  #join(signal: AbortSignal): () => void {
    const wake = (): void => this.#wake();
    signal.addEventListener('abort', wake);
    this.#readers += 1;
    void this.#tail();
    return () => {
      signal.removeEventListener('abort', wake);
      this.#readers -= 1;
      if (this.#readers === 0) this.#ending.abort();
    };
  }

  /** Resolves to undefined, after a delay, if the store is unavailable. */
  async #after(after: string): Promise<readonly FeedEntry[] | 'lost' | undefined> {
    const [oldest] = this.#recent;
    // A bare seq refers to an entry that does not exist, so it cannot be in the cache.
    const at = oldest === undefined || !after.includes('-') ? -1 : Number(after.split('-', 1)[0]) - oldest.seq;
    if (this.#recent[at]?.id === after) return this.#recent.slice(at + 1, at + 1 + BATCH);
    try {
      return await this.#deps.feed.read(after, BATCH);
    } catch (error) {
      this.#fail(error);
      await this.#pause();
      return undefined;
    }
  }

  async #placeWithRetry(after: string, signal: AbortSignal): ReturnType<FeedStore['place']> {
    for (;;) {
      try {
        return await this.#deps.feed.place(after);
      } catch (error) {
        this.#fail(error);
        if (signal.aborted) return { after };
        await this.#pause();
      }
    }
  }

  /** Waits for a wake-up after `turn`, for the signal to abort, or for the quiet period to pass. */
  #more(signal: AbortSignal, turn: number): Promise<'quiet' | 'woken'> {
    if (signal.aborted || turn !== this.#turn) return Promise.resolve('woken');
    return new Promise((resolve) => {
      const cancel = this.#deps.clock.after(this.#deps.quietMs ?? QUIET_MS, () => {
        this.#waiting.delete(woken);
        resolve('quiet');
      });
      const woken = (): void => {
        cancel();
        resolve('woken');
      };
      this.#waiting.add(woken);
    });
  }

  #wake(): void {
    this.#turn += 1;
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const woken of waiting) woken();
  }

  /** Runs while there are readers. */
  async #tail(): Promise<void> {
    if (this.#following) return;
    this.#following = true;
    this.#ending = new AbortController();
    const { signal } = this.#ending;
    const { feed } = this.#deps;
    let after: string | undefined;
    while (!signal.aborted) {
      try {
        if (after === undefined) {
          after = (await feed.place('now')).after;
          this.#starts += 1;
          // Wake the readers, so that they fetch events that arrived before this point.
          this.#wake();
        }
        await feed.wait(after, signal);
        const entries = await feed.read(after, BATCH);
        if (entries === 'lost') {
          // The store was flushed or rolled back, so each reader must find its position again.
          after = undefined;
          this.#recent = [];
        } else if (entries.length > 0) {
          after = entries.at(-1)!.id;
          this.#recent.push(...entries);
          this.#trim();
          this.#wake();
        }
      } catch (error) {
        if (signal.aborted) break;
        this.#fail(error);
        await this.#pause();
      }
    }
    this.#recent = [];
    this.#following = false;
    // A new reader came while the loop was ending.
    if (this.#readers > 0) void this.#tail();
  }

  #trim(): void {
    let bytes = 0;
    const newestExcess = this.#recent.findLastIndex(({ text }) => {
      bytes += stringBytes(text);
      return bytes > MAX_RECENT_BYTES;
    });
    this.#recent.splice(0, Math.max(newestExcess + 1, this.#recent.length - MAX_RECENT));
  }

  #fail(error: unknown): void {
    reportFailure(this.#deps.emitter, 'feed reader', error);
  }

  #pause(): Promise<void> {
    return sleep(this.#deps.clock, RETRY_DELAY_MS);
  }
}
