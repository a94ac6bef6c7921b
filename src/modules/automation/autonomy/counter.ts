// Counts the tasks and runs that finished without human intervention. It runs in the
// process that collects the event feed and sees each event once. It queries the store once a second for all tasks that
// ended.

import type { FailureEmitter } from '../../../base/async/service.js';
import { splitTaskId } from '../../../base/names.js';
import type { Clock, Names } from '../../../base/time/clock.js';
import { type CountedEvent, EventCounter } from '../../../core/messaging/events/counter.js';
import { parseEvent } from '../../../core/messaging/events/parse-event.js';
import { Dependents, VOTE } from './dependents.js';
import type { AutonomyStore } from './redis-store.js';
import { addCounts, count, idsOf, SIGNAL_READERS, type Signal } from './rules.js';
import { type Counts, DAY_MS, type Series } from './store.js';

/** Bounds the backlog while the store is unavailable. Further signals are dropped. */
const MAX_SIGNALS = 100_000;
/** Signals per lookup of marks. A batch takes Redis about a millisecond. */
const MARKS_BATCH_SIZE = 5000;
/**
 * Events from different processes can be reordered: a decision may arrive after the end of its task, or before the
 * event that links it to the task. A signal is therefore counted only after this time.
 */
const REORDER_MS = 500;
/** Beyond this many series, tasks and runs count only toward the totals. */
const MAX_SERIES = 1000;

export interface CounterDeps {
  readonly store: AutonomyStore;
  readonly clock: Clock;
  readonly names: Names;
  readonly emitter: FailureEmitter;
  /** Returns the root of a task that a handler submitted, even if that happened before this counter started. */
  readonly rootOf?: (task: string) => Promise<string | undefined>;
}

export class AutonomyCounter extends EventCounter {
  readonly #deps: CounterDeps;
  readonly #counter: string;
  readonly #dependents = new Dependents();
  #signals: { readonly signal: Signal; readonly at: number }[] = [];
  #isStopping = false;
  #day = 0;
  #counts = new Map<Series, Counts>();
  #isStored = true;

  constructor(deps: CounterDeps) {
    super('autonomy', deps);
    this.#deps = deps;
    this.#counter = deps.names.name(6);
  }

  override stop(): Promise<void> {
    this.#isStopping = true;
    return super.stop();
  }

  count(events: readonly CountedEvent[]): void {
    const at = this.#deps.clock.monotonic();
    for (const event of events) {
      this.#dependents.record(event.event, () => parseEvent(event));
      const read = event.redelivered ? undefined : SIGNAL_READERS[event.event];
      const signal = read?.(parseEvent(event));
      if (signal !== undefined && this.#signals.length < MAX_SIGNALS) this.#signals.push({ signal, at });
    }
  }

  protected async store(): Promise<void> {
    const { store, clock } = this.#deps;
    const day = Math.floor(clock.now() / DAY_MS);
    if (day !== this.#day) {
      await this.#put();
      this.#day = day;
      this.#counts = new Map();
    }
    const dueAt = this.#isStopping ? Number.POSITIVE_INFINITY : clock.monotonic() - REORDER_MS;
    for (let batch = this.#nextBatch(dueAt); batch.size > 0; batch = this.#nextBatch(dueAt)) {
      const signals = await this.#withDependents([...batch]);
      const before = await store.marks(idsOf(signals));
      const counts = new Map<Series, Counts>();
      const changed = count(signals, before, counts);
      if (changed.size > 0) await store.mark(changed);
      this.#signals = this.#signals.filter(({ signal }) => !batch.has(signal));
      for (const one of signals) if (one.kind === 'end' && one.completed) this.#dependents.forget(one.id);
      for (const [series, of] of counts) this.#add(series, of);
    }
    await this.#put();
  }

  /** The oldest signals that arrived by `dueAt`, and later decisions about the tasks and runs that end among them. */
  #nextBatch(dueAt: number): ReadonlySet<Signal> {
    const due = this.#signals.slice(0, MARKS_BATCH_SIZE).filter(({ at }) => at <= dueAt);
    const batch = new Set(due.map(({ signal }) => signal));
    const ended = new Set(due.flatMap(({ signal }) => (signal.kind === 'end' ? signal.id : [])));
    const hasEnded = (id: string): boolean => ended.has(id) || ended.has(splitTaskId(id).run);
    for (const { signal } of this.#signals.slice(due.length))
      if (!isOrdered(signal) && this.#dependents.including(signal.id).some(hasEnded)) batch.add(signal);
    return batch;
  }

  /** Propagates each human action to the tasks that depend on its target. */
  async #withDependents(signals: readonly Signal[]): Promise<readonly Signal[]> {
    const first: Signal[] = [];
    const inOrder: Signal[] = [];
    for (const one of signals) {
      const { id, deed } = one;
      if (!id.startsWith(VOTE)) (isOrdered(one) ? inOrder : first).push(one);
      if (deed === undefined) continue;
      const tasks = this.#dependents.including(id).filter((each) => !each.startsWith(VOTE));
      const root = tasks.length === 0 ? undefined : await this.#deps.rootOf?.(tasks.at(-1)!);
      for (const each of new Set(root === undefined ? tasks : [...tasks, root]))
        if (each !== id)
          (one.kind === 'help' && isOrdered(one) ? inOrder : first).push({
            kind: 'help',
            id: each,
            deed,
            isIndirect: true,
          });
    }
    return [...first, ...inOrder];
  }

  #add(series: Series, counts: Counts): void {
    const isListed = this.#counts.has(series) || this.#counts.size < MAX_SERIES || !series.includes(' ');
    if (!isListed) return;
    addCounts(this.#counts, series, counts);
    this.#isStored = false;
  }

  async #put(): Promise<void> {
    if (this.#isStored) return;
    await this.#deps.store.put({ day: this.#day, counter: this.#counter, counts: this.#counts });
    this.#isStored = true;
  }
}

/** Order matters only between a task's failures and its replays. Other decisions count before any end. */
const isOrdered = ({ kind, deed }: Signal): boolean =>
  kind === 'end' || deed === 'replayed' || deed === 'edited' || deed === 'restored';
