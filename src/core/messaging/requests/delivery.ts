// How a request reaches an agent.
import type { AgentCard, AgentRecord } from '../../registry/contract.js';
import type { Candidate } from './reply.js';

/** How an HTTP agent with this card receives requests. */
export const requestDelivery = ({ request_delivery, base_url }: AgentCard): 'claim' | 'push' | 'none' =>
  request_delivery ?? (base_url === undefined ? 'none' : 'push');

/** Whether the API posts requests to this agent. */
export const isPushed = (agent: AgentRecord): boolean => agent.kind === 'http' && requestDelivery(agent) === 'push';

/**
 * Whether only its `base_url` suggests that the agent serves requests. It may have that for health checks alone, so it
 * is tried last, and its failure to answer is not held against it.
 */
export const isPresumed = (agent: AgentRecord): boolean => isPushed(agent) && agent.request_delivery === undefined;

export function candidateOf(agent: AgentRecord): Candidate {
  const named = { agentId: agent.agent_id, instance: agent.instance };
  const candidate: Candidate = agent.strict_events === true ? { ...named, isStrict: true } : named;
  return isPushed(agent) ? { ...candidate, isPushed: true, isPresumed: isPresumed(agent) } : candidate;
}
