// Checks that PostgreSQL responds, is the installation's database, and lets this user do its work.

import { unlessLate } from '../../../base/async/within.js';
import { StoreUnreachable } from '../../../base/errors/errors.js';
import { errorMessage } from '../../../base/errors/record.js';
import type { Postgres } from '../../../base/postgres/client.js';
import { groupsOf } from '../../../base/postgres/privileges.js';
import { systemClock } from '../../../base/time/clock.js';
import { list } from '../../../base/wording.js';
import type { Database } from '../../../core/ports/recovery/store.js';
import type { ServerProblem } from './server-rules.js';

const TIMEOUT_MS = 4000;

interface Rights {
  readonly user: string;
  readonly isReplica: boolean;
  readonly isReadOnly: boolean;
  readonly encoding: string;
  readonly hasSchema: boolean;
  /** The user has an agent's role, which is restricted on purpose. */
  readonly isAgent: boolean;
  /** The user may create tables in the schema, or create the schema if it is missing. */
  readonly mayCreate: boolean;
  /** Tables of the schema that the user cannot both read and change, except those of the application's outbox. */
  readonly denied: readonly string[];
}

const RIGHTS = `SELECT quote_ident(current_user) AS "user",
    pg_is_in_recovery() AS "isReplica", current_setting('transaction_read_only')::boolean AS "isReadOnly",
    current_setting('server_encoding') AS encoding, own IS NOT NULL AS "hasSchema",
    EXISTS (SELECT FROM pg_roles WHERE rolname = $2 AND pg_has_role(oid, 'USAGE') AND has_schema_privilege(own, 'USAGE')
      AND NOT has_schema_privilege(own, 'CREATE')) AS "isAgent",
    coalesce(has_schema_privilege(own, 'USAGE') AND has_schema_privilege(own, 'CREATE'),
      has_database_privilege(current_database(), 'CREATE')) AS "mayCreate",
    ARRAY(SELECT DISTINCT relname::text FROM pg_class, unnest(ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE']) AS needed
      WHERE relnamespace = own AND relkind = 'r' AND relname NOT IN ('outbox', 'transactions') AND NOT has_table_privilege(pg_class.oid, needed) ORDER BY 1) AS denied
  FROM (SELECT to_regnamespace($1)::oid AS own) AS schema`;

export async function postgresProblems(postgres: Postgres | undefined, database?: Database): Promise<ServerProblem[]> {
  const about = { check: 'PostgreSQL', effect: 'workflow and graph state cannot be stored' };
  try {
    if (postgres === undefined) {
      if ((await database?.probe()) === undefined) return [];
      const cause = 'The installation uses PostgreSQL, but this process has no MUSTER_POSTGRES_URL';
      return [{ ...about, cause, next: 'set it to the database of the managers' }];
    }
    const problem = problemOf(await readRights(postgres), postgres);
    if (problem !== undefined) return [{ ...about, ...problem }];
    const cause = await database?.announced();
    const next = 'give that process the MUSTER_POSTGRES_URL that works here';
    return cause === undefined ? [] : [{ ...about, cause, effect: 'that process takes no workflows or graphs', next }];
  } catch (error) {
    return [{ ...about, cause: errorMessage(error), next: 'check MUSTER_POSTGRES_URL', isUnavailable: true }];
  }
}

async function readRights(postgres: Postgres): Promise<Rights> {
  const problem = `PostgreSQL at ${postgres.where} has not responded for ${TIMEOUT_MS / 1000} s`;
  const late = () => Promise.reject(StoreUnreachable(problem, 'check its load and the network'));
  const rows = postgres.query<Rights>(RIGHTS, [postgres.schema, groupsOf(postgres.prefix).agents]);
  const [rights] = await unlessLate(systemClock, TIMEOUT_MS, rows, late);
  return rights!;
}

function problemOf(
  { user, isReplica, isReadOnly, encoding, hasSchema, isAgent, mayCreate, denied }: Rights,
  { schema, where }: Postgres,
): { cause: string; next: string } | undefined {
  if (isReplica) return { cause: `${where} is a replica`, next: 'set MUSTER_POSTGRES_URL to its primary' };
  if (isReadOnly)
    return {
      cause: `transactions of ${user} at ${where} are read-only`,
      next: 'turn off default_transaction_read_only; a managed service may have turned it on because its disk is full',
    };
  // SQL_ASCII stores any bytes.
  if (encoding !== 'UTF8' && encoding !== 'SQL_ASCII')
    return {
      cause: `the database at ${where} has the encoding ${encoding}, which lacks most characters`,
      next: "dump it, and restore it to a database that was created with ENCODING 'UTF8'",
    };
  if (isAgent) return undefined;
  if (!mayCreate && !hasSchema)
    return {
      cause: `there is no schema ${schema} at ${where}, and this user may not create it`,
      next: `CREATE SCHEMA ${schema} AUTHORIZATION <user>`,
    };
  if (!mayCreate)
    return {
      cause: `${user} may not use the schema ${schema} at ${where}, or create tables in it`,
      next: `GRANT USAGE, CREATE ON SCHEMA ${schema} TO ${user}`,
    };
  if (denied.length === 0) return undefined;
  return {
    cause: `${user} may not read and change ${list(denied)} in the schema ${schema} at ${where}`,
    next: `run 'muster access apply --postgres' if you use its roles; otherwise, for each of these tables: ALTER TABLE ${schema}.<table> OWNER TO ${user}`,
  };
}
