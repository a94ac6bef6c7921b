// Refuses the calls that the login of this process may never make.
//
// Invariant: such a call fails before it has any effect, with a final error that names the role. Any other denial by
// Redis therefore means that the login's rules are outdated, and work waits for `muster access apply`.
import { RoleRequired } from '../base/errors/http-errors.js';

/** The data that the logins of agents and publishers cannot reach, as errors name it. */
const PROTECTED = {
  journal: 'the journal',
  apiKeys: 'API keys',
  deadLetters: 'dead letters',
  triggers: 'triggers',
  notifications: 'notification rules',
  autonomy: 'the autonomy settings',
  schedules: 'schedules',
  approvals: 'approvals',
} as const;

/** No such key is stored. A Redis user may decide approvals if it may read the key. */
export const approvalsGrant = (prefix: string): string => `${prefix}:grant:approvals`;

/** Likewise for the destinations of outcomes. These keys lie outside the prefix, all of which a manager may read. */
export const destinationGrant = (prefix: string, name: string): string => `${prefix}#destination:${name}`;

export type Protected = keyof typeof PROTECTED;
export type Resource = Protected | { readonly schedule: string };

export interface Permissions {
  /** Rejects with STORE_UNAVAILABLE. */
  allows(resource: Resource): Promise<boolean>;
  /** `name`: see replies/destinations.ts. A login that may read every key has no grants. */
  grantsDestination(name: string): Promise<boolean>;
}

export interface WithPermissions {
  /** @internal Unset in memory, which has no logins. */
  readonly permissions?: Permissions;
}

export const mayAccess = (stores: WithPermissions, resource: Resource): boolean | Promise<boolean> =>
  stores.permissions?.allows(resource) ?? true;

/** Rejects with FORBIDDEN. `call` begins the message. */
export async function requireAccess(stores: WithPermissions, resource: Resource, call: string): Promise<void> {
  if (await mayAccess(stores, resource)) return;
  const role = 'use a login with the role operator or manager';
  if (typeof resource === 'string' && resource !== 'schedules') throw RoleRequired(call, PROTECTED[resource], role);
  const what = resource === 'schedules' ? PROTECTED.schedules : `the schedule '${resource.schedule}'`;
  throw RoleRequired(call, what, `${role}, or ${grantHint('schedules')}`);
}

export const grantHint = (field: 'schedules' | 'subscriptions'): string =>
  `add the name to '${field}' in this login's roster entry, and run 'muster access apply --redis'`;

/** Makes every method of a client's feature require access to `resource`. */
export function requiringAccess<T extends object>(stores: WithPermissions, resource: Protected, feature: T): T {
  if (stores.permissions === undefined) return feature;
  for (const method of Object.getOwnPropertyNames(Object.getPrototypeOf(feature))) {
    const unchecked: unknown = Reflect.get(feature, method);
    if (method === 'constructor' || typeof unchecked !== 'function') continue;
    const checked = async (...args: unknown[]): Promise<unknown> => {
      await requireAccess(stores, resource, `'${resource}.${method}'`);
      return unchecked.apply(feature, args);
    };
    Object.defineProperty(feature, method, { value: checked, writable: true, configurable: true });
  }
  return feature;
}
