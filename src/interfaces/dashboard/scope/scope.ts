// Which part of the installation the dashboard shows: the scope of the credentials, narrowed by the URL.
import { caller } from '../api.js';
import { address } from '../router.js';

/** Whether the credentials are restricted, so that the API refuses everything about the whole fleet. */
export const isScoped = (): boolean => caller.value?.scope !== undefined;

/** The credentials of a tenant can read no logs, and cannot search the text of dead letters. */
export const isTenant = (): boolean => caller.value?.scope?.tenants !== undefined;

/** The API requires one of the values that the credentials allow, so the first is the default. */
export function chosen(name: string, allowed: readonly string[] | undefined): string | undefined {
  const named = address.value.query.get(name) || undefined;
  return allowed === undefined ? named : (allowed.find((each) => each === named) ?? allowed[0]);
}

/** undefined: the work of all tenants, and work without a tenant. */
export const currentTenant = (): string | undefined => chosen('tenant', caller.value?.scope?.tenants);

/** The filters of every request that selects dead letters. */
export function letterFilters(): { readonly tenant?: string | undefined; readonly capability?: string | undefined } {
  const capabilities = caller.value?.scope?.capabilities;
  return { tenant: currentTenant(), capability: capabilities && chosen('capability', capabilities) };
}

/** The URL of an API list, restricted to the current tenant. Undefined parameters are omitted. */
export function listUrl(path: string, query: Readonly<Record<string, string | number | undefined>> = {}): string {
  const given = Object.entries({ ...query, tenant: currentTenant() }).filter(([, value]) => value !== undefined);
  return `${path}?${new URLSearchParams(given as [string, string][])}`;
}

/** Qualifies a sentence about an empty list. */
export const ofTenant = (): string => (currentTenant() === undefined ? '' : ` for the tenant '${currentTenant()}'`);
