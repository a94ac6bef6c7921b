// /metrics of one process: counts its events, reads gauges at each scrape, and serves its probes.

import { InvalidConfig } from '../../base/errors/errors.js';
import type { MusterError } from '../../base/errors/muster-error.js';
import { errorRecord } from '../../base/errors/record.js';
import type { SlotReading } from '../../base/telemetry/metrics.js';
import { inspecting, statesOf } from '../../core/queue/subscriptions/operate.js';
import { brokerStateOf } from '../../core/runtime/outages/alarms.js';
import { readAutonomy } from '../../modules/automation/autonomy/read.js';
import { readReleases } from '../../modules/automation/releases/read.js';
import { readOutbox } from '../../modules/database/outbox/state.js';
import { WorkReader } from '../../modules/views/backlog/read.js';
import type { GaugeSources } from '../catalog.js';
import type { Instance } from '../instance.js';
import type { Exposition } from './exposition.js';
import { missingServers, probesOf } from './health.js';
import { createMetrics, type MetricsOptions } from './metrics.js';
import { localUrl, type MetricsServer, servePrometheus } from './prometheus.js';
import { createSlotMeter } from './slots.js';

/** The slots of an agent in this process. */
export interface SlotsOf {
  readonly id: string;
  readonly capacity: number;
  onBusy(listener: (busy: number) => void): void;
}

export interface MetricsEndpoint {
  readonly url: string;
  close(): Promise<void>;
}

/**
 * Starts serving metrics. `agents` are the agents of this process. If there are none, as in a manager, fleet-wide
 * gauges are included, and so are the counts of clients without metrics.
 */
export async function startMetrics(
  instance: Instance,
  port: number,
  agents: readonly SlotsOf[] = [],
): Promise<MetricsEndpoint> {
  const unscraped = agents.length === 0 ? instance.ports.unscraped : undefined;
  const exposed = await metricsOf(instance, agents, { takeUnscraped: unscraped && (() => unscraped.take()) });
  const server = await serveExposition(instance, port, exposed);
  return {
    url: localUrl(instance.config.MUSTER_METRICS_HOST, server.port, '/metrics'),
    close: () => server.close(),
  };
}

/** Serves on MUSTER_METRICS_HOST, with the probes of the instance. Rejects with INVALID_CONFIG if the port is taken. */
export function serveExposition(instance: Instance, port: number, exposed: Exposition): Promise<MetricsServer> {
  const host = instance.config.MUSTER_METRICS_HOST;
  return servePrometheus(exposed, { port, host, probes: probesOf(instance) }).catch((error) => {
    throw portRefused('MUSTER_METRICS_PORT', port, host, error);
  });
}

/** INVALID_CONFIG for a port that cannot be opened. `name`: the setting. */
export function portRefused(name: string, port: number, host: string, error: unknown): MusterError {
  const { code, message } = errorRecord(error);
  const why =
    code === 'EADDRINUSE'
      ? `another program listens on port ${port} of ${host} (${code}); stop it, or choose another port`
      : code === 'EACCES'
        ? `this user may not listen on port ${port} (${code}); choose one above 1023`
        : `port ${port} of ${host} cannot be used (${message})`;
  return InvalidConfig(`${name}: ${why}`, { cause: error });
}

/** Counts the events of the instance from now on. Call it once per instance. `more`: additional gauges. */
export async function metricsOf(
  instance: Instance,
  agents: readonly SlotsOf[] = [],
  { takeUnscraped, ...more }: Pick<GaugeSources, 'streams'> & Pick<MetricsOptions, 'takeUnscraped'> = {},
): Promise<Exposition> {
  const { ports, emitter } = instance;
  const meters = new Map(
    agents.map((agent) => {
      const meter = createSlotMeter(ports.clock);
      meter.set(agent.capacity, 0);
      agent.onBusy((busy) => meter.set(agent.capacity, busy));
      return [agent.id, meter] as const;
    }),
  );
  const slots = (): Map<string, SlotReading> => new Map([...meters].map(([id, meter]) => [id, meter.read()]));
  const registry = agents.length === 0 ? await instance.agents() : undefined;
  const reader = new WorkReader();
  const fleet =
    registry === undefined
      ? {}
      : {
          registrySize: () => {
            const sizes = { active: 0, busy: 0, offline: 0 };
            for (const agent of registry.all()) sizes[agent.status] += 1;
            return sizes;
          },
          heartbeatLag: () =>
            new Map(
              registry
                .all()
                .map((agent) => [agent.agent_id, (ports.clock.now() - Date.parse(agent.last_heartbeat)) / 1000]),
            ),
          counts: () => ports.tasks.counts(),
          work: () => reader.read(ports, brokerStateOf(ports.bus.state)),
          workflows: async () => {
            const [runs, workflows] = await Promise.all([ports.tasks.underway(), ports.workflows.underway()]);
            const types = new Set([...runs.keys(), ...workflows.keys()]);
            return new Map([...types].map((type) => [type, (runs.get(type) ?? 0) + (workflows.get(type) ?? 0)]));
          },
          deadLetters: () => ports.letters.count(),
          subscriptions: async () => {
            const inspect = ports.bus.state === 'connecting' ? undefined : inspecting(ports);
            return statesOf(
              await ports.subscriptions.list(),
              instance.config.MUSTER_PREFIX,
              ports.clock.now(),
              inspect,
            );
          },
          stoppedTriggers: async () =>
            (await ports.triggers.list()).filter(({ stoppedAt }) => stoppedAt !== undefined).length,
          releases: () => readReleases(ports, registry.all()),
          limits: () => ports.limits.list(),
          autonomy: async () => readAutonomy(ports.autonomy, ports.clock.now(), 2),
          ...(ports.storageUse !== undefined && { storage: ports.storageUse }),
          ...(instance.config.MUSTER_OUTBOX_URL !== undefined && {
            outbox: async () => (await readOutbox(instance.config)).state,
          }),
          memory: () => ports.overviews.memory(),
          problems: () => instance.failedChecks,
          activeLocks: () => ports.locks.count(),
          openBreakers: async () =>
            (await ports.breakers.list()).filter(({ state }) => state?.state !== 'closed').length,
        };
  const lost = ports.lostSpans === undefined ? {} : { lostSpans: ports.lostSpans };
  const servers = {
    bus: () => ports.bus.state,
    store: async () => !(await missingServers(ports)).some(({ what }) => what === 'store'),
  };
  const gauges = { ...servers, ...(meters.size > 0 ? { slots } : fleet), ...lost, ...more };
  const metrics = createMetrics({ clock: ports.clock, gauges, takeUnscraped });
  emitter.on(metrics.listener);
  await instance.endUnscraped?.();
  return metrics.registry;
}
