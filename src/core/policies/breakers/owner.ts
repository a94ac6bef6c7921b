// Finds the agent and release whose breakers count the attempts of an instance.
import { agentOf } from '../../../base/instances.js';
import type { Registry } from '../../registry/registry.js';
import { releaseOf } from '../releases/rules.js';
import type { AgentCapability } from './contract.js';

/** A replica shares the breakers of its agent, unless it is on another release. */
export function breakerOwner(
  registry: Pick<Registry, 'get' | 'holding'>,
  holder: string,
): Pick<AgentCapability, 'agent' | 'release'> {
  const agent = agentOf(holder);
  const own = registry.holding(holder);
  if (own === undefined) return { agent };
  return { agent: own.release === registry.get(agent)?.release ? agent : own.agent_id, release: releaseOf(own) };
}
