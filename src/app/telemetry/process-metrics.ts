// One set of metrics for any number of instances in this process.
import type { Cancel } from '../../base/time/clock.js';
import type { GaugeSources } from '../catalog.js';
import type { Instance, Ports } from '../instance.js';
import type { Exposition } from './exposition.js';
import { missingServers } from './health.js';
import { createMetrics, type MetricsOptions } from './metrics.js';
import { createSlotMeters, type SlotsOf } from './slots.js';

export interface ProcessMetrics extends Exposition {
  /** Counts the events of the instance and measures the slots of its agents, until cancelled. */
  add(instance: Instance, agents: readonly SlotsOf[]): Cancel;
}

export function processMetrics(
  { clock, lostSpans }: Ports,
  more: GaugeSources = {},
  takeUnscraped?: MetricsOptions['takeUnscraped'],
): ProcessMetrics {
  const instances = new Set<Instance>();
  const { slots, measureSlots } = createSlotMeters(clock);
  const gauges: GaugeSources = {
    // The worst connection counts.
    bus: () => [...instances].map(({ ports }) => ports.bus.state).find((state) => state !== 'ready') ?? 'ready',
    async store() {
      const missing = await Promise.all([...instances].map(({ ports }) => missingServers(ports)));
      return !missing.flat().some(({ what }) => what === 'store');
    },
    slots,
    lostSpans,
    ...more,
  };
  const { registry, listener } = createMetrics({ clock, gauges, takeUnscraped });
  return {
    ...registry,
    add(instance, agents) {
      instances.add(instance);
      const offs = [instance.emitter.on(listener), ...agents.map(measureSlots)];
      return () => {
        instances.delete(instance);
        for (const off of offs) off();
      };
    },
  };
}
