// Decides which broker users may act as an agent: the agent's own user, or its pool's. The broker itself verifies a
// message's user_id.

import { BUS_ONLY, OVER_HTTP } from '../../base/instances.js';
import type { RosterLogin } from '../../base/process/roster-login.js';

/** The name of an agent's user, in RabbitMQ and Redis. */
export const agentUser = (prefix: string, agentId: string): string => `${prefix}.agent.${agentId}`;
/** The name of a pool's user, shared by every agent whose id begins with the name of the pool and a hyphen. */
export const poolUser = (prefix: string, pool: string): string => `${prefix}.pool.${pool}`;

/** Whether the user belongs to an agent or a pool, and not to a person or another program. */
export const isAgentUser = (prefix: string, user: string): boolean =>
  user.startsWith(agentUser(prefix, '')) || user.startsWith(poolUser(prefix, ''));

export const isPoolUser = (prefix: string, user: string): boolean => user.startsWith(poolUser(prefix, ''));

/** Whether an agent with this id belongs to the pool. */
export const isOfPool = (pool: string, agentId: string): boolean => agentId.startsWith(`${pool}-`);

/** Whether this is the agent's user, or its pool's. */
const isUserOf = (prefix: string, user: string, agentId: string): boolean =>
  user === agentUser(prefix, agentId) || isOfPool(user, poolUser(prefix, agentId));

/** Whether messages must name their user; 'off': not checked. The values of MUSTER_IDENTITY. */
export type IdentityRule = 'auto' | 'required' | 'off';

/** Why the user may not act as this agent, or undefined if it may. */
export function senderProblem(
  rule: IdentityRule,
  prefix: string,
  agentId: string,
  user: string | undefined,
): string | undefined {
  if (rule === 'off') return undefined;
  if (user === undefined) return rule === 'required' ? 'the message lacks the AMQP property user_id' : undefined;
  // Without per-agent users, all agents share one user, which proves nothing.
  if (rule === 'auto' && !isAgentUser(prefix, user)) return undefined;
  return isUserOf(prefix, user, agentId) ? undefined : `the message was sent by the user '${user}'`;
}

/** The suffix after the agent's id in an instance name, in the alphabet of `randomName`. */
const SUFFIX = /-[0-9a-hjkmnp-tv-z]{6}$/;

/**
 * Whether the user may send requests under this name, which is an agent's id or one of its instances. A name that ends
 * like an instance name is treated as one.
 */
export function maySendAs(prefix: string, user: string, instance: string): boolean {
  const isHttp = instance.startsWith(OVER_HTTP);
  const own = instance.startsWith(BUS_ONLY) ? instance.slice(BUS_ONLY.length) : instance;
  if (!isHttp && isUserOf(prefix, user, own)) return true;
  const sender = isHttp ? instance.slice(OVER_HTTP.length) : instance;
  return SUFFIX.test(sender) && isUserOf(prefix, user, sender.replace(SUFFIX, ''));
}

export const brokerUserOf = (url: string | undefined): string | undefined =>
  /^amqps?:\/\/([^:@/]+)[^/]*@/.exec(url ?? '')?.[1];

/** The id that the login of an agent or a pool may use instead of `wanted`. */
export function idWithin(login: RosterLogin | undefined, wanted: string): string {
  if (login?.kind === 'agent') return login.name;
  return login?.kind === 'pool' ? `${login.name}-${wanted}` : wanted;
}
