// Adds the metrics of this process to the application's own prom-client registry. Gauges of the whole fleet stay on the
// managers' /metrics, since every process would otherwise read and report them.
import type { Clock } from '../../base/time/clock.js';
import type { EventListener } from '../../core/emitter.js';
import type { ProcessPorts } from '../../core/instance.js';
import { createMetrics } from './metrics.js';
import { createSlotMeters } from './slots.js';

/** A `Registry` of prom-client, such as its default `register`. */
export interface MetricsRegistry {
  /** Called for each of Muster's metrics. */
  registerMetric(metric: never): void;
  /** Called first, to replace a metric from before a hot reload. */
  removeSingleMetric(name: string): void;
}

interface Registered {
  readonly listener: EventListener;
  readonly measureSlots: NonNullable<ProcessPorts['measureSlots']>;
}

/** Connections that share a registry share its metrics, whose names must be unique. */
const registered = new WeakMap<MetricsRegistry, Registered>();

/** Throws PACKAGE_MISSING. */
export function registerMetrics(registry: MetricsRegistry, clock: Clock): Registered {
  return registered.getOrInsertComputed(registry, () => register(registry, clock));
}

function register(registry: MetricsRegistry, clock: Clock): Registered {
  const { slots, measureSlots } = createSlotMeters(clock);
  const { listener, all } = createMetrics({ clock, gauges: { slots }, processMetrics: false });
  for (const [name, metric] of all) {
    registry.removeSingleMetric(name);
    registry.registerMetric(metric as never);
  }
  return { listener, measureSlots };
}
