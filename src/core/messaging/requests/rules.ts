// Load balancing: the order in which agents are tried for a request. Pure functions. The caller tries the next agent if
// one returns the message or fails. For tasks, the store chooses the agent (core/queue/routing/agents.lua), since it
// knows the free slots.

import type { Random } from '../../../base/time/clock.js';
import type { AgentRecord } from '../../registry/contract.js';

/**
 * round-robin        each in turn, by agent id
 * least-connections  the lowest load relative to capacity first; the default
 * weighted           at random, in proportion to each agent's weight (default: its capacity)
 * latency-aware      the lowest expected latency first: the average latency, scaled by up to 2 for the load
 */
export const STRATEGIES = ['round-robin', 'least-connections', 'weighted', 'latency-aware'] as const;
/** How a request chooses among agents. See docs/guides/agent-registry.md. */
export type Strategy = (typeof STRATEGIES)[number];

/** The fields of an agent's record that are needed here. */
export type Candidate = Pick<
  AgentRecord,
  'agent_id' | 'status' | 'health_status' | 'draining' | 'in_flight' | 'capacity' | 'open_breakers' | 'stalled_since'
>;

export interface Routing {
  readonly strategy?: Strategy;
  readonly random: Random;
  /** The requested capability: agents with an open breaker for it are skipped. */
  readonly capability?: string;
  /** Agents to skip, such as those already tried. */
  readonly excluded?: ReadonlySet<string>;
  /** For round-robin: the agent chosen last. The agent with the next id follows, even if agents have joined or left. */
  readonly after?: string;
  readonly weightOf?: (agent: string) => number | undefined;
  /** The average latency in ms. An agent without a measurement counts as the fastest, so that it is soon measured. */
  readonly latencyOf?: (agent: string) => number | undefined;
}

export type Skipped = 'offline' | 'excluded' | 'unhealthy' | 'draining' | 'breaker_open' | 'full';
export interface Route<C extends Candidate> {
  /** The agents to try, in this order. */
  readonly order: readonly C[];
  /** How many agents were skipped, and why, for the text of NO_AGENT_AVAILABLE. */
  readonly skipped: Readonly<Partial<Record<Skipped, number>>>;
}

export function route<C extends Candidate>(candidates: readonly C[], routing: Routing): Route<C> {
  const skipped: Partial<Record<Skipped, number>> = {};
  const fit = candidates.filter((candidate) => {
    const why = whyNot(candidate, routing);
    if (why !== undefined) skipped[why] = (skipped[why] ?? 0) + 1;
    return why === undefined;
  });
  // A stalled agent may respond in time, but only after all others have been tried.
  const stalledLast = (a: C, b: C): number =>
    Number(a.stalled_since !== undefined) - Number(b.stalled_since !== undefined);
  return { order: ordered(fit, routing).sort(stalledLast), skipped };
}

/** Such as '2 full, 1 draining', or 'no agent offers it'. */
export function explainSkipped(skipped: Route<Candidate>['skipped']): string {
  const parts = Object.entries(skipped).map(([why, count]) => `${count} ${why.replace('_', ' ')}`);
  return parts.length === 0 ? 'no agent offers it' : parts.join(', ');
}

function whyNot(candidate: Candidate, { excluded, capability }: Routing): Skipped | undefined {
  if (candidate.status === 'offline') return 'offline';
  if (excluded?.has(candidate.agent_id) === true) return 'excluded';
  if (candidate.health_status === 'unhealthy') return 'unhealthy';
  if (candidate.draining) return 'draining';
  if (capability !== undefined && candidate.open_breakers?.includes(capability) === true) return 'breaker_open';
  return candidate.in_flight >= candidate.capacity ? 'full' : undefined;
}

function ordered<C extends Candidate>(fit: readonly C[], routing: Routing): C[] {
  const { random } = routing;
  switch (routing.strategy ?? 'least-connections') {
    case 'round-robin':
      return inTurn(fit, routing.after);
    case 'least-connections':
      return by(fit, random, (agent) => agent.in_flight / agent.capacity);
    case 'weighted':
      // Efraimidis and Spirakis: sorted by -ln(u) / weight, each prefix is a weighted draw without replacement.
      return by(fit, random, (agent) => {
        const weight = routing.weightOf?.(agent.agent_id) ?? agent.capacity;
        return weight > 0 ? -Math.log(1 - random()) / weight : Number.POSITIVE_INFINITY;
      });
    case 'latency-aware': {
      const known = fit.map((agent) => routing.latencyOf?.(agent.agent_id)).filter((ms) => ms !== undefined);
      const fastest = known.reduce((least, ms) => Math.min(least, ms), known[0] ?? 1);
      return by(
        fit,
        random,
        (agent) => (routing.latencyOf?.(agent.agent_id) ?? fastest) * (1 + agent.in_flight / agent.capacity),
      );
    }
  }
}

function inTurn<C extends Candidate>(fit: readonly C[], after: string | undefined): C[] {
  const sorted = [...fit].sort((a, b) => (a.agent_id < b.agent_id ? -1 : 1));
  const first = after === undefined ? 0 : sorted.findIndex((agent) => agent.agent_id > after);
  return first <= 0 ? sorted : [...sorted.slice(first), ...sorted.slice(0, first)];
}

/** Sorts by cost. Ties are broken at random, so that callers with the same view do not all choose the same agent. */
function by<C>(fit: readonly C[], random: Random, costOf: (agent: C) => number): C[] {
  return fit
    .map((agent) => ({ agent, cost: costOf(agent), tie: random() }))
    .sort((a, b) => (a.cost === b.cost ? a.tie - b.tie : a.cost - b.cost))
    .map(({ agent }) => agent);
}
