// Counts task events per minute. Runs in the process that collects the event feed, off the task path.

import type { FailureEmitter } from '../../../base/async/service.js';
import type { Clock, Names } from '../../../base/time/clock.js';
import { type CountedEvent, EventCounter } from '../../../core/messaging/events/counter.js';
import { type EventData, parseEvent } from '../../../core/messaging/events/parse-event.js';
import type { ThroughputStore } from './redis-store.js';
import { addCounts, bucketOf, nothing } from './rules.js';
import { ALL, type Counts, KEPT_MS, MINUTE_MS } from './store.js';

/** Beyond this many capabilities, events count only toward the total. */
const MAX_CAPABILITIES = 200;
/** A minute is evicted after this long without events. Its late events are stored under a new counter id. */
const EVICT_MS = 2 * MINUTE_MS;

interface Minute {
  readonly counter: string;
  readonly counts: Map<string, Counts>;
  /** Capabilities whose counts are not stored yet. */
  readonly changed: Set<string>;
  changedAt: number;
}

export interface CounterDeps {
  readonly store: ThroughputStore;
  readonly clock: Clock;
  readonly names: Names;
  readonly emitter: FailureEmitter;
}

export class ThroughputCounter extends EventCounter {
  readonly #deps: CounterDeps;
  readonly #minutes = new Map<number, Minute>();

  constructor(deps: CounterDeps) {
    super('throughput', deps);
    this.#deps = deps;
  }

  count(events: readonly CountedEvent[]): void {
    for (const counted of events) {
      const { event, redelivered } = counted;
      const read = redelivered ? undefined : READ[event];
      if (read === undefined) continue;
      const data = parseEvent(counted);
      const { capability, at, undoes } = data;
      if (undoes !== undefined) continue;
      if (typeof capability === 'string') this.#add(Date.parse(String(at)), capability, read(data));
    }
  }

  /** `atMs` comes from the emitter's clock, which may be wrong. */
  #add(atMs: number, capability: string | undefined, counts: Counts): void {
    const { clock, names } = this.#deps;
    const now = clock.now();
    const number = Math.floor((atMs > now - KEPT_MS && atMs <= now ? atMs : now) / MINUTE_MS);
    const newMinute = (): Minute => ({ counter: names.name(6), counts: new Map(), changed: new Set(), changedAt: 0 });
    const minute = this.#minutes.getOrInsertComputed(number, newMinute);
    minute.changedAt = clock.monotonic();
    const isListed =
      capability !== undefined && (minute.counts.has(capability) || minute.counts.size <= MAX_CAPABILITIES);
    for (const name of isListed ? [ALL, capability] : [ALL]) {
      addCounts(minute.counts, name, counts);
      minute.changed.add(name);
    }
  }

  protected async store(): Promise<void> {
    const { store, clock } = this.#deps;
    // A stored total of 0 distinguishes an idle minute from one that no process has counted.
    if (!this.#minutes.has(Math.floor(clock.now() / MINUTE_MS))) this.#add(clock.now(), undefined, nothing());
    for (const [minute, { counter, counts, changed, changedAt }] of this.#minutes) {
      const names = [...changed];
      if (names.length > 0) {
        changed.clear();
        const some = new Map(names.map((name) => [name, counts.get(name)!]));
        await store.put({ minute, counter, counts: some }).catch((error) => {
          for (const name of names) changed.add(name);
          throw error;
        });
      } else if (clock.monotonic() - changedAt > EVICT_MS) this.#minutes.delete(minute);
    }
  }
}

/** Converts events to counts, by event name. */
const READ: Readonly<Record<string, (data: EventData) => Counts>> = {
  'task.completed': ({ duration_ms: ms }) => ({
    ...nothing(),
    completed: 1,
    durations: new Map(typeof ms === 'number' && ms >= 0 ? [[bucketOf(ms), 1]] : []),
  }),
  'task.dead': ({ reason }) => ({ ...nothing(), dead: 1, fallen: reason === 'dependency_failed' ? 1 : 0 }),
  'task.retrying': () => ({ ...nothing(), retried: 1 }),
  'task.tool_failed': () => ({ ...nothing(), toolErrors: 1 }),
};
