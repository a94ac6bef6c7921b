// Authorization. Each role includes the lower ones, except that a viewer is not a guest. An agent may act only for
// itself, and offer only the capabilities it was granted.
import { InvalidInput } from '../../base/errors/errors.js';
import { Forbidden } from '../../base/errors/http-errors.js';
import { highestRole, type Owners, type Principal, ROLES, type Role, type Scope } from './contract.js';

/** The permission that the caller lacks, or undefined. `agent`: the agent to act for, if the action concerns one. */
export function missingPermission(principal: Principal, needed: Role, agent?: string): string | undefined {
  const rank = rankOf(principal);
  // A guest starts work, which a viewer must not.
  const lacksGuest = needed === 'guest' && isOnly(principal, 'viewer') && !principal.roles.includes('guest');
  if (lacksGuest || rank < ROLES.indexOf(needed)) return `it needs the role '${needed}'`;
  // An operator of the whole fleet may act for any agent, and others only for their own.
  if (agent === undefined || needed !== 'agent') return undefined;
  if (rank >= ROLES.indexOf('operator') && principal.scope === undefined) return undefined;
  if (principal.agent === agent) return undefined;
  const own =
    principal.agent === undefined ? 'they are bound to no agent' : `they belong to agent '${principal.agent}'`;
  return `these credentials cannot act for agent '${agent}': ${own}`;
}

/** Whether the caller's highest role is this one. */
export const isOnly = (principal: Principal, role: Role): boolean => rankOf(principal) === ROLES.indexOf(role);

/**
 * The scope that applies to a caller, given the one that its credentials state. An agent without one reaches only the
 * tasks of the capabilities that it may offer, and their descendants.
 */
export function scopeOfCaller(
  { roles, capabilities }: Pick<Principal, 'roles' | 'capabilities'>,
  stated: Scope = {},
): Pick<Principal, 'scope'> {
  if ((stated.tenants ?? stated.capabilities) !== undefined) return { scope: stated };
  const isBound = highestRole(roles) === 'agent' && capabilities !== undefined && stated.any_capability !== true;
  return isBound ? { scope: { capabilities, isImplied: true } } : {};
}

/** The scope, unless it is only implied. */
export const statedScope = (scope: Scope | undefined): Scope | undefined => (scope?.isImplied ? undefined : scope);

/** Whether the capabilities that a scope may start are the exposed ones. */
export const startsExposed = ({ tenants, capabilities, any_capability: isAny }: Scope): boolean =>
  tenants !== undefined && capabilities === undefined && isAny !== true;

/** Why a caller with this scope may not start one of these capabilities, or undefined if it may start all. */
export function forbiddenStart(scope: Scope, capabilities: readonly string[]): string | undefined {
  const isOfTenant = startsExposed(scope);
  const why = forbiddenCapability(isOfTenant ? (scope.exposed ?? []) : scope.capabilities, capabilities);
  if (why === undefined || !(isOfTenant || scope.isImplied)) return why;
  if (scope.isImplied) return `${why}. Submit it as a subtask, or create a key with --only '*'`;
  return "a tenant's credentials start only the capabilities that are exposed, or that --only has named when the key was created";
}

/** The name of an authenticated caller in sessions, votes, threads and workflows. */
export const authorOf = ({ kind, id, agent }: Principal): string => agent ?? `${kind}:${id}`;

/** Why an agent may not change an object, or undefined if it may. */
export function missingOwnership(principal: Principal, { agents, capability, are }: Owners): string | undefined {
  if (agents.includes(authorOf(principal))) return undefined;
  if (capability !== undefined && principal.capabilities?.includes(capability) === true) return undefined;
  return `only operators and ${are} may do this`;
}

/** The capabilities that the caller's agent may offer and claim tasks for. Undefined: any, as for operators. */
export function allowedCapabilities(principal: Principal): readonly string[] | undefined {
  const offered = rankOf(principal) >= ROLES.indexOf('operator') ? undefined : principal.capabilities;
  return principal.scope?.capabilities?.filter((name) => offered?.includes(name) ?? true) ?? offered;
}

/**
 * The tenant that a request is for: the one that it names, or else the only one of the scope. Throws FORBIDDEN or
 * INVALID_INPUT, whose message begins with `what`.
 */
export function tenantWithin(scope: Scope | undefined, named: string | undefined, what: string): string | undefined {
  const tenants = scope?.tenants;
  if (tenants === undefined || (named !== undefined && tenants.includes(named))) return named;
  if (named !== undefined || tenants.length === 0)
    throw Forbidden(
      what,
      `these credentials are for ${listed(tenants, 'tenant')}${named ? `, and not for '${named}'` : ''}`,
    );
  if (tenants.length === 1) return tenants[0];
  throw InvalidInput(
    'The request',
    `these credentials are for ${listed(tenants, 'tenant')}; set 'tenant' to one of them`,
  );
}

/** Why one of the capabilities is forbidden, or undefined if all are allowed. */
export function forbiddenCapability(
  bound: readonly string[] | undefined,
  capabilities: readonly string[],
): string | undefined {
  const beyond = capabilities.find((name) => bound?.includes(name) === false);
  if (bound === undefined || beyond === undefined) return undefined;
  return `these credentials are for ${listed(bound, 'capability')}, and not for '${beyond}'`;
}

function listed(names: readonly string[], noun: string): string {
  const quoted = names.slice(0, SHOWN).map((name) => `'${name}'`);
  return `${quoted.join(', ') || `no ${noun}`}${names.length > SHOWN ? ` and ${names.length - SHOWN} more` : ''}`;
}

const SHOWN = 10;
const rankOf = ({ roles }: Principal): number => Math.max(-1, ...roles.map((role) => ROLES.indexOf(role)));

/** Whether the value may be shown as the name of a caller. */
export const isLabel = (value: unknown): value is string =>
  typeof value === 'string' && /^[^\p{C}]{1,80}$/u.test(value);
