// A task that an agent stores and starts in one step costs far less than one that a manager has stored as waiting. In a
// burst, the manager therefore reads the copies of published tasks late, and then finds most of their tasks stored.
//
// RabbitMQ does not tell a consumer how old a message is. So the manager counts the copies at intervals, and reads each
// one interval after it was first counted, or four while the agents keep up. Invariant: a copy is held back for at most
// five intervals in total.

import { reportFailure } from '../../base/async/service.js';
import { INGEST_PREFETCH } from '../../base/bus/topology.js';
import type { Cancel } from '../../base/time/clock.js';
import type { Instance } from '../instance.js';

const MAX_INTERVALS = 5;
/** This many copies in one interval are a burst. */
const BURST = INGEST_PREFETCH;
/** Longer than a repair waits for the ingest queue. */
const SUSPENDED_MS = 60_000;
const ALL = Number.POSITIVE_INFINITY;

export class HeadStart {
  /** Set if an agent had stored a task among the copies that were released last. Otherwise, later ones probably wait too. */
  areAgentsAhead = false;
  readonly #instance: Pick<Instance, 'ports' | 'emitter'>;
  readonly #queue: string;
  readonly #intervalMs: number;
  /** Copies are numbered in the order of their arrival. This is the latest. */
  #arrived = 0;
  /** The latest copy that may be read. ALL outside a burst. */
  #released = ALL;
  readonly #held: { readonly copy: number; readonly release: () => void }[] = [];
  /** Only later copies can begin a burst. Those that were counted in the queue have had their head start. */
  #counted = 0;
  /** Outside a burst: when the current interval began, on the monotonic clock. */
  #countedAt = Number.NEGATIVE_INFINITY;
  #suspendedUntil = Number.NEGATIVE_INFINITY;
  #cancelTimer: Cancel | undefined;

  constructor(instance: Pick<Instance, 'ports' | 'emitter'>, queue: string, maxMs: number) {
    this.#instance = instance;
    this.#queue = queue;
    this.#intervalMs = maxMs / MAX_INTERVALS;
  }

  /** Call it when a copy arrives. Resolves when the copy may be read, in the order of the calls. */
  wait(): Promise<void> {
    if (this.#released === ALL && this.#isBurst()) this.#nextInterval(this.#arrived, []);
    const copy = ++this.#arrived;
    return copy <= this.#released ? Promise.resolve() : new Promise((release) => this.#held.push({ copy, release }));
  }

  /** Holds back no copy for a minute. Call it when another process is waiting for this manager. */
  suspend(): void {
    this.#suspendedUntil = this.#now + SUSPENDED_MS;
    this.#cancelTimer?.();
    this.#release(ALL);
  }

  get #now(): number {
    return this.#instance.ports.clock.monotonic();
  }

  #isBurst(): boolean {
    const now = this.#now;
    if (now - this.#countedAt >= this.#intervalMs) {
      this.#counted = Math.max(this.#counted, this.#arrived);
      this.#countedAt = now;
    }
    return this.#arrived - this.#counted >= BURST && now >= this.#suspendedUntil;
  }

  /**
   * Releases the copies up to `upTo`, and counts the later ones. `counts`: those of earlier intervals that are still
   * held back, oldest first. Fewer than BURST copies for each interval end the burst after this one.
   */
  #nextInterval(upTo: number, counts: readonly number[]): void {
    const { ports, emitter } = this.#instance;
    // The copies of the first count may be old, if this manager has just begun to read.
    const isFirst = this.#released === ALL;
    const min = isFirst ? 0 : upTo + BURST * (counts.length + 1);
    if (upTo !== this.#released) this.areAgentsAhead = false;
    this.#release(upTo);
    if (upTo === ALL) return;
    let count = ALL;
    this.#cancelTimer = ports.clock.after(this.#intervalMs, () => {
      const [oldest, ...later] = [...counts, count];
      if (isFirst || !this.areAgentsAhead || count === ALL) this.#nextInterval(count, []);
      else if (later.length < MAX_INTERVALS - 2) this.#nextInterval(upTo, [oldest, ...later]);
      else this.#nextInterval(oldest, later);
    });
    ports.bus.inspect(this.#queue).then(
      (queue) => {
        this.#counted = this.#arrived + (queue?.messages ?? 0);
        if (this.#counted >= min) count = this.#counted;
      },
      (error) => reportFailure(emitter, 'ingest', error),
    );
  }

  #release(upTo: number): void {
    this.#released = upTo;
    while (this.#held.length > 0 && this.#held[0]!.copy <= upTo) this.#held.shift()!.release();
  }
}
