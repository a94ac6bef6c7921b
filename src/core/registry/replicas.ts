// Several processes may run under one agent id.
//
// Each process has its own record in the registry: one under the agent's id, and the others under '<id>--2' and so on.
// A process takes the lowest number that is free, so restarts reuse records and inboxes. It takes over the agent's id as
// soon as that is free, so whatever is addressed to the agent reaches a live process. Credentials and instance names
// always have the agent's id.

import type { AgentCard, AgentRecord } from './contract.js';
import type { AgentStore } from './store.js';

const MAX_ID_LENGTH = 63;

/** Registers an instance under the first id that is free. */
export async function joinAsReplica(
  agents: AgentStore,
  card: AgentCard,
  instance: string,
  leaseMs: number,
): Promise<AgentRecord> {
  for (let number = 1; ; number++) {
    const suffix = number === 1 ? '' : `--${number}`;
    const agent_id = card.agent_id.slice(0, MAX_ID_LENGTH - suffix.length) + suffix;
    const joined = await agents.joinIfFree({ ...card, agent_id }, instance, leaseMs, 'new');
    if (joined !== undefined) return joined;
  }
}
