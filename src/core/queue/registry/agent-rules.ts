// Decides whether an agent may take a task, and ranks those that may. The model of admission/agents.lua.

import { agentOf, OVER_HTTP } from '../../../base/instances.js';
import { agentBreaker } from '../breakers/rules.js';
import type { Needs } from '../routes/names.js';
import { type Fleet, fits } from '../routes/rules.js';

/** A retry waits this long for an agent that has not failed it, and longer if it would die of a third or later failure. */
export const AVOID_MS = 3000;
export const LAST_AVOID_MS = 30_000;
const MAX_FAILED = 8;
const UNANSWERED_RANK = 1e4;
const UNHEALTHY_RANK = 2e4;
const FAILED_RANK = 4e4;

/** How task and agent meet: RabbitMQ delivers the task, the agent asks for one, or the store selects the agent. */
export type Via = 'message' | 'request' | 'choice';
type Unavailability = 'draining' | 'stalled' | 'offline';
export type Refusal = Unavailability | 'unfit' | 'unhealthy' | 'breaker' | 'failed';

export interface Offering {
  readonly name: string;
  readonly instance: string;
  readonly capacity: number;
}

export interface Condition {
  /** The id of the agent, if the instance is registered. */
  readonly name?: string | undefined;
  readonly isOnline: boolean;
  readonly isDraining?: boolean;
  readonly isStalled?: boolean;
  readonly isUnhealthy?: boolean;
}

export interface AgentFacts {
  readonly fleet: Fleet;
  conditionOf(instance: string): Condition;
  offers(capability: string): readonly Offering[];
  /** Whether a breaker is open, and no probe is due. */
  isBlocking(breaker: string): boolean;
}

/** What a task asks of its agent. */
export interface Demand {
  readonly needs: Needs;
  readonly leastConnections?: boolean | undefined;
  /** The instances on which it has failed. */
  readonly failedOn?: readonly string[] | undefined;
  /** Whether it would still wait for an agent that has not failed it. */
  readonly mayAwaitPeer?: boolean;
  /** The agents that have let a reservation for it expire. */
  readonly unansweredBy?: readonly string[] | undefined;
}

export const withFailure = (failedOn: readonly string[] | undefined, holder: string): string[] =>
  [...new Set([holder, ...(failedOn ?? [])])].slice(0, MAX_FAILED);

/** The rules that depend on no task. An agent that asks for work has shown that it is alive. */
export function unavailability({ isDraining, isStalled, isOnline }: Condition, via: Via): Unavailability | undefined {
  if (isDraining) return 'draining';
  if (via !== 'choice') return undefined;
  if (isStalled) return 'stalled';
  return isOnline ? undefined : 'offline';
}

/** A replica shares the breakers of its agent, unless it is on another release. */
function breakerOwner(facts: AgentFacts, instance: string, capability: string): string | undefined {
  const { name } = facts.conditionOf(instance);
  if (!instance.startsWith(OVER_HTTP)) return name;
  const first = facts.offers(capability).find((offer) => offer.name === agentOf(instance));
  const shared = first && facts.fleet.traitsOf(first.instance).release;
  return shared === facts.fleet.traitsOf(instance).release ? agentOf(instance) : name;
}

/** Why an agent may not take a task; undefined if it may. */
export function refusal(facts: AgentFacts, instance: string, demand: Demand, via: Via): Refusal | undefined {
  const condition = facts.conditionOf(instance);
  const reason = unavailability(condition, via);
  if (reason !== undefined) return reason;
  const { needs, leastConnections, failedOn = [], mayAwaitPeer } = demand;
  const { capability, agent: address } = needs;
  const sharedName = instance.startsWith(OVER_HTTP) ? agentOf(instance) : condition.name;
  if (address !== undefined && (condition.name ?? address) !== address && sharedName !== address) return 'unfit';
  if (!fits(facts.fleet, instance, needs)) return 'unfit';
  if (leastConnections && address === undefined && condition.isUnhealthy) return 'unhealthy';
  const owner = via === 'message' ? undefined : breakerOwner(facts, instance, capability);
  if (owner !== undefined && facts.isBlocking(agentBreaker(capability, owner))) return 'breaker';
  if (!mayAwaitPeer || !failedOn.includes(instance)) return undefined;
  const peers = facts.offers(capability).filter((peer) => !failedOn.includes(peer.instance));
  return peers.some((peer) => refusal(facts, peer.instance, demand, 'choice') === undefined) ? 'failed' : undefined;
}

/**
 * The best of the candidates that may take a task, and the first of equal ones. `loadAt` gives the load relative to the
 * slots, or undefined for a candidate without room.
 */
export function choose<Candidate extends { readonly instance: string }>(
  facts: AgentFacts,
  candidates: readonly Candidate[],
  demand: Demand,
  loadAt: (candidate: Candidate) => number | undefined,
): { readonly agent: Candidate; readonly rank: number } | undefined {
  let best: { agent: Candidate; rank: number } | undefined;
  for (const agent of candidates) {
    let rank = loadAt(agent);
    if (rank === undefined || refusal(facts, agent.instance, demand, 'choice') !== undefined) continue;
    const { name, isUnhealthy } = facts.conditionOf(agent.instance);
    if (demand.failedOn?.includes(agent.instance)) rank += FAILED_RANK;
    if (isUnhealthy) rank += UNHEALTHY_RANK;
    if (name !== undefined && demand.unansweredBy?.includes(name)) rank += UNANSWERED_RANK;
    if (best === undefined || rank < best.rank) best = { agent, rank };
    if (rank === 0) break;
  }
  return best;
}
