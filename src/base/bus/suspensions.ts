// Suspends reading from a queue that makes the broker fail. A get or a consumer on a quorum queue without a leader
// closes the whole connection, and the broker then redelivers all unacknowledged messages of the other queues.
import { exponentialMs } from '../async/backoff.js';
import { BrokerUnavailable } from '../errors/errors.js';
import { MusterError } from '../errors/muster-error.js';
import { isBrokerFault } from '../net/broker-reasons.js';
import type { Clock } from '../time/clock.js';
import type { Connection } from './connection.js';
import type { Declarer } from './declarer.js';

// The time doubles after each failure.
const SUSPEND_MS = 1000;
const MAX_SUSPEND_MS = 30_000;

interface Suspension {
  readonly why: string;
  readonly ms: number;
  readonly until: number;
}

export class QueueSuspensions {
  readonly #connection: Connection;
  readonly #declarer: Declarer;
  readonly #clock: Clock;
  readonly #suspended = new Map<string, Suspension>();
  /** The basic.consume calls in progress. */
  readonly #subscribing = new Set<{ readonly queue: string }>();
  /** Ends each inspection in progress. */
  readonly #inspections = new Set<() => void>();
  #lastTrial: Promise<unknown> = Promise.resolve();

  constructor(connection: Connection, declarer: Declarer, clock: Clock) {
    this.#connection = connection;
    this.#declarer = declarer;
    this.#clock = clock;
  }

  /**
   * The broker names the queue of a failed get, but not that of a failed consumer. All candidates therefore get an
   * immediate trial, which finds the broken one.
   */
  lost(why: string): void {
    for (const interrupt of this.#inspections) interrupt();
    if (!isBrokerFault(why)) return;
    const named = /Cannot get a message from .*queue '([^']+)' in vhost/.exec(why)?.[1];
    const queues = named === undefined ? [...this.#subscribing].map(({ queue }) => queue) : [named];
    for (const queue of new Set(queues)) {
      const isCandidate = named === undefined && !this.#suspended.has(queue);
      if (isCandidate) this.#suspended.set(queue, { why, ms: 0, until: this.#clock.monotonic() });
      else this.#suspend(queue, why);
    }
  }

  #suspend(queue: string, why: string): void {
    const ms = Math.max(SUSPEND_MS, exponentialMs(this.#suspended.get(queue)?.ms ?? 0, MAX_SUSPEND_MS, 1));
    this.#suspended.set(queue, { why, ms, until: this.#clock.monotonic() + ms });
  }

  /** Runs `read`, or rejects with BROKER_UNAVAILABLE and `details.queue` while the queue is suspended. */
  read<T>(queue: string, read: () => Promise<T>): Promise<T> {
    if (!this.#suspended.has(queue)) return read();
    return this.#checkRecovered(queue).then(() => {
      // One trial at a time, so that a healthy queue is not suspended again together with a broken one.
      const trial = this.#lastTrial.then(() => this.#try(queue, read));
      this.#lastTrial = trial.catch(() => undefined);
      return trial;
    });
  }

  async #try<T>(queue: string, read: () => Promise<T>): Promise<T> {
    await this.#checkRecovered(queue);
    try {
      const result = await read();
      this.#suspended.delete(queue);
      return result;
    } catch (error) {
      // Without a new suspension, every waiting reader would wait for its own timeout in turn. If the connection is
      // lost, lost() has decided already.
      const suspension = this.#suspended.get(queue);
      const isUnanswered =
        error instanceof MusterError && error.code === 'BROKER_UNAVAILABLE' && this.#connection.state !== 'connecting';
      if (isUnanswered && suspension !== undefined) this.#suspend(queue, suspension.why);
      throw error;
    }
  }

  /** Marks the queue as a candidate for lost() until `consuming` is settled. */
  async subscribing<T>(queue: string, consuming: Promise<T>): Promise<T> {
    const call = { queue };
    this.#subscribing.add(call);
    try {
      return await consuming;
    } finally {
      this.#subscribing.delete(call);
    }
  }

  /** A queue without a leader reports no messages and no consumers, so either one ends the suspension early. */
  async #checkRecovered(queue: string): Promise<void> {
    const suspension = this.#suspended.get(queue);
    if (suspension === undefined) return;
    const { where, state: connection } = this.#connection;
    const unavailable = (): Error =>
      BrokerUnavailable(where, `${suspension.why} (queue '${queue}')`, { details: { queue } });
    // A trial must not fail or delay the restoration of the other consumers.
    if (connection === 'connecting') throw unavailable();
    if (this.#clock.monotonic() >= suspension.until) return;
    if (await this.#mayLackLeader(queue)) throw unavailable();
  }

  /**
   * Resolves to true as soon as the connection is lost. The inspection then waits for the reconnect, and the reconnect
   * waits for every consumer that is starting.
   */
  #mayLackLeader(queue: string): Promise<boolean> {
    return new Promise((resolve, reject) => {
      const interrupt = (): void => resolve(true);
      this.#inspections.add(interrupt);
      this.#declarer
        .inspect(queue)
        .then((state) => resolve(state?.messages === 0 && state.consumers === 0), reject)
        .finally(() => this.#inspections.delete(interrupt));
    });
  }
}
