// Resolves which agents will run a task, and so which schema its input must match. Every form and editor asks here.
import { fittingAgents, type Requirements } from '../../../core/policies/releases/fitting.js';
import { isReady, releaseOf } from '../../../core/policies/releases/rules.js';
import type { AgentRecord } from '../../../core/registry/contract.js';
import type { CoreStores } from '../../../core/stores.js';
import type { CapabilityOffer } from './contract.js';

/** If no fitting agent is online, the schema is that of the agents which would run the task on their return. */
export async function readOffer(
  stores: Pick<CoreStores, 'agents' | 'releases'>,
  needs: Requirements,
): Promise<CapabilityOffer> {
  const [all, releases] = await Promise.all([stores.agents.all(), stores.releases.all()]);
  const fitting = (agents: readonly AgentRecord[]) =>
    fittingAgents(needs, agents, releases).sort((a, b) => b.created_at.localeCompare(a.created_at));
  const online = fitting(all.filter(({ status }) => status !== 'offline'));
  const agent = online.find(isReady) ?? fitting(all.map((each) => ({ ...each, status: 'active', draining: false })))[0];
  if (agent === undefined) return { agents: 0 };
  const { description, parameters } = agent.capabilities.find(({ name }) => name === needs.capability)!;
  const release = releaseOf(agent);
  return { agents: online.length, ...(release && { release }), ...(description && { description }), parameters };
}
