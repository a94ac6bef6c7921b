// The route that returns the caller's identity and permissions.

import { gives } from '../../../base/validation/named-schemas.js';
import { caller, highestRole } from '../../../core/access/contract.js';
import type { Authenticator } from '../../../core/access/store.js';
import { NO_WORK } from '../../operations/scoping.js';
import { actorOf } from '../actor.js';
import { type Call, ok, route } from '../route.js';

export const showCaller = route({
  method: 'GET',
  path: '/api/v1/me',
  id: 'showCaller',
  tag: 'access',
  scope: NO_WORK,
  summary: "Show the caller's identity and permissions",
  role: 'viewer',
  responses: { 200: { description: 'The caller.', schema: gives('Caller', caller) } },
  async handle({ principal, client, services: { authenticator }, headers, address }) {
    const { kind, label, roles, agent, capabilities, scope, expiresAt } = principal;
    return ok({
      name: actorOf(principal, client.instance.config),
      label,
      kind,
      role: highestRole(roles),
      agent,
      capabilities,
      scope: scope && {
        tenants: scope.tenants,
        capabilities: scope.capabilities,
        any_capability: scope.any_capability,
        may_leave: scope.may_leave,
      },
      expires_at: expiresAt === undefined ? undefined : new Date(expiresAt).toISOString(),
      open: await isOpen(authenticator, { ...headers, authorization: undefined }, address),
    });
  },
});

/** Whether the same request would be accepted without credentials. */
function isOpen(authenticator: Authenticator, headers: Call['headers'], address: string): Promise<boolean> {
  return authenticator.authenticate({ headers, address }).then(
    () => true,
    () => false,
  );
}
