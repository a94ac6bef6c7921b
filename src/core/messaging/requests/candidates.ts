// Selects and orders the agents for a request, based on this process's view of the registry and its in-flight requests.

import { InvalidInput } from '../../../base/errors/errors.js';
import { similarNames } from '../../../base/validation/similar-names.js';
import type { CoreInstance } from '../../instance.js';
import { agentBreaker } from '../../policies/breakers/rules.js';
import { type AgentRecord, isProcessOf, isReplica, offeredNames, offers } from '../../registry/contract.js';
import type { Registry } from '../../registry/registry.js';
import { candidateOf, isPresumed } from './delivery.js';
import { NoAgentAvailable } from './errors.js';
import type { Candidate } from './reply.js';
import { explainSkipped, route, STRATEGIES, type Strategy } from './rules.js';

/** `includesFull`: agents without a free slot come last, and decide themselves. Rejects with NO_AGENT_AVAILABLE. */
export async function candidatesFor(
  instance: CoreInstance,
  target: string,
  action: string,
  strategy: Strategy | undefined,
  includesFull = false,
): Promise<readonly Candidate[]> {
  if (strategy !== undefined && !STRATEGIES.includes(strategy))
    throw InvalidInput('The strategy', `'${strategy}' is not one of ${STRATEGIES.join(', ')}`);
  const { requests, ports, breakers } = instance;
  // Start both concurrently. The second never rejects.
  const [agents, breakersKnown] = [instance.agents(), breakers.start()];
  const registry = await agents;
  await breakersKnown;
  const named = target === 'any' ? undefined : registry.get(target);
  // An agent named by id gets the request whatever its load, and may refuse it.
  // Its replicas follow, in case it is full or has just stopped.
  const replicas = registry.byCapability(action).filter((agent) => isReplica(agent) && isProcessOf(agent, target));
  const processes = [...new Set(named ? [named, ...replicas] : replicas)].filter(({ status }) => status !== 'offline');
  if (target !== 'any' && processes.length > 0) return processes.map(candidateOf);
  const members = target === 'any' ? [] : membersOf(registry, target, action);
  const offering =
    members.length > 0
      ? members
      : registry.byCapability(target === 'any' ? action : target).filter((agent) => offers(agent, action));
  // Agents that are due for a probe come first, since only a request can show that they have recovered.
  const isTried = ({ agent_id: id, open_breakers: open }: AgentRecord): boolean =>
    open?.includes(action) === true && breakers.known.admission(agentBreaker(action, id)) === 'probe';
  const tried = new Set(offering.filter(isTried).map(({ agent_id: id }) => id));
  const loaded = offering.map((agent) => {
    const known = requests.inFlight(agent.agent_id);
    const shown = tried.has(agent.agent_id) ? { ...agent, open_breakers: [] } : agent;
    return known === 0 ? shown : { ...shown, in_flight: agent.in_flight + known };
  });
  const { balance } = requests;
  const routing = balance.routing(strategy, target, action, loaded, ports.random);
  const { order: free, skipped } = route(loaded, routing);
  const full = includesFull && skipped.full ? loaded.filter((agent) => agent.in_flight >= agent.capacity) : [];
  const withRoom = full.map((agent) => ({ ...agent, capacity: agent.in_flight + 1 }));
  const order = full.length === 0 ? free : [...free, ...route(withRoom, routing).order];
  if (order.length === 0) {
    const wanted = target === 'any' ? action : target;
    const isUnknown = wanted !== action && members.length === 0 && registry.byCapability(wanted).length === 0;
    const why = `${isUnknown ? 'no running agent has that id, and ' : ''}${explainSkipped(skipped)}`;
    throw NoAgentAvailable(`'${wanted}'`, why + suggestion(registry, target, action));
  }
  const preferred = [...order].sort((a, b) => Number(isPresumed(a)) - Number(isPresumed(b)));
  if (strategy === 'round-robin') balance.remember(target, action, preferred[0]!.agent_id);
  const isFirst = (agent: AgentRecord): boolean => tried.has(agent.agent_id) && !isPresumed(agent);
  const inTurn = preferred.sort((a, b) => Number(isFirst(b)) - Number(isFirst(a)));
  return inTurn.map(candidateOf);
}

const isMember = ({ pools }: AgentRecord, pool: string): boolean => pools?.includes(pool) === true;

const membersOf = (registry: Registry, pool: string, action: string): AgentRecord[] =>
  registry.byCapability(action).filter((agent) => isMember(agent, pool));

/** These names, and the ids of the agents whose pools they name. */
export function withMembers(registry: Registry, names: readonly string[]): string[] {
  const members = registry.all().filter((agent) => names.some((name) => isMember(agent, name)));
  return [...new Set([...names, ...members.map(({ agent_id }) => agent_id)])];
}

/** The agents that a gathering asks: one for each target that has a live one. `named`: the targets, by agent. */
export function gatheredFor(registry: Registry, targets: readonly string[] | 'all', action: string) {
  const isLive = (agent: AgentRecord | undefined): agent is AgentRecord =>
    agent !== undefined && agent.status !== 'offline';
  const named = new Map<string, string>();
  if (targets === 'all') return { candidates: registry.byCapability(action).filter(isLive).map(candidateOf), named };
  const burden = (agent: AgentRecord): number =>
    Number(isPresumed(agent) || agent.draining || agent.health_status === 'unhealthy') * 1e6 +
    agent.in_flight / agent.capacity;
  const candidates = [...new Set(targets)].flatMap((target) => {
    const free = membersOf(registry, target, action).filter(
      ({ agent_id: id }) => !named.has(id) && !targets.includes(id),
    );
    const agent = [registry.get(target), ...free.sort((a, b) => burden(a) - burden(b))].find(isLive);
    if (agent !== undefined) named.set(agent.agent_id, target);
    return agent === undefined ? [] : [candidateOf(agent)];
  });
  return { candidates, named };
}

/** Suggests a correction for a mistyped target or action. */
function suggestion(registry: Registry, target: string, action: string): string {
  const all = registry.all();
  const offered = new Set(offeredNames(all));
  const targets = new Set([...offered, ...all.flatMap(({ agent_id: id, pools = [] }) => [id, ...pools])]);
  const isKnown = target === 'any' || targets.has(target);
  const near = isKnown ? (offered.has(action) ? [] : similarNames(action, offered)) : similarNames(target, targets);
  return near.length === 0 ? '' : ` (but ${near.map((name) => `'${name}'`).join(', ')})`;
}
