// Counts the tasks that end in this process, per minute. Each process stores its own counts, and readers add them up. A
// process that is killed loses those of its last second.

import { type FailureEmitter, type Loop, repeat } from '../../../base/async/service.js';
import type { Clock, Names } from '../../../base/time/clock.js';
import type { EmittedRecord } from '../../../core/catalog.js';
import type { ThroughputStore } from './redis-store.js';
import { addCounts, bucketOf, nothing } from './rules.js';
import { ALL, type Counts, KEPT_MS, MINUTE_MS } from './store.js';

const STORE_MS = 1000;
/** Beyond this many capabilities, events count only toward the total. */
const MAX_CAPABILITIES = 200;

type Counted = Extract<EmittedRecord, { event: 'task.completed' | 'task.dead' | 'task.retrying' | 'task.tool_failed' }>;

interface Minute {
  readonly counter: string;
  readonly counts: Map<string, Counts>;
  /** Capabilities whose counts are not stored yet. */
  readonly changed: Set<string>;
}

export interface CounterDeps {
  readonly store: ThroughputStore;
  readonly clock: Clock;
  readonly names: Names;
  readonly emitter: FailureEmitter;
}

export class ThroughputCounter {
  readonly #deps: CounterDeps;
  readonly #minutes = new Map<number, Minute>();
  readonly #loop: Loop;

  constructor(deps: CounterDeps) {
    this.#deps = deps;
    const options = { ...deps, everyMs: STORE_MS, startsWithWait: true, stopWaits: true, reportsOnce: true };
    this.#loop = repeat('throughput', () => this.#store(), options);
    void this.#loop.start();
  }

  count(record: Counted): void {
    // A compensation that completes is no success of its workflow.
    if ('undoes' in record && record.undoes !== undefined) return;
    const { clock, names } = this.#deps;
    const newMinute = (): Minute => ({ counter: names.name(6), counts: new Map(), changed: new Set() });
    const minute = this.#minutes.getOrInsertComputed(Math.floor(clock.now() / MINUTE_MS), newMinute);
    const isListed = minute.counts.has(record.capability) || minute.counts.size <= MAX_CAPABILITIES;
    const counts = countsOf(record);
    for (const name of isListed ? [ALL, record.capability] : [ALL]) {
      addCounts(minute.counts, name, counts);
      minute.changed.add(name);
    }
  }

  /** Stores the remaining counts. Rejects with STORE_UNAVAILABLE. */
  async stop(): Promise<void> {
    await this.#loop.stop();
    await this.#store();
  }

  async #store(): Promise<void> {
    const { store, clock } = this.#deps;
    for (const [minute, { counter, counts, changed }] of this.#minutes) {
      const ageMs = clock.now() - minute * MINUTE_MS;
      if (ageMs > (changed.size === 0 ? MINUTE_MS : KEPT_MS)) {
        this.#minutes.delete(minute);
        continue;
      }
      const some = new Map([...changed].map((name) => [name, counts.get(name)!]));
      changed.clear();
      await store.put({ minute, counter, counts: some }).catch((error) => {
        for (const name of some.keys()) changed.add(name);
        throw error;
      });
    }
  }
}

function countsOf(record: Counted): Counts {
  switch (record.event) {
    case 'task.completed':
      return { ...nothing(), completed: 1, durations: new Map([[bucketOf(record.duration_ms), 1]]) };
    case 'task.dead':
      return { ...nothing(), dead: 1, fallen: record.reason === 'dependency_failed' ? 1 : 0 };
    case 'task.retrying':
      return { ...nothing(), retried: 1 };
    case 'task.tool_failed':
      return { ...nothing(), toolErrors: 1 };
  }
}
