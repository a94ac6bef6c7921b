// A change of roles or privileges in PostgreSQL. Every change can be repeated, also by two commands concurrently.
import type { Postgres, Query } from '../../../base/postgres/client.js';
import { lockSchema } from '../../../base/postgres/tables.js';

export interface PostgresChange {
  /** The role, schema or database, for the journal. */
  readonly user: string;
  readonly what: string;
  readonly before?: string;
  readonly after?: string;
  make(postgres: Postgres): Promise<void>;
}

export interface PostgresPlan {
  readonly changes: readonly PostgresChange[];
  /** Steps that remain for the administrator. */
  readonly notes: readonly string[];
}

type Step = string | ((query: Query) => Promise<unknown>);

/** Each step has its own transaction, so that it never waits for a table while it holds another. */
export function change(user: string, what: string, ...steps: readonly Step[]): PostgresChange {
  return {
    user,
    what: `${what} (PostgreSQL)`,
    async make(postgres) {
      for (const step of steps)
        await postgres.transaction(async (query) => {
          // Installations in one database share its privileges, and PostgreSQL fails concurrent changes of those.
          await query("SELECT pg_catalog.pg_advisory_xact_lock(pg_catalog.hashtextextended('muster:privileges', 0))");
          await lockSchema(query, postgres.schema);
          await (typeof step === 'string' ? query(step) : step(query));
        });
    },
  };
}

/** Runs the statements unless another command has created or dropped the role since the plan was made. */
export const ifRole =
  (name: string, state: 'exists' | 'is missing', statements: string): Step =>
  async (query) => {
    const found = await query('SELECT FROM pg_roles WHERE rolname = $1', [name]);
    if (found.length > 0 === (state === 'exists')) await query(statements);
  };
