// Learns which agents to prefer from the outcomes of tasks with the route 'least-connections'. Runs in one manager at a
// time.

import { repeat, type Service } from '../../../../base/async/service.js';
import { agentOf } from '../../../../base/instances.js';
import { undoneBy } from '../../../../core/queue/task/rules/of-workflow.js';
import { COMPLETED_BY_REQUEST } from '../../../../core/queue/task/rules/states.js';
import type { AgentRecord } from '../../../../core/registry/contract.js';
import type { AutonomyHost } from '../ports.js';
import type { Choice } from './redis-store.js';
import {
  comparisonsOf,
  decide,
  EMPTY_STATS,
  fasterOf,
  learnedOf,
  learnOutcome,
  mapComparisons,
  type Outcome,
  type RoutingStats,
  withLabel,
} from './rules.js';

const INTERVAL_MS = 2000;
const RETENTION_MS = 30 * 86_400_000;

export function routingTuner(instance: AutonomyHost): Service {
  const { ports, emitter } = instance;
  const turn = async (signal: AbortSignal): Promise<void> => {
    if (!instance.isLeader) return;
    const capabilities = await ports.routing.capabilities();
    if (capabilities.length === 0) return;
    const [all, modes, now] = await Promise.all([ports.routing.stats(), ports.routing.modes(), ports.schedules.now()]);
    const agents = await instance.agents();
    for (const capability of capabilities) {
      if (signal.aborted) return;
      const stored = all.get(capability) ?? { ...EMPTY_STATS, at: now };
      const before = withLabel(stored, labelOf(agents.byCapability(capability), capability, stored.byLabel?.label));
      const after = await learnAll(instance, capability, before, now);
      if (now - after.at > RETENTION_MS) {
        await ports.routing.remove(capability);
        continue;
      }
      const mode = modes.get(capability)?.mode ?? 'auto';
      const next = mapComparisons(after, mode === 'auto' ? decide : (one) => ({ ...one, used: false }));
      await ports.routing.saveStats(
        capability,
        next,
        mode === 'off' ? { share: 'off', costs: new Map() } : learnedOf(next),
      );
      if (mode !== 'auto') continue;
      const decided = comparisonsOf(next);
      for (const [i, { stats, ...label }] of comparisonsOf(after).entries()) {
        const { used } = decided[i]!.stats;
        if (used !== stats.used)
          emitter.emit('routing.changed', { capability, ...label, used, faster: fasterOf(stats) ?? 1 });
      }
    }
  };
  return repeat('routing', turn, { clock: ports.clock, emitter, everyMs: INTERVAL_MS });
}

/** The label in use stays while an agent names it, or none runs, so that a deployment discards nothing. */
function labelOf(agents: readonly AgentRecord[], capability: string, inUse: string | undefined): string | undefined {
  const online = agents.filter(({ status }) => status !== 'offline');
  const named = online.flatMap(
    ({ capabilities }) => capabilities.find(({ name }) => name === capability)?.route_by ?? [],
  );
  return online.length === 0 || named.includes(inUse!) ? inUse : named.sort()[0];
}

async function learnAll(
  { ports }: AutonomyHost,
  capability: string,
  before: RoutingStats,
  now: number,
): Promise<RoutingStats> {
  const choices = await ports.routing.chosen(capability);
  const ends = await Promise.all(choices.map((choice) => endOf(ports, choice)));
  const seen = choices.filter((_, i) => ends[i] !== 'open');
  // Delete the choices first: an outcome may be lost, but is never counted twice.
  await ports.routing.forget(capability, seen);
  return choices.reduce((stats, { agent, cheapest }, i) => {
    const end = ends[i]!;
    if (typeof end === 'string') return stats;
    return learnOutcome(stats, { agent, ...(cheapest !== undefined && { cheapest }), ...end, at: now });
  }, before);
}

/** 'void' means that the outcome is no evidence about the agent. A result without `ms` is a failure. */
async function endOf(
  { tasks }: AutonomyHost['ports'],
  { task: id, attempt, agent }: Choice,
): Promise<'open' | 'void' | Pick<Outcome, 'ms' | 'labels'>> {
  const [task, history] = await Promise.all([tasks.find(id), tasks.history(id)]);
  if (task === undefined || undoneBy(task.parameters) !== undefined) return 'void';
  const failed = history.find((one) => one.attempt === attempt);
  if (failed !== undefined) return agentOf(failed.agent) === agent ? { labels: task.labels } : 'void';
  if (task.attempt > attempt || task.status === 'cancelled' || task.status === 'suspended') return 'void';
  if (task.reason === COMPLETED_BY_REQUEST) return 'void';
  if (task.status !== 'completed') return task.status === 'dead' ? 'void' : 'open';
  const { started_at: from, finished_at: to, agent: holder = '' } = task;
  if (agentOf(holder) !== agent || from === undefined || to === undefined) return 'void';
  return { ms: Math.max(1, Date.parse(to) - Date.parse(from)), labels: task.labels };
}
