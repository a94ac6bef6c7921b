// Gathers the chunks and log lines of all attempts in a process, and writes them in rounds.
import { untilStored } from '../../../base/async/retry-call.js';
import type { Clock } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';
import { sizeOf } from './rules.js';
import type { Author, Change, Channel, Items, OutputStore, SegmentNote, Written } from './store.js';

/** The time between two rounds of writes. */
const ROUND_MS = 20;
/**
 * After a silence, or the end of a step, an attempt writes in consecutive rounds, so that the first tokens arrive soon. A
 * steady stream then waits for every third round: a write and its read cost as much as several tokens, and 16 updates a
 * second look continuous.
 */
const EAGER_WRITES = 3;
const STEADY_ROUNDS = 3;
/**
 * A round writes for this many attempts, or for a share of those that wait if that is more. Many streams therefore take
 * turns, with more items in each record, and Redis and the readers get a steady load instead of bursts.
 */
const ROUND_APPENDERS = 100;
const ROUND_SHARE = 1 / 7;
/** A record takes no further items above this size, so that a page of records stays small. */
export const RECORD_BYTES = 16_384;
/** A batch ends with the change that reaches either of these. */
export const BATCH_BYTES = 131_072;
const BATCH_RECORDS = 250;

export interface WriterDeps {
  readonly store: OutputStore;
  readonly clock: Clock;
  readonly emitter: Emitter;
  readonly isClosed: () => boolean;
}

export interface AppenderOptions {
  readonly maxBytes?: number;
  /** true: a write that fails in an outage is no longer retried. */
  readonly isOver: () => boolean;
}

export class OutputWriter {
  readonly #deps: WriterDeps;
  /** Longest waiting first, each with the first round in which it may write. */
  readonly #waiting = new Map<Appender, number>();
  #rounds = 0;
  #isPlanned = false;

  constructor(deps: WriterDeps) {
    this.#deps = deps;
  }

  /** An attempt may have one appender per channel, since the appender numbers the batches. */
  open(channel: Channel, author: Author, { maxBytes, isOver }: AppenderOptions): Appender {
    const { store, clock, emitter, isClosed } = this.#deps;
    const retrying = { what: `write ${channel}`, clock, emitter, isOver: () => isClosed() || isOver() };
    let batches = 0;
    return new Appender(
      channel,
      (changes) => {
        const { id, token, attempt } = author;
        const write = { channel, id, token, attempt, follows: batches, batch: ++batches, changes, maxBytes };
        return untilStored(retrying, () => store.write(write));
      },
      (appender) => this.#schedule(appender),
      clock,
    );
  }

  #schedule(appender: Appender): void {
    const every = appender.isSteady ? STEADY_ROUNDS : 1;
    // Steady streams choose the same rounds, and so share a script call.
    const round = (Math.floor(this.#rounds / every) + 1) * every;
    if (round < (this.#waiting.get(appender) ?? Number.POSITIVE_INFINITY)) this.#waiting.set(appender, round);
    this.#planRound();
  }

  #planRound(): void {
    if (this.#isPlanned || this.#waiting.size === 0) return;
    this.#isPlanned = true;
    this.#deps.clock.after(ROUND_MS, () => this.#round());
  }

  #round(): void {
    this.#isPlanned = false;
    let left = Math.max(ROUND_APPENDERS, this.#waiting.size * ROUND_SHARE);
    this.#rounds += 1;
    for (const [appender, round] of this.#waiting) {
      if (round > this.#rounds) continue;
      if (left-- <= 0) break;
      this.#waiting.delete(appender);
      appender.send();
    }
    this.#planRound();
  }
}

/** Why an appender has stopped. Everything that it had not stored is dropped. */
export type Refusal = Exclude<Written, 'stored'> | { readonly error: unknown };

interface Queued {
  readonly change:
    | Exclude<Change, Items>
    | (Omit<Items, 'items' | 'note'> & { items: string[]; note: SegmentNote | undefined });
  bytes: number;
}

/** Stores the changes of one attempt in order, with one batch in flight. */
export class Appender {
  /** The size of the items that are not stored yet. */
  pendingBytes = 0;
  refusal: Refusal | undefined;
  readonly #channel: Channel;
  readonly #write: (changes: readonly Change[]) => Promise<Written>;
  readonly #schedule: (appender: Appender) => void;
  readonly #queue: Queued[] = [];
  /** In order. `upTo`: how many changes must be stored. */
  readonly #flushes: { readonly upTo: number; readonly resolve: (refusal: Refusal | undefined) => void }[] = [];
  #stored = 0;
  #inFlight = 0;
  readonly #clock: Clock;
  /** The writes since the last flush or silence, and the time of the latest. */
  #streak = { writes: 0, at: 0 };

  constructor(
    channel: Channel,
    write: (changes: readonly Change[]) => Promise<Written>,
    schedule: (appender: Appender) => void,
    clock: Clock,
  ) {
    this.#clock = clock;
    this.#channel = channel;
    this.#write = write;
    this.#schedule = schedule;
  }

  get isSteady(): boolean {
    return this.#streak.writes >= EAGER_WRITES;
  }

  /** Never throws or waits. */
  push(change: Change): void {
    if (this.refusal !== undefined) return;
    const wasSilent = this.#queue.length === 0 && this.#clock.monotonic() - this.#streak.at > STEADY_ROUNDS * ROUND_MS;
    if (wasSilent) this.#streak.writes = 0;
    if ('discard' in change) this.#queue.push({ change, bytes: 0 });
    else this.#pushItems(change);
    this.#schedule(this);
  }

  #pushItems(change: Items): void {
    const bytes = sizeOf(change.items);
    this.pendingBytes += bytes;
    const last = this.#queue.at(-1);
    const joins = this.#channel === 'chunks' && last !== undefined && last.bytes < RECORD_BYTES;
    const { items, segment, note } = change;
    if (joins && 'items' in last.change && last.change.segment === segment) {
      for (const item of items) last.change.items.push(item);
      last.change.note = note ?? last.change.note;
      last.bytes += bytes;
    } else this.#queue.push({ change: { ...change, items: items.slice(), note }, bytes });
  }

  /** Resolves once everything pushed so far is stored, or to the reason why it never will be. Never rejects. */
  flush(): Promise<Refusal | undefined> {
    this.#streak.writes = 0;
    const pending = this.#inFlight + this.#queue.length;
    if (pending === 0) return Promise.resolve(this.refusal);
    return new Promise((resolve) => {
      this.#flushes.push({ upTo: this.#stored + pending, resolve });
      this.send();
    });
  }

  /** Starts the next batch, unless one is in flight. */
  send(): void {
    if (this.#inFlight > 0 || this.#queue.length === 0) return;
    if (this.#flushes.length === 0) this.#streak = { writes: this.#streak.writes + 1, at: this.#clock.monotonic() };
    let bytes = 0;
    while (this.#inFlight < Math.min(this.#queue.length, BATCH_RECORDS) && bytes < BATCH_BYTES)
      bytes += this.#queue[this.#inFlight++]!.bytes;
    const isBehind = this.#inFlight < this.#queue.length;
    this.#write(this.#queue.splice(0, this.#inFlight).map(({ change }) => change)).then(
      (written) => (written === 'stored' ? this.#onStored(bytes, isBehind) : this.#stop(written)),
      (error) => this.#stop({ error }),
    );
  }

  #onStored(bytes: number, isBehind: boolean): void {
    this.pendingBytes -= bytes;
    this.#stored += this.#inFlight;
    this.#inFlight = 0;
    while (this.#flushes.length > 0 && this.#flushes[0]!.upTo <= this.#stored)
      this.#flushes.shift()!.resolve(undefined);
    if (isBehind || this.#flushes.length > 0) this.send();
    else if (this.#queue.length > 0) this.#schedule(this);
  }

  #stop(refusal: Refusal): void {
    this.refusal = refusal;
    this.pendingBytes = 0;
    this.#inFlight = 0;
    this.#queue.length = 0;
    for (const { resolve } of this.#flushes.splice(0)) resolve(refusal);
  }
}
