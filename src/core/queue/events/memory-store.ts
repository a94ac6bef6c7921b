// The event feed in memory: a list with the same numbers and ids as the stream in Redis.

import type { Clock } from '../../../base/time/clock.js';
import { followNumber, GAP, instanceOf, placeOf, trimmedText } from './rules.js';
import type { FeedEntry, FeedPlace, FeedStore, NewFeedEvent } from './store.js';

const WAIT_MS = 2000;
/** See src/core/queue/events/append.lua for the reason. */
const MAX_SOURCES = 10_000;
const MAX_SEEN = 2000;
const MAX_MISSING = 32;

export class MemoryFeed implements FeedStore {
  readonly #clock: Clock;
  readonly #max: number;
  readonly #entries: FeedEntry[] = [];
  /** The most recently active source comes last. */
  readonly #numbers = new Map<string, readonly number[]>();
  readonly #seen = new Set<string>();
  readonly #missing = new Set<string>();
  readonly #waiting = new Set<() => void>();
  #seq = 0;

  constructor(clock: Clock, max = 100_000) {
    this.#clock = clock;
    this.#max = max;
  }

  async append(events: readonly NewFeedEvent[]): Promise<void> {
    for (const event of events) if (this.#isWanted(event)) this.#add(event.event, event.text);
    this.#entries.splice(0, Math.max(0, this.#entries.length - this.#max));
    trim(this.#seen, MAX_SEEN);
    trim(this.#missing, MAX_SEEN);
    trim(this.#numbers, MAX_SOURCES);
    for (const wake of this.#waiting) wake();
  }

  #isWanted({ source = '', number, digest, redelivered }: NewFeedEvent): boolean {
    if (number !== undefined) return this.#isWantedOf(source, number, redelivered);
    if (digest === undefined) return true;
    return !(putLast(digest, this.#seen) && redelivered);
  }

  #isWantedOf(source: string, number: number, redelivered: boolean): boolean {
    const { lasts, isBehind, lostAfter } = followNumber(this.#numbers.get(source) ?? [], number);
    if (isBehind) return this.#missing.delete(`${source} ${number}`) || !redelivered;
    if (lostAfter !== undefined) {
      const from = Math.max(lostAfter + 1, number - MAX_MISSING);
      for (let missing = from; missing < number; missing++) putLast(`${source} ${missing}`, this.#missing);
      const lost = { source: instanceOf(source), lost: number - lostAfter - 1 };
      this.#add(GAP, JSON.stringify({ event: GAP, reason: 'lost', ...lost }));
    }
    this.#numbers.delete(source);
    this.#numbers.set(source, lasts);
    return true;
  }

  #add(event: string, text: string): void {
    this.#seq += 1;
    this.#entries.push({ id: `${this.#seq}-${this.#clock.now()}`, seq: this.#seq, event, text });
  }

  async read(after: string, limit: number): Promise<readonly FeedEntry[] | 'lost'> {
    if (after.includes('-')) {
      const at = this.#entries.findIndex(({ id }) => id === after);
      return at < 0 ? 'lost' : this.#entries.slice(at + 1, at + 1 + limit);
    }
    return this.#entries.filter(({ seq }) => seq > Number(after)).slice(0, limit);
  }

  async wait(after: string, signal: AbortSignal): Promise<void> {
    if (signal.aborted) return;
    const found = await this.read(after, 1);
    if (found === 'lost' || found.length > 0 || signal.aborted) return;
    await new Promise<void>((resolve) => {
      const cancel = this.#clock.after(WAIT_MS, () => wake(), 'poll');
      const wake = (): void => {
        cancel();
        this.#waiting.delete(wake);
        signal.removeEventListener('abort', wake);
        resolve();
      };
      signal.addEventListener('abort', wake);
      this.#waiting.add(wake);
    });
  }

  async place(seen: string): Promise<FeedPlace> {
    const [first, last] = [this.#entries[0], this.#entries.at(-1)];
    const there = this.#entries.find(({ seq }) => String(seq) === seen.split('-', 1)[0]);
    return placeOf(seen, {
      ...(first === undefined ? {} : { first: first.id }),
      ...(last === undefined ? {} : { last: last.id }),
      ...(there === undefined ? {} : { there: there.id }),
    });
  }

  async trim(before: number, dryRun = false): Promise<number> {
    const kept = this.#entries.findIndex(({ id }) => Number(id.split('-')[1]) >= before);
    const old = kept < 0 ? [...this.#entries] : this.#entries.slice(0, kept);
    const newest = old.at(-1);
    if (!dryRun && newest !== undefined) {
      this.#entries.splice(0, old.length);
      if (kept < 0) this.#entries.push({ ...newest, event: GAP, text: trimmedText(newest.seq) });
    }
    return old.filter(({ seq, text }) => text !== trimmedText(seq)).length;
  }

  /** Wakes all waiting readers. */
  async close(): Promise<void> {
    for (const wake of this.#waiting) wake();
  }
}

/** Moves the item to the end of the set, and returns whether it was already present. */
function putLast(what: string, all: Set<string>): boolean {
  const was = all.delete(what);
  all.add(what);
  return was;
}

/** Removes the oldest entries until the size is within the limit. */
function trim(all: Set<string> | Map<string, unknown>, max: number): void {
  for (const first of all.keys()) {
    if (all.size <= max) return;
    all.delete(first);
  }
}
