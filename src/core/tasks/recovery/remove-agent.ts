// Removes an agent from the registry, so that its tasks are reassigned.

import type { CoreInstance } from '../../instance.js';
import { handBack } from '../../queue/attempt/settle.js';
import { AgentNotFound } from '../../registry/errors.js';

/**
 * Removes an agent of any kind. An SDK agent that is still running registers again as soon as it notices. An HTTP
 * agent's tasks become ready immediately, without using up an attempt. With `own`, removes only that instance.
 * Rejects with AGENT_NOT_FOUND.
 */
export async function removeFromRegistry(instance: CoreInstance, id: string, own?: string): Promise<void> {
  const found = await instance.ports.agents.find(id, own);
  if (found === undefined || (own !== undefined && found.instance !== own)) throw AgentNotFound(id);
  const { agent_id: agent, instance: holder, kind } = found;
  if (kind === 'http') await handBackAll(instance, holder);
  if (!(await instance.ports.agents.leave(agent, holder, 'stopped'))) throw AgentNotFound(id);
  instance.emitter.emit('agent.left', { agent, instance: holder, reason: 'stopped' });
}

async function handBackAll(instance: CoreInstance, holder: string): Promise<void> {
  const { tasks } = instance.ports;
  for (const id of await tasks.held(holder)) {
    const token = await tasks.token(id, holder);
    if (token !== undefined) await handBack(instance, { id, token, holder });
  }
}
