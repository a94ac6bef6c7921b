// Records the data of charts, from the event feed and from samples of the load. Runs in API processes, off the task
// path. Each process overwrites only its own sums, so a repeated write never counts twice.
import { type Loop, repeat, reportFailure } from '../../../../base/async/service.js';
import { NAME_PATTERN } from '../../../../base/names.js';
import { type CountedEvent, EventCounter } from '../../../../core/messaging/events/counter.js';
import { type EventData, parseEvent } from '../../../../core/messaging/events/parse-event.js';
import type { CounterDeps } from '../counter.js';
import { bucketOf } from '../rules.js';
import { KEPT_MS, MINUTE_MS } from '../store.js';
import { type ChartRange, chartRange } from './contract.js';
import { CAPABILITY, expiryOf, LABEL, MEASURE, type Measures, RANGES } from './measures.js';
import { type Group, Tally } from './tally.js';

const SAMPLE_MS = 10_000;
/** A period is evicted this long after its last change. Its late events are stored under a new counter id. */
const EVICT_MS = 2 * MINUTE_MS;
/** Longer durations share one bucket, which bounds the histograms. */
const MAX_DURATION_MS = 2 ** 32;

export interface Load {
  /** Tasks that wait for an agent. */
  readonly queued: number;
  readonly busy: number;
  readonly slots: number;
}

export interface FleetLoad {
  readonly total: Load;
  readonly capabilities: ReadonlyMap<string, Load>;
}

export interface RecorderDeps extends CounterDeps {
  readonly readLoad: () => Promise<FleetLoad>;
  /** For events that lack the labels and tenant of their task. */
  readonly findTask: (id: string) => Promise<{ readonly labels?: unknown; readonly tenant?: unknown } | undefined>;
}

interface OpenPeriod {
  readonly range: ChartRange;
  readonly period: number;
  readonly counter: string;
  readonly tally: Tally;
  changedAt: number;
}

/** Bounds the lookups of labels per write. Further events are recorded without labels. */
const MAX_LOOKUPS = 250;

export class ChartRecorder extends EventCounter {
  readonly #deps: RecorderDeps;
  readonly #open = new Map<string, OpenPeriod>();
  readonly #sampler: Loop;
  /** Deaths outside an attempt. The process that reports one does not have the task's labels. */
  readonly #unlabelled: EventData[] = [];

  constructor(deps: RecorderDeps) {
    super('charts', deps);
    this.#deps = deps;
    const { clock, emitter } = deps;
    this.#sampler = repeat('load', () => this.#sample(), { clock, emitter, everyMs: SAMPLE_MS, reportsOnce: true });
  }

  override start(): void {
    super.start();
    void this.#sampler.start();
  }

  override async stop(): Promise<void> {
    await this.#sampler.stop();
    await super.stop();
  }

  count(events: readonly CountedEvent[]): void {
    for (const counted of events) {
      if (counted.redelivered || !Object.hasOwn(READ, counted.event)) continue;
      const data = parseEvent(counted);
      const measures = READ[counted.event]!(data);
      if (measures === undefined) continue;
      if (counted.event === 'task.dead' && data.attempt === 0 && this.#unlabelled.length < MAX_LOOKUPS)
        this.#unlabelled.push(data);
      else this.#add(data, measures);
    }
  }

  /** Any program may publish events, so their fields are checked. */
  #add({ at, capability, labels, tenant }: EventData, measures: Measures): void {
    if (typeof capability !== 'string') return;
    const groups: Group[] = NAME_PATTERN.test(capability) ? [[CAPABILITY, capability]] : [];
    for (const [name, value] of entriesOf(labels)) if (typeof value === 'string') groups.push([LABEL + name, value]);
    for (const tally of this.#talliesAt(Date.parse(String(at))))
      tally.add(measures, groups, typeof tenant === 'string' ? tenant : undefined);
  }

  async #addDeath(death: EventData): Promise<void> {
    const { findTask, emitter } = this.#deps;
    const task = await findTask(String(death.task)).catch((error) => reportFailure(emitter, 'charts', error));
    this.#add({ ...death, labels: task?.labels, tenant: task?.tenant }, { [MEASURE.dead]: 1 });
  }

  async #sample(): Promise<void> {
    const { total, capabilities } = await this.#deps.readLoad();
    // Idle capabilities come last, so that they do not take the room of busy ones.
    const sorted = [...capabilities].sort(([, a], [, b]) => b.queued + b.busy - (a.queued + a.busy));
    for (const tally of this.#talliesAt(this.#deps.clock.now())) {
      tally.add({ ...measuresOf(total), [MEASURE.samples]: 1 }, []);
      for (const [capability, load] of sorted) tally.addToGroup(measuresOf(load), [CAPABILITY, capability]);
    }
  }

  /** `atMs` comes from the emitter's clock, which may be wrong. */
  #talliesAt(atMs: number): Tally[] {
    const { clock, names } = this.#deps;
    const now = clock.now();
    const time = atMs > now - KEPT_MS && atMs <= now ? atMs : now;
    const tallies: Tally[] = [];
    for (const range of chartRange.options) {
      const period = Math.floor(time / RANGES[range].periodMs);
      if (expiryOf(range, period) <= now) continue;
      const id = `${range} ${period}`;
      const open = this.#open.get(id) ?? { range, period, counter: names.name(6), tally: new Tally(), changedAt: 0 };
      this.#open.set(id, open);
      open.changedAt = clock.monotonic();
      tallies.push(open.tally);
    }
    return tallies;
  }

  protected async store(): Promise<void> {
    const { store, clock } = this.#deps;
    await Promise.all(this.#unlabelled.splice(0).map((death) => this.#addDeath(death)));
    for (const [id, { range, period, counter, tally, changedAt }] of this.#open) {
      if (!tally.isStored) await tally.store((series) => store.putPeriod({ range, period, counter, series }));
      else if (clock.monotonic() - changedAt > EVICT_MS) this.#open.delete(id);
    }
  }
}

const measuresOf = ({ queued, busy, slots }: Load): Measures => ({
  [MEASURE.queued]: queued,
  [MEASURE.busy]: busy,
  [MEASURE.slots]: slots,
});

const entriesOf = (value: unknown): [string, unknown][] =>
  typeof value === 'object' && value !== null ? Object.entries(value) : [];

const timed = (prefix: string, ms: unknown): Measures =>
  typeof ms === 'number' && ms >= 0 ? { [prefix + bucketOf(Math.min(ms, MAX_DURATION_MS))]: 1 } : {};

const amounts = (prefix: string, byUnit: unknown): Measures =>
  Object.fromEntries(
    entriesOf(byUnit).flatMap(([unit, amount]) =>
      NAME_PATTERN.test(unit) && typeof amount === 'number' && amount > 0 && amount <= 1e12
        ? [[prefix + unit, amount]]
        : [],
    ),
  );

/** Converts events to measures, by event name. */
const READ: Readonly<Record<string, (data: EventData) => Measures | undefined>> = {
  'task.started': ({ waited_ms }) => timed(MEASURE.queueTime, waited_ms),
  'task.completed': ({ duration_ms, undoes }) =>
    undoes === undefined ? { [MEASURE.completed]: 1, ...timed(MEASURE.runTime, duration_ms) } : undefined,
  'task.retrying': () => ({ [MEASURE.retried]: 1 }),
  'task.dead': ({ reason }) => (reason === 'dependency_failed' ? undefined : { [MEASURE.dead]: 1 }),
  'cost.recorded': ({ used, replaces }) => ({ ...amounts(MEASURE.cost, used), ...amounts(MEASURE.replaced, replaces) }),
};
