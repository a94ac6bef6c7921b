// Finds capabilities that tasks need but no agent offers. This is allowed, because an agent may join later, but it is
// often a typo.

import { similarNames } from '../../../../base/validation/similar-names.js';
import type { AgentRecord } from '../../../registry/contract.js';
import type { Unoffered } from '../../task/events.js';

/** Offline agents count, because they are expected to return. */
export function unofferedOf(
  capabilities: Iterable<string>,
  agents: Iterable<Pick<AgentRecord, 'capabilities'>>,
): readonly Unoffered[] {
  const offered = new Set<string>();
  for (const agent of agents) for (const { name } of agent.capabilities) offered.add(name);
  return [...new Set(capabilities)]
    .filter((capability) => !offered.has(capability))
    .map((capability) => ({ capability, alike: similarNames(capability, offered) }));
}
