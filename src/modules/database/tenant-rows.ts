// Finds a tenant's rows in the application's database, for its export and its erasure.

import type { Tables } from '../../base/postgres/tables.js';
import { tenantOfRow } from './outbox/contract.js';

const PAGE = 200;

export interface TenantRows {
  readonly table: 'outbox' | 'transactions';
  readonly rows: readonly object[];
  remove(): Promise<unknown>;
}

/** `ownsTask`: a row without a tenant belongs to that of its parent, or of the workflow that it is sent to. */
export async function* outboxRowsOf(
  tables: Tables,
  tenant: string,
  ownsTask: (id: unknown) => Promise<boolean>,
  includes: (row: unknown) => boolean,
): AsyncGenerator<TenantRows> {
  const table = `${tables.schema}.outbox`;
  const ownIds = new Set<unknown>();
  const isOwnTask = async (id: unknown): Promise<boolean> => ownIds.has(id) || ownsTask(id);
  for (let after = '0'; ;) {
    const page = await tables.query<{ seq: string; id: string }>(
      `SELECT seq, id, options, origin FROM ${table} WHERE seq > $1 ORDER BY seq LIMIT ${PAGE}`,
      [after],
    );
    const own: string[] = [];
    for (const row of page) {
      if (!includes(row) || !(await isRowOf(row, tenant, isOwnTask))) continue;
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

/** Also for the body of a row's dead letter. */
export async function isRowOf(
  row: unknown,
  tenant: string,
  ownsTask: (id: unknown) => Promise<boolean>,
): Promise<boolean> {
  const stated = tenantOfRow(row);
  if (stated !== undefined) return stated === tenant;
  const { options, origin } = Object(row);
  return ownsTask(options?.workflow ?? origin?.parent);
}

export async function* transactionsOfTenant(tables: Tables, tenant: string): AsyncGenerator<TenantRows> {
  const own = `FROM ${tables.schema}.transactions WHERE tenant = $1`;
  for (let after = ''; ;) {
    const rows = await tables.query<{ key: string }>(
      `SELECT key, task, result, created_at ${own} AND key > $2 ORDER BY key LIMIT ${PAGE}`,
      [tenant, after],
    );
    const keys = rows.map(({ key }) => key);
    const remove = () => tables.query(`DELETE ${own} AND key = ANY($2::text[])`, [tenant, keys]);
    if (rows.length > 0) yield { table: 'transactions', rows, remove };
    if (rows.length < PAGE) return;
    after = keys.at(-1)!;
  }
}
