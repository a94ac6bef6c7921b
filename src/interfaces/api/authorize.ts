// Checks a caller's permission for a route. Whatever the path and headers can decide is decided before the body is read.

import { Forbidden } from '../../base/errors/http-errors.js';
import { agentName } from '../../base/names.js';
import type { Principal } from '../../core/access/contract.js';
import { allowedCapabilities, forbiddenCapability, missingPermission } from '../../core/access/rules.js';
import { namedAgent } from './actor.js';
import type { Call, Route } from './route.js';
import { scopingOf } from './scope.js';

/** Throws FORBIDDEN unless the caller has the route's role, has no scope that excludes the route, and may act for the agents of the path and the headers. */
export function authorizeHead(
  route: Route,
  principal: Principal,
  { params, headers }: Pick<Call, 'params' | 'headers'>,
): void {
  // An invalid name is reported with the rest of the input.
  requirePermission(route, principal, route.ofAgent && agentName.safeParse(Object(params).agent_id).data);
  requireNamedAgent(route, principal, headers);
  if (principal.scope !== undefined) scopingOf(route, principal.scope);
}

/** Throws FORBIDDEN unless the caller may act for the agent, and offer the capabilities, that its input names. */
export function authorizeInput(route: Route, call: Call<never, never, never>): void {
  const { principal } = call;
  const agent = route.ofAgent?.(call);
  if (agent !== undefined) requirePermission(route, principal, agent);
  const why = route.offers && forbiddenCapability(allowedCapabilities(principal), route.offers(call));
  if (why !== undefined) throw Forbidden(`'${route.id}'`, why);
}

/** Throws FORBIDDEN unless the caller may act for the agent of its `muster-agent` header. */
export function requireNamedAgent({ id, role }: Route, principal: Principal, headers: Call['headers']): void {
  const agent = namedAgent(headers);
  const why = agent === undefined || role === 'anyone' ? undefined : missingPermission(principal, 'agent', agent);
  if (why !== undefined) throw Forbidden(`'${id}'`, why);
}

/** `agent`: the agent that the request acts for. */
function requirePermission({ id, role, acceptsStreamToken, scope }: Route, principal: Principal, agent?: string): void {
  if (acceptsStreamToken === true && principal.stream !== undefined) return;
  if (scope?.isLeaving && principal.scope?.may_leave) return;
  const why = role === 'anyone' ? undefined : missingPermission(principal, role, agent);
  if (why !== undefined) throw Forbidden(`'${id}'`, why);
}
