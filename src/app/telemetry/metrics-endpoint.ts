// /metrics of one process: counts its events, reads gauges at each scrape, and serves its probes.

import { statesOf } from '../../core/messaging/subscriptions/operate.js';
import { readAutonomy } from '../../modules/automation/autonomy/read.js';
import { readReleases } from '../../modules/automation/releases/read.js';
import { backlogDepsOf, readBacklogs } from '../../modules/automation/triggers/backlog.js';
import { readOutbox } from '../../modules/database/outbox/state.js';
import { backlogSources } from '../../modules/views/backlog/gauges.js';
import type { GaugeSources } from '../catalog.js';
import type { Instance } from '../instance.js';
import type { MetricsOptions } from './metrics.js';
import { type ProcessMetrics, processMetrics } from './process-metrics.js';
import { localUrl } from './prometheus.js';
import { joinAsHost } from './shared-endpoint.js';
import type { SlotsOf } from './slots.js';

export interface MetricsEndpoint {
  readonly url: string;
  close(): Promise<void>;
}

/** Serves the metrics of a manager, with the fleet-wide gauges and the counts of clients without metrics. */
export async function startMetrics(instance: Instance, port: number): Promise<MetricsEndpoint> {
  const { unscraped } = instance.ports;
  const exposed = await metricsOf(instance, [], { takeUnscraped: unscraped && (() => unscraped.take()) });
  const server = await joinAsHost(instance, port, exposed);
  return {
    url: localUrl(instance.config.MUSTER_METRICS_HOST, server.port, '/metrics'),
    close: () => server.close(),
  };
}

/** Counts the events of the instance from now on. Call it once per instance. `more`: additional gauges. */
export async function metricsOf(
  instance: Instance,
  agents: readonly SlotsOf[] = [],
  { takeUnscraped, ...more }: Pick<GaugeSources, 'streams'> & Pick<MetricsOptions, 'takeUnscraped'> = {},
): Promise<ProcessMetrics> {
  const { ports } = instance;
  const registry = agents.length === 0 ? await instance.agents() : undefined;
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
          ...backlogSources(ports),
          workflows: async () => {
            const [runs, workflows] = await Promise.all([ports.tasks.underway(), ports.workflows.underway()]);
            const types = new Set([...runs.keys(), ...workflows.keys()]);
            return new Map([...types].map((type) => [type, (runs.get(type) ?? 0) + (workflows.get(type) ?? 0)]));
          },
          deadLetters: () => ports.letters.count(),
          subscriptions: async () => {
            const deps = backlogDepsOf(instance);
            const stored = await ports.subscriptions.list();
            const states = await statesOf(stored, instance.config.MUSTER_PREFIX, ports.clock.now(), deps.inspectQueues);
            const triggers = await readBacklogs(deps, await ports.triggers.list());
            return [...states, ...triggers.map(({ name, backlog }) => ({ name: `trigger.${name}`, backlog }))];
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
  const metrics = processMetrics(ports, { ...fleet, ...more }, takeUnscraped);
  metrics.add(instance, agents);
  await instance.endUnscraped?.();
  return metrics;
}
