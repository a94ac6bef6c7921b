// Counts events in metrics, and reads the values of gauges at each scrape. prom-client takes 20 ms to load, so it is
// only loaded when metrics are created.

import type { Counter, Gauge, Histogram } from 'prom-client';
import { unlessLate } from '../../base/async/within.js';
import { TimedOut } from '../../base/errors/errors.js';
import { loadError } from '../../base/process/packages.js';
import {
  type Labels,
  type LabelValues,
  type Meter,
  type MetricSpec,
  OTHER,
  type Reading,
  type ReadingRule,
} from '../../base/telemetry/define-metric.js';
import { scrapeFailures } from '../../base/telemetry/metrics.js';
import { sampledTraceId } from '../../base/telemetry/tracing.js';
import type { Clock } from '../../base/time/clock.js';
import type { EventListener } from '../../core/emitter.js';
import { type EventRecord, type GaugeSources, loadMetrics } from '../catalog.js';
import type { Tally } from '../instance.js';
import { type Exposition, exposition, type OpenRegistry } from './exposition.js';

export interface MetricsOptions {
  readonly clock: Clock;
  readonly gauges?: GaugeSources;
  /** Memory, CPU, garbage collection and event-loop lag of this process. Default true. */
  readonly processMetrics?: boolean;
  /** Called before each scrape. Returns events of other processes, which this one then counts. */
  readonly takeUnscraped?: (() => Promise<readonly Tally[]>) | undefined;
}

export interface Metrics {
  readonly registry: Exposition;
  /** The metrics of prom-client, by name. */
  readonly all: ReadonlyMap<string, object>;
  /** For `Emitter.on`. */
  readonly listener: EventListener;
}

/** How long a scrape waits for the value of a gauge. Prometheus itself gives up after 10 s. */
const SOURCE_MS = 2000;

type AnyMetric = Counter | Gauge | Histogram;

/** Creates all metrics in a separate registry, since a process may have several clients. */
export function createMetrics(options: MetricsOptions): Metrics {
  const prom = load();
  const { metrics: specs, counts } = loadMetrics();
  // Only this format allows exemplars: histograms then name a trace for each bucket.
  const registry: OpenRegistry = new prom.Registry();
  registry.setContentType(prom.Registry.OPENMETRICS_CONTENT_TYPE);
  const metrics = new Map<string, AnyMetric>();
  const admit = createLimits(specs);
  const readSource = createSourceReader(options, (source) => meter.add(scrapeFailures, { source }));

  for (const spec of specs) {
    const rule = spec.reading;
    if (rule !== undefined && options.gauges?.[rule.source as Source] === undefined) continue;
    const collect = rule === undefined ? {} : { collect: () => fill(spec, metrics.get(spec.name)!, rule, readSource) };
    const settings = { name: spec.name, help: spec.help, labelNames: Object.keys(spec.labels), registers: [registry] };
    if (spec.type === 'histogram') {
      metrics.set(spec.name, new prom.Histogram({ ...settings, buckets: [...spec.buckets!], enableExemplars: true }));
    } else {
      metrics.set(spec.name, new prom[spec.type === 'counter' ? 'Counter' : 'Gauge']({ ...settings, ...collect }));
    }
  }

  const meter: Meter = {
    add: ({ name }, labels, by = 1) => (metrics.get(name) as Counter).inc(admit(name, labels), by),
    observeMs: ({ name }, labels, ms) => {
      const trace = sampledTraceId();
      (metrics.get(name) as Histogram).observe({
        labels: admit(name, labels),
        value: ms / 1000,
        ...(trace === undefined ? {} : { exemplarLabels: { trace_id: trace } }),
      });
    },
  };
  if (options.processMetrics !== false) addProcessMetrics(prom, registry);
  const count = (record: Pick<EventRecord, 'event'>, into: Meter): void =>
    (counts[record.event] as ((record: object, meter: Meter) => void) | undefined)?.(record, into);
  const { takeUnscraped } = options;
  // A response that comes after the timeout is still counted, and the next scrape shows it.
  const countUnscraped = async (): Promise<void> => {
    for (const [event, times] of await takeUnscraped!())
      count(event, { ...meter, add: (metric, labels, by = 1) => meter.add(metric, labels, by * times) });
  };
  const prepare = (): Promise<void> =>
    withTimeout(options.clock, countUnscraped).catch(() => meter.add(scrapeFailures, { source: 'unscraped' }));
  return {
    registry: exposition(registry, takeUnscraped && prepare),
    all: metrics,
    listener: function metrics(record) {
      count(record, meter);
    },
  };
}

function load(): typeof import('prom-client') {
  try {
    return require('prom-client') as typeof import('prom-client');
  } catch (error) {
    throw loadError(error);
  }
}

/** Removed, since they are gauges with names that end in _total, which Prometheus reserves for counters. */
const MISNAMED = ['nodejs_active_handles_total', 'nodejs_active_requests_total', 'nodejs_active_resources_total'];

/**
 * Shared by all registries: prom-client measures with a 10 ms timer and an observer of garbage collections, and neither
 * can be stopped.
 */
let processRegistry: OpenRegistry | undefined;

function addProcessMetrics(prom: typeof import('prom-client'), registry: OpenRegistry): void {
  if (processRegistry === undefined) {
    processRegistry = new prom.Registry();
    prom.collectDefaultMetrics({ register: processRegistry });
    for (const name of MISNAMED) processRegistry.removeSingleMetric(name);
  }
  // The types of prom-client call them values, but they are the metrics themselves.
  for (const metric of processRegistry.getMetricsAsArray()) registry.registerMetric(metric as unknown as AnyMetric);
}

/**
 * Limits the number of label values. A value that is not in its set, or that comes after the cap is reached, becomes
 * 'other'.
 */
function createLimits(specs: readonly MetricSpec[]): (name: string, labels: Labels) => Labels {
  const sets = new Map<string, readonly (readonly [label: string, admits: (value: string) => boolean])[]>();
  // Shared by all metrics with the same label, so that all of them keep the same 500 capabilities.
  const seen = new Map<string, Set<string>>();
  for (const spec of specs) {
    sets.set(
      spec.name,
      Object.entries(spec.labels).map(([label, values]) => [label, limit(label, values, seen)] as const),
    );
  }
  return (name, labels) => {
    for (const [label, admits] of sets.get(name)!) {
      if (!admits(labels[label]!)) labels[label] = OTHER;
    }
    return labels;
  };
}

function limit(label: string, values: LabelValues, seen: Map<string, Set<string>>): (value: string) => boolean {
  if (!('cap' in values)) {
    const known = new Set(values);
    return (value) => known.has(value);
  }
  const known = seen.getOrInsertComputed(label, () => new Set());
  return (value) => {
    if (known.has(value)) return true;
    if (known.size >= values.cap) return false;
    known.add(value);
    return true;
  };
}

type Source = keyof GaugeSources;
type ReadSource = (source: Source) => Promise<unknown>;

/** Calls a source once per scrape, even if several gauges need it. undefined if it fails or takes too long. */
function createSourceReader(options: MetricsOptions, failed: (source: string) => void): ReadSource {
  const pending = new Map<string, Promise<unknown>>();
  return (source) =>
    pending.getOrInsertComputed(source, () =>
      withTimeout(options.clock, async () => options.gauges![source]!())
        .catch(() => {
          failed(source);
        })
        .finally(() => pending.delete(source)),
    );
}

async function withTimeout<T>(clock: Clock, readSource: () => Promise<T>): Promise<T> {
  return unlessLate(clock, SOURCE_MS, readSource(), () => Promise.reject(TimedOut('A source of gauges', SOURCE_MS)));
}

async function fill(spec: MetricSpec, metric: AnyMetric, rule: ReadingRule, readSource: ReadSource): Promise<void> {
  const value = await readSource(rule.source as Source);
  metric.reset();
  metric.remove({});
  if (value === undefined) return;
  for (const [labels, n] of capped(rule, rule.read(value as never), spec)) {
    if (spec.type === 'counter') (metric as Counter).inc(labels, n);
    else (metric as Gauge).set(labels, n);
  }
}

/**
 * Replaces the values of the first label beyond its cap by 'other'. Merges rows with the same labels into their sum if
 * the rule has `sums`, and otherwise into their maximum.
 */
function capped({ sums }: ReadingRule, rows: Reading, spec: MetricSpec): Reading {
  const [label, values] = Object.entries(spec.labels)[0] ?? [];
  if (label === undefined || values === undefined || !('cap' in values)) return rows;
  const kept = new Set([...new Set(rows.map(([labels]) => labels[label]))].slice(0, values.cap));
  const merged = new Map<string, Reading[number]>();
  for (const [given, n] of rows) {
    const labels = kept.has(given[label]) ? given : { ...given, [label]: OTHER };
    const key = JSON.stringify(labels);
    const before = merged.get(key)?.[1];
    merged.set(key, [labels, before === undefined ? n : sums ? before + n : Math.max(before, n)]);
  }
  return [...merged.values()];
}
