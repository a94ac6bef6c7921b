// The names under which threads are stored. Users cannot choose a name with a control character, so no name of theirs
// reaches the thread of another tenant.

const SEPARATOR = '\x1f';

/** What the stored names of a tenant's threads begin with. The threads of its tasks have the ids of those. */
export const tenantPrefix = (tenant: string): string => `${tenant}${SEPARATOR}`;

/**
 * A thread of the HTTP API, which is never that of a task or of the SDK. Credentials that are restricted to
 * capabilities reach only the threads of credentials with the same ones.
 */
export const httpThread = (tenant: string | undefined, capabilities: readonly string[] | undefined, name: string) =>
  `${tenantPrefix(tenant ?? '')}${capabilities === undefined ? '*' : capabilities.toSorted().join()}${SEPARATOR}${name}`;

/** The name that the user chose. */
export const givenName = (stored: string): string => stored.slice(stored.lastIndexOf(SEPARATOR) + 1);
