// The statements on the row of a key, within one transaction of the application.
//
// Invariant: a row is written only in the transaction that PostgreSQL named at the start, and every statement returns
// exactly one row of a known form. So a wrong adapter is refused before the work runs, and leaves the key unused.

import { NotSupported, StoreUnreachable } from '../../../base/errors/errors.js';
import { hasState, outsideTransaction, type Statement, wrongAdapter } from '../../../base/postgres/application.js';

export interface TransactionKey {
  readonly key: string;
  /** Each tenant has its own keys. */
  readonly tenant: string | undefined;
  /** The row is kept for as long as this task can run again. */
  readonly task: string | undefined;
}

const XID = 'txid_current()::text';
/** The values of a statement have not reached PostgreSQL. */
const UNBOUND = ['42P02', '08P01', '42601'];
const CONTRACT = 'its query(text, values) must bind the values to $1, $2 and so on, and resolve to the rows as objects';

export class KeyRow {
  readonly #run: Statement;
  readonly #table: string;
  readonly #name: TransactionKey;
  #xid = '';

  constructor(run: Statement, schema: string, name: TransactionKey) {
    this.#run = run;
    this.#table = `${schema}.transactions`;
    this.#name = name;
  }

  /** Inserts the row, or else resolves to its result. */
  async take(): Promise<string | undefined> {
    const { tenant = '', key } = this.#name;
    await this.#identifyTransaction();
    const { value, xid } = await this.#insert(null, 'DO NOTHING');
    if (xid !== this.#xid) throw outsideTransaction();
    if (value === key) return undefined;
    const select = `SELECT coalesce(result, '') FROM ${this.#table} WHERE tenant = $1 AND key = $2`;
    const { value: result } = await this.#scalar(select, [tenant, key]);
    if (result === null) throw StoreUnreachable(`The key of transaction '${key}' has just expired`, 'repeat the call');
    if (result === '') throw this.#endedEarly();
    return result;
  }

  async record(result: string): Promise<void> {
    const { tenant = '', key } = this.#name;
    // An UPDATE would search the table, and so make serializable transactions with different keys conflict.
    if ((await this.#insert(result, 'DO UPDATE SET result = excluded.result')).value === key) return;
    // The work has ended the transaction. If it has committed, the row exists.
    const update = `UPDATE ${this.#table} SET result = $1 WHERE tenant = $2 AND key = $3 AND result IS NULL RETURNING key`;
    if ((await this.#scalar(update, [result, tenant, key])).value !== key) throw this.#endedEarly();
  }

  async #identifyTransaction(): Promise<void> {
    const { key } = this.#name;
    const { value, xid } = await this.#scalar('SELECT $1::text || $2::text', ['key ', key]).catch((error) => {
      throw hasState(error, UNBOUND) ? wrongAdapter(CONTRACT, error) : error;
    });
    if (value !== `key ${key}`) throw wrongAdapter(CONTRACT);
    this.#xid = xid;
  }

  #insert(result: string | null, onConflict: string) {
    const { tenant = '', key, task = null } = this.#name;
    return this.#scalar(
      `INSERT INTO ${this.#table} (tenant, key, task, result)
       SELECT $1::text, $2::text, $3::text, $4::text WHERE ${XID} = $5::text
       ON CONFLICT (tenant, key) ${onConflict} RETURNING key`,
      [tenant, key, task, result, this.#xid],
    );
  }

  /** The value that a statement returns, or null without a row, and the transaction in which it ran. */
  async #scalar(text: string, values: readonly (string | null)[]): Promise<{ value: string | null; xid: string }> {
    const rows = await this.#run(`WITH found AS (${text}) SELECT (TABLE found) AS value, ${XID} AS xid`, values);
    const { value = null, xid } = rows[0] ?? {};
    if (rows.length !== 1 || typeof xid !== 'string' || (value !== null && typeof value !== 'string'))
      throw wrongAdapter(CONTRACT);
    return { value, xid };
  }

  #endedEarly(): Error {
    return NotSupported(
      `The work of transaction '${this.#name.key}' has ended the transaction itself, so its writes may be incomplete`,
      'Remove its COMMIT or ROLLBACK: return to commit, and throw to roll back',
    );
  }
}
