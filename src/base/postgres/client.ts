// The PostgreSQL client. The `pg` package is loaded, and connections are opened, on the first query.

import type { Pool, PoolClient } from 'pg';
import { markHandled } from '../async/mark-handled.js';
import { Closed, InvalidConfig, PostgresUnavailable } from '../errors/errors.js';
import { errorMessage } from '../errors/record.js';
import { isStoreOutage } from '../errors/store-outage.js';
import { passwordFileOf, readPassword } from '../net/password-file.js';
import { type ClientTls, clientTls, isMissingRoot, withRootCertificate } from '../net/tls.js';
import { isCertificateRefused } from '../net/unreachable.js';
import { type Config, fromEnvironment } from '../process/config.js';
import { loadError } from '../process/packages.js';
import { untraced } from '../telemetry/untraced.js';
import { type Cancel, systemClock } from '../time/clock.js';
import { type PostgresAddress, parsePostgresUrl, placeOf } from './address.js';
import { connectError, isConflict, isDenied, isReadOnly, queryError, stateOf } from './errors.js';
import { quoted } from './privileges.js';
import type { Query } from './query.js';
import { type Feature, Tables } from './tables.js';

export type { Query } from './query.js';

export interface PostgresOptions {
  /** In the format of MUSTER_POSTGRES_URL. */
  readonly url: string;
  /** Used if the address has an sslmode. */
  readonly tls?: ClientTls | undefined;
  /** Shown as application_name in pg_stat_activity. */
  readonly name: string;
  /** MUSTER_PREFIX: the schema of all tables, so that several installations can share a database. */
  readonly prefix: string;
  /** Tables are neither created nor migrated. */
  readonly onlyReads?: boolean;
  /** How long an unused connection stays open. */
  readonly idleMs?: number;
  /** Replaces the login of the address. `password` is called if the server asks for one. */
  readonly login?: { readonly user: string; readonly password: () => string } | undefined;
}

/** Runs before each use of a connection, and rejects if it must not be used. */
export type Guard = (query: Query, connection: object) => Promise<void>;

/** Kept small, since a fleet has many processes and a server allows about 100 connections. */
const MAX_CONNECTIONS = 4;
const CONNECT_MS = 10_000;
const IDLE_MS = 30_000;
/** A query fails after this long without a response, and its outcome is unknown. */
const QUERY_MS = 30_000;
/** Maximum attempts at a transaction that PostgreSQL rolls back because of a conflict. */
const MAX_TRIES = 10;
/**
 * These timeouts make the server abort the transaction of a hung process, and release its locks, before other processes
 * stop waiting for them. Unlike session settings, SET LOCAL also works behind a connection pooler.
 */
const BEGIN = `BEGIN ISOLATION LEVEL READ COMMITTED;
  SET LOCAL idle_in_transaction_session_timeout = '5s'; SET LOCAL lock_timeout = '10s'`;

export class Postgres {
  readonly prefix: string;
  /** The schema name, quoted for SQL. */
  readonly schema: string;
  /** The address without credentials, for messages. */
  readonly where: string;
  /** The error of the latest statement, if PostgreSQL was unavailable to it. */
  failure: Error | undefined;
  readonly #options: PostgresOptions;
  readonly #address: PostgresAddress;
  #pool: Pool | undefined;
  #guard: Guard | undefined;
  #closed = false;
  /** The calls of keepOpen() that were not cancelled. */
  #keepers = 0;
  #cancelKeepAlive: Cancel | undefined;

  constructor(options: PostgresOptions) {
    const address = parsePostgresUrl(options.url);
    if (typeof address === 'string') throw InvalidConfig(`MUSTER_POSTGRES_URL ${address}`);
    this.#options = options;
    this.#address = address;
    this.where = placeOf(address);
    this.prefix = options.prefix;
    this.schema = quoted(options.prefix);
  }

  /** A client that only reads can do no harm, and may lack the rights that a guard needs. */
  guardWith(guard: Guard): void {
    if (this.#options.onlyReads !== true) this.#guard = guard;
  }

  /** Tables of a feature, which are created when they are first used. */
  tables(feature: Feature): Tables {
    return new Tables(this, feature, this.#options.onlyReads);
  }

  /**
   * Rejects with PACKAGE_MISSING, STORE_UNAVAILABLE or STORE_REFUSED, and with the error of PostgreSQL if it refuses
   * the statement itself.
   */
  query: Query = (text, values) => this.#withRetries((query) => query(text, values));

  /**
   * Runs `work` in a transaction. It is retried after a conflict with another transaction, so it must have no other
   * side effects.
   */
  transaction<T>(work: (query: Query) => Promise<T>): Promise<T> {
    return this.#withRetries(async (query) => {
      await query(BEGIN);
      try {
        const result = await work(query);
        await query('COMMIT');
        return result;
      } catch (error) {
        // If the rollback fails, the connection is closed, which also aborts the transaction.
        await query('ROLLBACK');
        throw error;
      }
    });
  }

  /** Single statements are retried too: they run at the server's default isolation level, which may be stricter. */
  async #withRetries<T>(work: (query: Query) => Promise<T>): Promise<T> {
    for (let tries = 1; ; tries++) {
      try {
        const result = await this.#connected(work);
        this.failure = undefined;
        return result;
      } catch (error) {
        // A login that may not use one table can still use the others.
        if (isStoreOutage(error) && !isDenied((error as Error).cause)) this.failure = error as Error;
        if (!isConflict(error)) throw error;
        if (tries === MAX_TRIES) throw PostgresUnavailable(this.where, errorMessage(error), { cause: error });
      }
    }
  }

  /**
   * Keeps a connection from becoming idle. A role has only one password, so after a change of it, a process can store
   * the result of its running work only through a connection that it already has.
   */
  keepOpen(): Cancel {
    if (this.#keepers++ === 0) this.#keepAlive();
    return () => {
      if (--this.#keepers === 0) this.#cancelKeepAlive?.();
    };
  }

  #keepAlive(): void {
    if (this.#closed) return;
    this.#cancelKeepAlive = systemClock.after(this.#idleMs / 3, () => {
      this.#keepAlive();
      // An outage is recorded in `failure`, and reported by the next statement of the work itself.
      if (this.#pool?.idleCount === this.#pool?.totalCount) void markHandled(this.query('SELECT 1'));
    });
  }

  get #idleMs(): number {
    return this.#options.idleMs ?? IDLE_MS;
  }

  /** Waits for running queries. */
  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#cancelKeepAlive?.();
    await this.#pool?.end();
  }

  async #connected<T>(work: (query: Query) => Promise<T>): Promise<T> {
    if (this.#closed) throw Closed('The connection to PostgreSQL');
    this.#pool ??= this.#open();
    const pool = this.#pool;
    const client = await untraced(() => pool.connect()).catch((error: unknown) => {
      const { rootCertificate: file } = this.#address;
      if (!isCertificateRefused(error) || !isMissingRoot(file)) throw connectError(this.where, error);
      const why = `${errorMessage(error)}: the sslrootcert file ${file} does not exist`;
      throw PostgresUnavailable(this.where, why, { cause: error });
    });
    let isBroken = false;
    try {
      const query = queryOn(client);
      await this.#guard?.(query, client);
      return await work(query);
    } catch (error) {
      // An error response leaves the connection usable, unless it is to a replica: after a failover, a new one leads to
      // the primary.
      isBroken = stateOf(error) === undefined || isReadOnly(error);
      throw queryError(this.where, error);
    } finally {
      // The pool may open a connection for the next caller.
      untraced(() => client.release(isBroken));
    }
  }

  #open(): Pool {
    const { url, tls, name, login } = this.#options;
    const passwordFile = passwordFileOf(url);
    const { tls: withTls, rootCertificate, acceptsAnyName, ...address } = this.#address;
    const ssl = withTls && { ...tls, ...withRootCertificate(rootCertificate) };
    // Only with a CA for PostgreSQL alone: a shared or public CA also signs the certificates of other servers.
    const skipsName = ssl && acceptsAnyName && ssl.isOwnCa;
    const pool = new (load().Pool)({
      // The driver reads PGUSER and PGPASSWORD too, but keeps the line end of a password that came from a file.
      password: fromEnvironment('PGPASSWORD'),
      ...address,
      ...(passwordFile !== undefined && { password: () => readPassword(passwordFile) }),
      ...login,
      ssl: skipsName ? { ...ssl, checkServerIdentity: () => undefined } : ssl,
      application_name: name,
      max: MAX_CONNECTIONS,
      connectionTimeoutMillis: CONNECT_MS,
      idleTimeoutMillis: this.#idleMs,
      query_timeout: QUERY_MS,
      keepAlive: true,
      allowExitOnIdle: true,
    });
    // When a connection breaks, its query rejects and the next query reconnects. An unhandled error event would
    // terminate the process.
    pool.on('error', () => undefined);
    pool.on('connect', (client) => client.on('error', () => undefined));
    return pool;
  }
}

/** A client for the configured database, or undefined without MUSTER_POSTGRES_URL. `name` labels its connections. */
export function openPostgres(config: Config, name: string, { onlyReads = false } = {}): Postgres | undefined {
  const { MUSTER_POSTGRES_URL: url, MUSTER_PREFIX: prefix } = config;
  return url === undefined
    ? undefined
    : new Postgres({ url, tls: clientTls(config, 'postgres'), name, prefix, onlyReads });
}

const queryOn =
  (client: PoolClient): Query =>
  async <Row extends object>(text: string, values?: readonly unknown[]) =>
    (await untraced(() => client.query<Row>(text, values === undefined ? undefined : [...values]))).rows;

function load(): typeof import('pg') {
  try {
    return require('pg') as typeof import('pg');
  } catch (error) {
    throw loadError(error);
  }
}
