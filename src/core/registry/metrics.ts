// Agent registry metrics.
import type { Counts } from '../../base/telemetry/define-event.js';
import { counter, gauge, histogram, many, type Now, QUICK, readingFrom } from '../../base/telemetry/define-metric.js';
import type { registryEvents } from './events.js';

/** Functions that return the current values of gauges. They are called at each scrape. */
export interface RegistrySources {
  registrySize?(): Now<Readonly<Record<'active' | 'busy' | 'offline', number>>>;
  /** Seconds since the last heartbeat of each agent. */
  heartbeatLag?(): Now<ReadonlyMap<string, number>>;
}

const read = readingFrom<RegistrySources>();

export const agentRegistrySize = gauge(
  'agent_registry_size',
  'Agents known to the registry.',
  { status: ['active', 'busy', 'offline'] },
  read('registrySize', (sizes) => Object.entries(sizes).map(([status, n]) => [{ status }, n])),
);
export const agentRegistryLookups = counter('agent_registry_lookups_total', 'Agent searches.', {
  outcome: ['found', 'none'],
});
export const agentRegistryLookupDurationSeconds = histogram(
  'agent_registry_lookup_duration_seconds',
  'Duration of agent searches.',
  QUICK,
);
// Sorted by descending lag: if there are more agents than label values, the worst keep their names.
export const agentHeartbeatLagSeconds = gauge(
  'agent_heartbeat_lag_seconds',
  "Time since an agent's last heartbeat. Agents that died are included for an hour. 'other' is the maximum over the remaining agents.",
  { agent: many },
  read('heartbeatLag', (lags) =>
    [...lags].sort((a, b) => b[1] - a[1]).map(([agent, seconds]) => [{ agent }, seconds] as const),
  ),
);
export const agentsJoined = counter('muster_agents_joined_total', 'Agents that joined, including restarts.');
export const agentsLeft = counter('muster_agents_left_total', 'Agents that left.', {
  reason: ['stopped', 'lease_expired', 'replaced'],
});
export const agentsStale = counter('muster_agents_stale_total', 'Times an agent sent no heartbeat for too long.');
export const agentStalls = counter('muster_agent_stalls_total', 'Times an agent blocked its event loop.');

export const counts: Counts<typeof registryEvents> = {
  'agent.joined': (_, m) => m.add(agentsJoined, {}),
  'agent.left': (e, m) => m.add(agentsLeft, { reason: e.reason }),
  'agent.stale': (_, m) => m.add(agentsStale, {}),
  'agent.stalled': (_, m) => m.add(agentStalls, {}),
  'registry.lookup': (e, m) => {
    m.add(agentRegistryLookups, { outcome: e.found > 0 ? 'found' : 'none' });
    m.observeMs(agentRegistryLookupDurationSeconds, {}, e.duration_ms);
  },
};
