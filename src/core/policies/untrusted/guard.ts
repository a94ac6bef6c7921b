// Finds the guard of a capability in the registry.

import type { CoreInstance } from '../../instance.js';
import type { Untrusted, UntrustedGuard } from '../../queue/task/untrusted/contract.js';
import { guardOf, type Offering } from '../../queue/task/untrusted/rules.js';
import { offers } from '../../registry/contract.js';

/**
 * The strictest guard among `own`, the registered agents of the capability, including those that are offline, and
 * those that have just stopped. An agent that has returned counts with its new declaration.
 */
export async function findGuard(
  instance: CoreInstance,
  name: string,
  own?: Offering | undefined,
  mark?: Untrusted,
): Promise<UntrustedGuard | undefined> {
  const { agents } = instance.ports;
  // In this order, so that an agent that stops in between is in both and not in neither.
  const registry = await instance.agents();
  const registered = registry.freshness.stale
    ? (await agents.all()).filter((agent) => offers(agent, name))
    : registry.byCapability(name);
  const stopped = (await agents.leftGuards(name))
    .filter(({ agent }) => !registered.some(({ agent_id }) => agent_id === agent))
    .map(({ guard }) => ({ capabilities: [{ name, untrusted: guard }] }));
  return guardOf([...(own === undefined ? [] : [own]), ...registered, ...stopped], name, mark);
}
