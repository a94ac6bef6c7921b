// The database of an application, apart from any of Muster's own, with a fleet that relays its outbox.
import { randomBytes } from 'node:crypto';
import { Pool, type PoolClient } from 'pg';
import { eventually } from '../../support/eventually.js';
import { postgresUrl } from '../../support/postgres.js';
import { type World, world } from '../../support/world.js';

export interface Application {
  readonly w: World;
  readonly url: string;
  readonly pool: Pool;
  /** Replaces `muster.` with the world's schema. */
  sql<Row extends object = Record<string, unknown>>(text: string, values?: unknown[]): Promise<Row[]>;
  inTransaction<T>(work: (client: PoolClient) => Promise<T>, end?: 'COMMIT' | 'ROLLBACK'): Promise<T>;
  /** What has been written to the table `entries`, in order. */
  entries(prefix: string): Promise<string[]>;
  drained(): Promise<unknown>;
  close(): Promise<void>;
}

export const ENTER = 'INSERT INTO entries (text) VALUES ($1)';

/** `through`: the address that the managers use instead of the database's own. */
export async function application(
  settings: Record<string, string | number> = {},
  through = async (url: string) => url,
): Promise<Application> {
  const name = `shop_${randomBytes(6).toString('hex')}`;
  const admin = new Pool({ connectionString: await postgresUrl(), max: 1 });
  await admin.query(`CREATE DATABASE ${name}`);
  const url = Object.assign(new URL(await postgresUrl()), { pathname: `/${name}` }).href;
  const pool = new Pool({ connectionString: url });
  await pool.query('CREATE TABLE entries (seq serial PRIMARY KEY, text text NOT NULL)');
  const w = await world({ settings: { MUSTER_OUTBOX_URL: await through(url), ...settings } });
  const sql = async <Row extends object>(text: string, values?: unknown[]) =>
    (await pool.query<Row>(text.replaceAll('muster.', `"${w.prefix}".`), values)).rows;
  return {
    w,
    url,
    pool,
    sql,
    async inTransaction(work, end = 'COMMIT') {
      const client = await pool.connect();
      await client.query('BEGIN');
      try {
        return await work(client);
      } finally {
        await client.query(end);
        client.release();
      }
    },
    async entries(prefix) {
      const text = 'SELECT text FROM entries WHERE starts_with(text, $1) ORDER BY seq';
      return (await sql<{ text: string }>(text, [prefix])).map((row) => row.text);
    },
    drained: () =>
      eventually(
        () => sql('SELECT id FROM muster.outbox'),
        (rows) => rows.length === 0,
      ),
    async close() {
      await w.close();
      // The server may end an idle connection before the pool has closed it.
      await pool.on('error', () => undefined).end();
      await admin.query(`DROP DATABASE ${name} WITH (FORCE)`);
      await admin.end();
    },
  };
}
