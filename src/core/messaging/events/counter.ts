// The base class of counters over the event feed. They run in the process that collects the feed, off the task path.

import { type FailureEmitter, type Loop, repeat } from '../../../base/async/service.js';
import type { Clock } from '../../../base/time/clock.js';

const EVERY_MS = 1000;

/** An event as stored in the feed. */
export interface CountedEvent {
  readonly event: string;
  /** JSON. */
  readonly text: string;
  /** A redelivered event may already have been counted. */
  readonly redelivered: boolean;
}

export abstract class EventCounter {
  readonly #loop: Loop;

  constructor(name: string, deps: { readonly clock: Clock; readonly emitter: FailureEmitter }) {
    const { clock, emitter } = deps;
    this.#loop = repeat(name, () => this.store(), {
      clock,
      emitter,
      everyMs: EVERY_MS,
      startsWithWait: true,
      stopWaits: true,
      reportsOnce: true,
    });
  }

  abstract count(events: readonly CountedEvent[]): void;
  /** Stores what was counted since the last call. */
  protected abstract store(): Promise<void>;

  start(): void {
    void this.#loop.start();
  }

  /** Flushes the remaining counts, which are lost if the flush fails. */
  async stop(): Promise<void> {
    await this.#loop.stop();
    await this.store().catch(() => undefined);
  }
}
