// Runs a transaction of the application once per key, and stores its result in that transaction.
//
// Invariant: the row of a key exists if and only if its work has committed. The row is inserted first, so a concurrent
// call waits for the outcome of this one. A call rejects with the application's error only if it knows that the key has
// not committed. Otherwise it rejects with STORE_UNAVAILABLE, after which a step runs again with the same key.

import { InvalidInput, NotSupported, StoreUnreachable } from '../../../base/errors/errors.js';
import { errorMessage, propertyOf } from '../../../base/errors/record.js';
import {
  type BeginTransaction,
  type Statement,
  statementsIn,
  type Transaction,
  transactionsOf,
} from '../../../base/postgres/application.js';
import type { Config } from '../../../base/process/config.js';
import { decodeValue, encodeValue } from '../../../core/runtime/agent/durable/values.js';
import { schemaOf, setupError } from '../tables.js';

/** A longer key might not fit into the index. */
const MAX_KEY = 512;

export interface TransactionKey {
  readonly key: string;
  /** Each tenant has its own keys. */
  readonly tenant: string | undefined;
  /** The row is kept for as long as this task can run again. */
  readonly task: string | undefined;
}

/** Thrown to roll back a transaction that only checks a key. */
class NotCommitted extends Error {}

export async function runOnce(
  config: Config,
  database: object,
  name: TransactionKey,
  work: (transaction: never) => unknown,
): Promise<unknown> {
  const { key } = name;
  if (typeof key !== 'string' || key === '' || key.length > MAX_KEY || /[\0\p{Surrogate}]/u.test(key))
    throw InvalidInput('The key of a transaction', `it must be a text of 1 to ${MAX_KEY} characters`);
  if (typeof work !== 'function') throw InvalidInput(`Transaction '${key}'`, 'its work must be a function');
  const keyed = new KeyedTransaction(transactionsOf(database), schemaOf(config), name);
  return decodeValue(JSON.parse(await keyed.run(work as (transaction: Transaction) => unknown)));
}

class KeyedTransaction {
  readonly #begin: BeginTransaction<Transaction>;
  readonly #schema: string;
  readonly #name: TransactionKey;

  constructor(begin: BeginTransaction<Transaction>, schema: string, name: TransactionKey) {
    this.#begin = begin;
    this.#schema = schema;
    this.#name = name;
  }

  /** Resolves to the stored result. */
  async run(work: (transaction: Transaction) => unknown): Promise<string> {
    let stage = 'checking' as 'checking' | 'working' | 'committing';
    let result = '';
    try {
      await this.#begin(async (transaction) => {
        stage = 'checking';
        const run = statementsIn(transaction);
        const earlier = await this.#take(run);
        if (earlier !== undefined) {
          result = earlier;
          return;
        }
        stage = 'working';
        result = await this.#record(run, await work(transaction));
        stage = 'committing';
      });
    } catch (error) {
      if (stage === 'working') throw error;
      if (stage === 'checking') throw this.#unknown(error);
      return this.#afterFailedCommit(error);
    }
    if (result === '')
      throw InvalidInput(
        'The database',
        'its function must await the function that it is given, and pass on its error',
      );
    return result;
  }

  /** The commit may have succeeded, and only its response been lost. */
  async #afterFailedCommit(failure: unknown): Promise<string> {
    let result: string | undefined;
    let isAbsent = false;
    try {
      await this.#begin(async (transaction) => {
        result = await this.#take(statementsIn(transaction));
        isAbsent = result === undefined;
        if (isAbsent) throw new NotCommitted();
      });
      return result!;
    } catch (error) {
      throw isAbsent ? failure : this.#unknown(error);
    }
  }

  /** Inserts the row, or else resolves to its result. */
  async #take(run: Statement): Promise<string | undefined> {
    const { tenant = '', key, task = null } = this.#name;
    const table = `${this.#schema}.transactions`;
    const insert = `INSERT INTO ${table} (tenant, key, task) VALUES ($1, $2, $3) ON CONFLICT DO NOTHING RETURNING key`;
    if ((await run(insert, [tenant, key, task])).length > 0) return undefined;
    const [row] = await run(`SELECT result FROM ${table} WHERE tenant = $1 AND key = $2`, [tenant, key]);
    if (row === undefined) throw this.#unknown('its row has just expired');
    if (typeof row.result === 'string') return row.result;
    throw this.#endedEarly();
  }

  async #record(run: Statement, value: unknown): Promise<string> {
    const { tenant = '', key } = this.#name;
    const result = this.#encode(value);
    const update = `UPDATE ${this.#schema}.transactions SET result = $3 WHERE tenant = $1 AND key = $2 RETURNING key`;
    if ((await run(update, [tenant, key, result])).length === 0) throw this.#endedEarly();
    return result;
  }

  #encode(value: unknown): string {
    try {
      return JSON.stringify(encodeValue(value, 'The result'));
    } catch (error) {
      const problem = `its result cannot be stored as JSON: ${errorMessage(propertyOf(error, 'cause') ?? error)}`;
      throw InvalidInput(`Transaction '${this.#name.key}'`, problem, { cause: error });
    }
  }

  #endedEarly(): Error {
    return NotSupported(
      `The work of transaction '${this.#name.key}' has ended the transaction itself, so its writes may be incomplete`,
      'Remove its COMMIT or ROLLBACK: return to commit, and throw to roll back',
    );
  }

  #unknown(error: unknown): unknown {
    if (propertyOf(error, 'name') === 'MusterError') return error;
    // The message of a Drizzle error is the statement.
    const why = errorMessage(propertyOf(error, 'cause') ?? error);
    return (
      setupError(error, this.#schema, 'transactions') ??
      StoreUnreachable(
        `The application's database does not show whether transaction '${this.#name.key}' has committed: ${why}`,
        'repeat the call with the same key, as a step does automatically',
        { cause: error },
      )
    );
  }
}
