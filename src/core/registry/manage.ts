// Operations on single agents, for the CLI and HTTP.

import type { CoreInstance } from '../instance.js';
import { type AgentRecord, isProcessOf, isReplica } from './contract.js';
import { AgentNotFound } from './errors.js';
import type { AgentStore } from './store.js';

/** Reads the agent from the store, not from the live view. Rejects with AGENT_NOT_FOUND. */
export async function findAgent(agents: AgentStore, id: string): Promise<AgentRecord> {
  const found = await agents.find(id);
  if (found === undefined) throw AgentNotFound(id);
  return found;
}

/**
 * Drains an agent and its replicas (they finish their tasks and take no new ones), or undrains them. Rejects with
 * AGENT_NOT_FOUND.
 */
export async function setDraining(instance: CoreInstance, id: string, draining: boolean): Promise<AgentRecord> {
  const { agents } = instance.ports;
  if (!(await agents.setDraining(id, draining))) throw AgentNotFound(id);
  const agent = await findAgent(agents, id);
  for (const other of await agents.all())
    if (isReplica(other) && isProcessOf(other, id)) await agents.setDraining(other.agent_id, draining);
  return agent;
}
