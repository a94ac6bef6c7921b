// Muster's tables in the application's database. docs/guides/database.md documents them for writers in any language, so
// their columns are a released interface.

import { NotSupported } from '../../base/errors/errors.js';
import { errorMessage } from '../../base/errors/record.js';
import { clientTls } from '../../base/net/tls.js';
import { hasState } from '../../base/postgres/application.js';
import type { Postgres } from '../../base/postgres/client.js';
import type { Query } from '../../base/postgres/query.js';
import { createSchema, type Feature, lockSchema, type Tables, type Version } from '../../base/postgres/tables.js';
import type { Config } from '../../base/process/config.js';

/** `json`, unlike `jsonb`, keeps the order of fields and accepts \u0000. */
const TABLES: Readonly<Record<'outbox' | 'transactions', Version>> = {
  outbox: (schema) => `
    CREATE TABLE ${schema}.outbox (
      seq bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
      id text NOT NULL DEFAULT gen_random_uuid()::text,
      capability text,
      topic text,
      parameters json,
      order_key text,
      options json,
      origin json,
      created_at timestamptz NOT NULL DEFAULT clock_timestamp(),
      bytes bigint GENERATED ALWAYS AS (octet_length(id)::bigint
        + coalesce(octet_length(capability), 0) + coalesce(octet_length(topic), 0)
        + coalesce(octet_length(parameters::text), 0) + coalesce(octet_length(order_key), 0)
        + coalesce(octet_length(options::text), 0) + coalesce(octet_length(origin::text), 0)) STORED,
      claimed_by text,
      claimed_until timestamptz,
      unsure_since timestamptz,
      retry_at timestamptz,
      blocks text[]
    ) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);
    CREATE INDEX ON ${schema}.outbox (claimed_until) WHERE claimed_until IS NOT NULL;
    CREATE INDEX ON ${schema}.outbox (retry_at) WHERE retry_at IS NOT NULL;`,
  transactions: (schema) => `
    CREATE TABLE ${schema}.transactions (
      tenant text NOT NULL,
      key text NOT NULL,
      task text,
      result text,
      created_at timestamptz NOT NULL DEFAULT clock_timestamp(),
      checked_at timestamptz NOT NULL DEFAULT clock_timestamp(),
      PRIMARY KEY (tenant, key)
    );
    CREATE INDEX ON ${schema}.transactions (checked_at)`,
};

const APPLICATION_TABLES: Feature = {
  name: 'application',
  versions: [(schema) => TABLES.outbox(schema) + TABLES.transactions(schema)],
  // The application's administrator grants the privileges on these tables.
  agents: {},
};

/** The schema of the tables, quoted. A prefix has no quotes of its own. */
export const schemaOf = ({ MUSTER_PREFIX }: Pick<Config, 'MUSTER_PREFIX'>): string => `"${MUSTER_PREFIX}"`;

export interface ApplicationDatabase {
  readonly tables: Tables;
  close(): Promise<void>;
}

/** Muster's own connections to the database that MUSTER_OUTBOX_URL names. They are opened by the first query. */
export function openDatabase(config: Config, url: string, { onlyReads = false } = {}): ApplicationDatabase {
  // Writers load this file too, and need no client of their own.
  const client = require('../../base/postgres/client.js') as typeof import('../../base/postgres/client.js');
  const prefix = config.MUSTER_PREFIX;
  const postgres: Postgres = new client.Postgres({
    url,
    tls: clientTls(config, 'postgres'),
    name: 'muster-outbox',
    prefix,
    onlyReads,
  });
  return { tables: postgres.tables(APPLICATION_TABLES), close: () => postgres.close() };
}

/** Creates the tables that have been dropped, alone or with their schema or database. Resolves to their names. */
export async function restoreTables(tables: Tables): Promise<string[]> {
  const { schema } = tables;
  const findMissing = async (query: Query) => {
    const text = "SELECT name FROM unnest($1::text[]) AS name WHERE to_regclass($2 || '.' || name) IS NULL";
    const rows = await query<{ name: keyof typeof TABLES }>(text, [Object.keys(TABLES), schema]);
    return rows.map(({ name }) => name);
  };
  if ((await findMissing(tables.query)).length === 0) return [];
  return tables.transaction(async (query) => {
    await lockSchema(query, schema);
    // The event triggers of an application's database may rely on its search path.
    await query('SET LOCAL search_path TO DEFAULT');
    await createSchema(query, schema);
    const missing = await findMissing(query);
    for (const name of missing) await query(TABLES[name](schema));
    const { name, versions } = APPLICATION_TABLES;
    await query(`INSERT INTO ${schema}.versions VALUES ($1, $2) ON CONFLICT DO NOTHING`, [name, versions.length]);
    return missing;
  });
}

/** The message of an error of openDatabase(), whose client knows only the setting of Muster's own database. */
export const describeFailure = (error: unknown): string =>
  errorMessage(error).replaceAll('MUSTER_POSTGRES_URL', 'MUSTER_OUTBOX_URL');

/** Explains the error of a statement on the application's connection, if a table is missing or may not be used. */
export function setupError(error: unknown, schema: string, table: string): Error | undefined {
  if (hasState(error, ['42P01', '3F000']))
    return NotSupported(
      `This database has no table ${schema}.${table}`,
      'Start a manager with the same MUSTER_PREFIX and with MUSTER_OUTBOX_URL set to this database, which creates it',
      { cause: error },
    );
  if (!hasState(error, ['42501'])) return undefined;
  return NotSupported(
    `This database user may not write to ${schema}.${table}`,
    'Grant it the privileges that docs/guides/database.md lists',
    { cause: error },
  );
}
