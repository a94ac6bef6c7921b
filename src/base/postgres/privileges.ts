// Who may use a table once `muster access apply --postgres` has created roles. Invariant: the group of the managers owns
// every table, the group of the agents has exactly what the table declares, and PUBLIC has nothing.

import type { Query } from './query.js';

export type Privilege = 'SELECT' | 'INSERT' | 'UPDATE' | 'DELETE' | `UPDATE (${string})`;

/** What agents may do, by table. An empty list reserves the table for managers and operators. */
export type Access = Readonly<Record<string, readonly Privilege[]>>;

/** Roles without a login. The name of a user never contains a colon. */
export const groupsOf = (prefix: string) => ({ managers: `${prefix}:managers`, agents: `${prefix}:agents` });

export const quoted = (name: string): string => `"${name.replaceAll('"', '""')}"`;

export interface TableState {
  readonly name: string;
  readonly owner: string;
  /** The privileges of PUBLIC, of the agents' group, and of Muster's logins in that group. */
  readonly grants: readonly { readonly to: string; readonly privilege: string }[];
}

const TABLES = `SELECT relname AS name, pg_get_userbyid(relowner) AS owner, (
    SELECT coalesce(json_agg(json_build_object('to', coalesce(rolname, 'PUBLIC'), 'privilege', privilege_type || columns)), '[]')
    FROM (
      SELECT (aclexplode(relacl)).*, '' AS columns
      UNION ALL SELECT (aclexplode(attacl)).*, ' (' || attname || ')' FROM pg_attribute WHERE attrelid = class.oid
    ) AS granted LEFT JOIN pg_roles ON pg_roles.oid = grantee
    WHERE grantee = 0 OR rolname = $2 OR (starts_with(rolname, $1 || '.') AND grantee IN (
      SELECT member FROM pg_auth_members WHERE pg_get_userbyid(roleid) = $2))
  ) AS grants
  FROM pg_class AS class JOIN pg_namespace ON pg_namespace.oid = relnamespace
  WHERE nspname = $1::text AND relkind = 'r' ORDER BY relname`;

export const readTables = (query: Query, prefix: string): Promise<TableState[]> =>
  query<TableState>(TABLES, [prefix, groupsOf(prefix).agents]);

export const wantedState = (prefix: string, name: string, access: Access): TableState => ({
  name,
  owner: groupsOf(prefix).managers,
  grants: access[name]!.map((privilege) => ({ to: groupsOf(prefix).agents, privilege })),
});

/** Equal states have the same text. */
export function stateText({ owner, grants }: TableState): string {
  const ofRole = (role: string): string[] => grants.filter(({ to }) => to === role).map(({ privilege }) => privilege);
  const roles = [...new Set(grants.map(({ to }) => to))].sort();
  return [`owner ${owner}`, ...roles.map((role) => `${role} ${ofRole(role).sort().join(', ')}`)].join('  ');
}

/** Establishes the invariant for those of these tables that exist. It locks only the tables that it changes. */
export async function enforceAccess(query: Query, prefix: string, access: Access): Promise<void> {
  const { managers, agents } = groupsOf(prefix);
  for (const found of await readTables(query, prefix)) {
    const { name, owner, grants } = found;
    if (!Object.hasOwn(access, name) || stateText(found) === stateText(wantedState(prefix, name, access))) continue;
    const table = `${quoted(prefix)}.${quoted(name)}`;
    if (owner !== managers) await query(`ALTER TABLE ${table} OWNER TO ${quoted(managers)}`);
    const holders = new Set(grants.map(({ to }) => (to === 'PUBLIC' ? to : quoted(to))));
    if (holders.size > 0) await query(`REVOKE ALL ON ${table} FROM ${[...holders]} CASCADE`);
    if (access[name]!.length > 0) await query(`GRANT ${access[name]} ON ${table} TO ${quoted(agents)}`);
  }
}

/** Whether `muster access apply --postgres` has been run on this schema. */
export const usesRoles = async (query: Query, prefix: string): Promise<boolean> =>
  (await readTables(query, prefix)).some(
    ({ name, owner }) => name === 'versions' && owner === groupsOf(prefix).managers,
  );
