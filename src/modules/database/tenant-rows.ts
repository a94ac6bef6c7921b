// Finds the rows of a tenant or a tree in the application's database, for an export or an erasure.

import type { Tables } from '../../base/postgres/tables.js';

const PAGE = 200;

export interface TenantRows {
  readonly table: 'outbox' | 'transactions';
  readonly rows: readonly object[];
  remove(): Promise<unknown>;
}

interface Owner {
  task(id: unknown): Promise<boolean>;
  row(row: unknown, ownsTask: (id: unknown) => Promise<boolean>): Promise<boolean>;
}

export async function* outboxRowsOf(
  tables: Tables,
  owns: Owner,
  includes: (row: unknown) => boolean,
): AsyncGenerator<TenantRows> {
  const table = `${tables.schema}.outbox`;
  const ownIds = new Set<unknown>();
  const isOwnTask = async (id: unknown): Promise<boolean> => ownIds.has(id) || owns.task(id);
  for (let after = '0'; ;) {
    const page = await tables.query<{ seq: string; id: string }>(
      `SELECT seq, id, options, origin FROM ${table} WHERE seq > $1 ORDER BY seq LIMIT ${PAGE}`,
      [after],
    );
    const own: string[] = [];
    for (const row of page) {
      if (!includes(row) || !(await owns.row(row, isOwnTask))) continue;
      own.push(row.seq);
      ownIds.add(row.id);
    }
    const which = `FROM ${table} WHERE seq = ANY($1::bigint[])`;
    if (own.length > 0) {
      const columns = 'id, capability, topic, parameters::text, order_key, options, origin, created_at';
      const rows = await tables.query(`SELECT ${columns} ${which} ORDER BY seq`, [own]);
      yield { table: 'outbox', rows, remove: () => tables.query(`DELETE ${which}`, [own]) };
    }
    if (page.length < PAGE) return;
    after = page.at(-1)!.seq;
  }
}

/** The records of the transactional steps whose `column` has one of these values. */
export async function* transactionsOf(
  tables: Tables,
  column: 'tenant' | 'task',
  values: readonly string[],
): AsyncGenerator<TenantRows> {
  const own = `FROM ${tables.schema}.transactions WHERE ${column} = ANY($1::text[])`;
  for (let after = ['', '']; ;) {
    const page = await tables.query<{ tenant: string; key: string }>(
      `SELECT tenant, key, task, result, created_at ${own} AND (tenant, key) > ($2, $3) ORDER BY tenant, key LIMIT ${PAGE}`,
      [values, ...after],
    );
    const keys = page.map(({ key }) => key);
    const remove = () => tables.query(`DELETE ${own} AND key = ANY($2::text[])`, [values, keys]);
    if (page.length > 0) yield { table: 'transactions', rows: page.map(({ tenant: _, ...row }) => row), remove };
    if (page.length < PAGE) return;
    after = [page.at(-1)!.tenant, keys.at(-1)!];
  }
}
