// How a request reaches an agent.
import type { AgentCard, AgentRecord } from '../registry/contract.js';
import type { Candidate } from './reply.js';

/** How an HTTP agent with this card receives requests. */
export const requestDelivery = ({ request_delivery, base_url }: AgentCard): 'claim' | 'push' | 'none' =>
  request_delivery ?? (base_url === undefined ? 'none' : 'push');

/** Whether the API posts requests to this agent. */
export const isPushed = (agent: AgentRecord): boolean => agent.kind === 'http' && requestDelivery(agent) === 'push';

export function candidateOf(agent: AgentRecord): Candidate {
  const candidate = { agentId: agent.agent_id, instance: agent.instance };
  return isPushed(agent) ? { ...candidate, isPushed: true } : candidate;
}
