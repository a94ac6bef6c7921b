// Maps the claims of a verified token to roles and a scope. Pure functions. A claim that cannot be read grants nothing.

import type { z } from 'zod';
import { isRecord } from '../../base/is-record.js';
import { AGENT_PATTERN, limitKey, name } from '../../base/names.js';
import { ANY, highestRole, type Principal, ROLES, type Role, type Scope, scope } from './contract.js';
import { Unauthenticated } from './errors.js';
import { scopeOfCaller } from './rules.js';

export type Claims = Readonly<Record<string, unknown>>;

/** Each claim is a name, or a path into claims, such as 'realm_access.roles'. */
export interface ClaimRules {
  readonly rolesClaim: string;
  /** The values of the roles claim that grant each role. undefined: a role is granted by its own name. */
  readonly roleMap?: readonly (readonly [role: string, value: string])[] | undefined;
  /** The claim with the agent that the bearer may act for. */
  readonly agentClaim: string;
  /** The claim with the capabilities that this agent may offer. */
  readonly capabilitiesClaim: string;
  /** The claims with the scope. undefined: that part of the scope is unrestricted. */
  readonly tenantsClaim?: string | undefined;
  readonly scopeCapabilitiesClaim?: string | undefined;
  /** The values of the roles claim whose bearers have no scope. */
  readonly unscoped?: readonly string[] | undefined;
}

/** OAuth defines these claims as space-separated. In others, such as a group's name, a space is part of the value. */
const SPACE_SEPARATED = ['scope', 'scp'];

/** Throws UNAUTHENTICATED. */
export function rightsOf(
  claims: Claims,
  rules: ClaimRules,
): Pick<Principal, 'roles' | 'agent' | 'capabilities' | 'scope'> {
  const values = roleValuesOf(claims, rules);
  const agent = at(claims, rules.agentClaim);
  const isUnscoped = rules.unscoped?.some((value) => values.includes(value)) === true;
  const stated = isUnscoped ? { any_capability: true as const } : scopeOf(claims, rules);
  const roles = ROLES.filter((role) => valuesFor(role, rules).some((value) => values.includes(value)));
  const rights = { roles, ...(highestRole(roles) === 'agent' && offeredOf(at(claims, rules.capabilitiesClaim))) };
  return {
    ...rights,
    ...(typeof agent === 'string' && AGENT_PATTERN.test(agent) && { agent }),
    ...scopeOfCaller(rights, stated),
  };
}

/** With a map, a group that happens to be called 'admin' grants nothing. */
const valuesFor = (role: Role, { roleMap }: ClaimRules): readonly string[] =>
  roleMap?.filter(([mapped]) => mapped === role).map(([, value]) => value) ?? [role, `muster:${role}`];

function roleValuesOf(claims: Claims, { rolesClaim, roleMap }: ClaimRules): readonly string[] {
  // Some providers let users state any address.
  if (rolesClaim === 'email' && claims.email_verified !== true) return [];
  const claim = at(claims, rolesClaim);
  if (claim === undefined && at(claims._claim_names, rolesClaim) !== undefined)
    throw Unauthenticated(
      `the provider left '${rolesClaim}' out of the token because the list is too long; have it send only the groups or roles of this application`,
    );
  return valuesOf(claim, roleMap === undefined || SPACE_SEPARATED.includes(rolesClaim));
}

function scopeOf(claims: Claims, { tenantsClaim, scopeCapabilitiesClaim }: ClaimRules): Scope {
  const allowed = (path: string | undefined, valid: z.ZodType<string>, splits: boolean): string[] | undefined => {
    if (path === undefined) return undefined;
    const values = valuesOf(at(claims, path), splits);
    return values.includes(ANY) ? undefined : [...new Set(values)].filter((value) => valid.safeParse(value).success);
  };
  // The organization 'Acme Corp' must not open the tenant 'Acme'.
  const tenants = allowed(tenantsClaim, limitKey, false);
  const capabilities = allowed(scopeCapabilitiesClaim, name, true);
  const isAny = scopeCapabilitiesClaim !== undefined && capabilities === undefined;
  const checked = scope.safeParse({
    ...(tenants && { tenants }),
    ...(capabilities && { capabilities }),
    ...(isAny && { any_capability: true }),
  });
  if (!checked.success) throw Unauthenticated('the token names more tenants or capabilities than a scope can hold');
  return checked.data;
}

/** Without a readable claim, the agent may offer no capability. */
function offeredOf(claim: unknown): Pick<Principal, 'capabilities'> {
  const given = typeof claim === 'string' ? claim.split(' ') : Array.isArray(claim) ? claim : [];
  if (given.includes(ANY)) return {};
  return { capabilities: given.filter((one) => typeof one === 'string') };
}

/** The values of a claim that is a string, an integer, a list of those, or an object with the values as its keys. */
function valuesOf(claim: unknown, splits: boolean): readonly string[] {
  if (typeof claim === 'string' && splits) return claim.split(' ');
  if (isRecord(claim)) return Object.entries(claim).flatMap(([key, value]) => (value ? [key] : []));
  // A larger number has been rounded, and may have become the id of another organization.
  return [claim].flat().flatMap((one) => (typeof one === 'string' || Number.isSafeInteger(one) ? [String(one)] : []));
}

/**
 * The value at a path of claim names. A name may itself contain dots, as in 'https://example.com/roles', so the longest name that leads to
 * a value is used. Reads own properties only, so that a path through '__proto__' finds nothing.
 */
export function at(claims: unknown, path: string): unknown {
  if (typeof claims !== 'object' || claims === null) return undefined;
  for (let end = path.length; end > 0; end = path.lastIndexOf('.', end - 1)) {
    const name = path.slice(0, end);
    if (!Object.hasOwn(claims, name)) continue;
    const claim = (claims as Record<string, unknown>)[name];
    const value = end === path.length ? claim : at(claim, path.slice(end + 1));
    if (value !== undefined) return value;
  }
  return undefined;
}
