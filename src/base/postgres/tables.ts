// A feature's tables: created on first use, and migrated by the first process that knows a newer version.

import { Memoized } from '../async/memoized.js';
import { NotSupported, PostgresUnavailable } from '../errors/errors.js';
import { isDenied, isMissing, isMissingColumn } from './errors.js';
import { type Access, enforceAccess, usesRoles } from './privileges.js';
import type { Connection, Query } from './query.js';

/**
 * The SQL that migrates from the previous version. Qualify each table with `schema`, as in `CREATE TABLE
 * ${schema}.votes (...)`.
 *
 * Never change a released version; add a new one. During an upgrade, processes of the previous version keep using the
 * new tables, so add only optional columns, and remove only what the previous version no longer uses.
 */
export type Version = (schema: string) => string;

/** The tables of a feature. List it in src/app/tables.ts. */
export interface Feature {
  readonly name: string;
  readonly versions: readonly Version[];
  /** For every table. Keep what agents of the previous release need, since they run during an upgrade. */
  readonly agents: Access;
}

export const VERSIONS_ACCESS: Access = { versions: ['SELECT'] };

/** Serializes the changes of a schema, and keeps the transaction from calling functions that other roles have created. */
export async function lockSchema(query: Query, schema: string): Promise<void> {
  await query('SET LOCAL search_path = pg_catalog');
  await query('SELECT pg_advisory_xact_lock(hashtextextended($1, 0))', [`muster tables ${schema}`]);
}

/** Creates the schema and its table of versions, if they are missing. Call lockSchema() first. */
export async function createSchema(query: Query, schema: string): Promise<void> {
  // CREATE SCHEMA IF NOT EXISTS requires the CREATE privilege even if the schema exists.
  const [found] = await query('SELECT to_regnamespace($1) AS found WHERE to_regnamespace($1) IS NOT NULL', [schema]);
  if (found === undefined) await query(`CREATE SCHEMA ${schema}`);
  await query(`CREATE TABLE IF NOT EXISTS ${schema}.versions (feature text PRIMARY KEY, version integer NOT NULL)`);
}

/**
 * A SQL expression for PostgreSQL's current time in ms. It is constant within a statement, so that a comparison with it
 * can use an index. Tests can override it with `now`.
 */
export const timeOf = (now?: () => number): string =>
  now === undefined ? 'floor(extract(epoch FROM statement_timestamp()) * 1000)::bigint' : `${now()}::bigint`;

export class Tables {
  /** The qualifier for table names in queries. */
  readonly schema: string;
  readonly #postgres: Connection;
  readonly #feature: Feature;
  readonly #onlyReads: boolean;
  /** Resolves to whether the tables exist. */
  readonly #ready = new Memoized(() => this.#prepare());
  /** Why this process has not migrated the tables of an earlier version. Statements that need nothing newer still work. */
  #unmigrated: Error | undefined;

  constructor(postgres: Connection, feature: Feature, onlyReads = false) {
    this.schema = postgres.schema;
    this.#postgres = postgres;
    this.#feature = feature;
    this.#onlyReads = onlyReads;
  }

  /** As Postgres.query(). A client that only reads finds no rows in tables that have not been created yet. */
  query: Query = async (text, values) =>
    (await this.#ready.get()) ? this.#postgres.query<never>(text, values).catch(this.#rethrow) : [];

  /** As Postgres.transaction(). */
  async transaction<T>(work: (query: Query) => Promise<T>): Promise<T> {
    await this.#ready.get();
    return this.#postgres.transaction(work).catch(this.#rethrow);
  }

  readonly #rethrow = (error: Error): never => {
    if (this.#unmigrated !== undefined && (isMissing(error) || isMissingColumn(error))) throw this.#unmigrated;
    // Tables that existed are missing while a backup is being restored.
    throw isMissing(error) ? PostgresUnavailable(this.#postgres.where, error.message, { cause: error }) : error;
  };

  async #prepare(): Promise<boolean> {
    // Check without a lock first, since there is almost never anything to do.
    const current = await this.#version(this.#postgres.query).catch(ifMissing);
    if (current >= this.#feature.versions.length) return true;
    if (this.#onlyReads && current === 0) return false;
    if (this.#onlyReads)
      this.#unmigrated = NotSupported(
        `The ${this.#feature.name} tables in PostgreSQL belong to an earlier version of Muster, and this command does not migrate them`,
        'Upgrade a manager first',
      );
    else
      await this.migrate().catch((error: Error) => {
        if (current === 0 || !isDenied(error.cause)) throw error;
        this.#unmigrated = error;
      });
    return true;
  }

  async migrate(): Promise<void> {
    const { schema, prefix } = this.#postgres;
    const { name, versions, agents } = this.#feature;
    await this.#postgres.transaction(async (query) => {
      // One process migrates at a time. The others then find the tables up to date.
      await lockSchema(query, schema);
      const hasRoles = await usesRoles(query, prefix);
      // The event triggers of an application's database may rely on its search path.
      if (!hasRoles) await query('SET LOCAL search_path TO DEFAULT');
      await createSchema(query, schema);
      const version = await this.#version(query);
      if (version >= versions.length) return;
      for (const change of versions.slice(version)) await query(change(schema));
      if (hasRoles) await enforceAccess(query, prefix, agents);
      await query(
        `INSERT INTO ${schema}.versions VALUES ($1, $2) ON CONFLICT (feature) DO UPDATE SET version = excluded.version`,
        [name, versions.length],
      );
    });
  }

  async #version(query: Query): Promise<number> {
    const text = `SELECT version FROM ${this.schema}.versions WHERE feature = $1`;
    const [row] = await query<{ version: number }>(text, [this.#feature.name]);
    return row?.version ?? 0;
  }
}

/** 0 if the table of versions or its schema does not exist yet. */
function ifMissing(error: unknown): number {
  if (isMissing(error)) return 0;
  throw error;
}
