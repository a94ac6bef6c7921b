// Runs a transaction of the application once per key, and stores its result in that transaction.
//
// Invariant: the row of a key exists if and only if its work has committed. The row is inserted first, so a concurrent
// call waits for the outcome of this one. A call rejects with the application's error only if it knows that the key has
// not committed. During an outage it rejects with STORE_UNAVAILABLE, after which a step runs again with the same key.

import { markHandled } from '../../../base/async/mark-handled.js';
import { backoffMs } from '../../../base/async/retry.js';
import { InvalidInput, NotSupported, StoreUnreachable } from '../../../base/errors/errors.js';
import { errorMessage, propertyOf } from '../../../base/errors/record.js';
import {
  type BeginTransaction,
  hasState,
  stateIn,
  statementsIn,
  type Transaction,
  transactionsOf,
} from '../../../base/postgres/application.js';
import { UNAVAILABLE } from '../../../base/postgres/errors.js';
import type { Config } from '../../../base/process/config.js';
import { sleep, systemClock, systemRandom } from '../../../base/time/clock.js';
import { decodeValue, encodeValue } from '../../../core/workflows/engine/values.js';
import { schemaOf, setupError } from '../tables.js';
import { withHandle } from './handle.js';
import { KeyRow, type TransactionKey } from './key-row.js';

const BUGS: readonly unknown[] = ['TypeError', 'ReferenceError', 'SyntaxError', 'RangeError'];
/** Prisma's codes, which replace the SQLSTATE. */
const PRISMA = { conflict: 'P2034', noDatabase: 'P1003' };

/** The server has ended the connection, as in a restart or a failover. */
const isShutdown = (error: unknown): boolean => hasState(error, ['57P01', '57P02', '57P03']);

/** A serialization failure or deadlock: PostgreSQL has rolled the transaction back. */
const isConflict = (error: unknown): boolean =>
  hasState(error, ['40001', '40P01']) || propertyOf(error, 'code') === PRISMA.conflict;

/** Whether an error before the work can pass without a change of the program. */
function isTransient(error: unknown): boolean {
  const state = stateIn(error);
  // Class 28 is a refused login. As with Muster's own stores, the password may be in rotation.
  if (state !== undefined) return UNAVAILABLE.test(state) || state.startsWith('28') || isConflict(error);
  // The libraries report a lost connection or a full pool without any code.
  return !BUGS.includes(propertyOf(error, 'name')) && propertyOf(error, 'code') !== PRISMA.noDatabase;
}

/** A longer key might not fit into the index. */
const MAX_KEY = 512;
/** How often a transaction runs if PostgreSQL keeps rolling it back because of a conflict. */
const MAX_TRIES = 10;
const CONFLICT_BACKOFF = { base_ms: 10, factor: 2, cap_ms: 500 };

type Work = (transaction: Transaction) => unknown;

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
    throw InvalidInput('The key of a transaction', `it must be a string of 1 to ${MAX_KEY} characters`);
  if (typeof work !== 'function') throw InvalidInput(`Transaction '${key}'`, 'its work must be a function');
  const keyed = new KeyedTransaction(transactionsOf(database), schemaOf(config), name);
  return decodeValue(JSON.parse(await keyed.run(work as Work)));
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
  async run(work: Work): Promise<string> {
    for (let tries = 1; ; tries++) {
      try {
        return await this.#try(work);
      } catch (error) {
        if (tries === MAX_TRIES || !(isConflict(error) || isConflict(propertyOf(error, 'cause')))) throw error;
      }
      await sleep(systemClock, backoffMs(CONFLICT_BACKOFF, tries, systemRandom()));
    }
  }

  async #try(work: Work): Promise<string> {
    let stage = 'checking' as 'checking' | 'working' | 'committing';
    try {
      return await this.#inTransaction(async (row, transaction) => {
        stage = 'checking';
        const earlier = await row.take();
        if (earlier !== undefined) return earlier;
        stage = 'working';
        const result = this.#encode(await withHandle(transaction, this.#name.key, work));
        await row.record(result);
        stage = 'committing';
        return result;
      });
    } catch (error) {
      if (stage === 'committing') return this.#afterFailedCommit(error);
      if (stage === 'working') throw isShutdown(error) ? this.#unknown(error) : error;
      if (propertyOf(error, 'name') === 'MusterError') throw error;
      throw isTransient(error) ? this.#unknown(error) : this.#unusable(error);
    }
  }

  /** The commit may have succeeded, and only its response been lost. */
  async #afterFailedCommit(failure: unknown): Promise<string> {
    let isAbsent = false;
    try {
      return await this.#inTransaction(async (row) => {
        const result = await row.take();
        if (result !== undefined) return result;
        isAbsent = true;
        throw new NotCommitted();
      });
    } catch (error) {
      throw isAbsent ? failure : this.#unknown(error);
    }
  }

  /** Also guards against a function of the application that does not wait for `body`, or hides its error. */
  async #inTransaction(body: (row: KeyRow, transaction: Transaction) => Promise<string>): Promise<string> {
    let result: string | undefined;
    let isOpen = true;
    const notAwaited = (): Error =>
      InvalidInput('The database', 'its function must await the function that it is given, and pass on its error');
    const enter = async (transaction: Transaction): Promise<void> => {
      result = undefined;
      const run = statementsIn(transaction);
      const whileOpen: typeof run = (text, values) => (isOpen ? run(text, values) : Promise.reject(notAwaited()));
      result = await body(new KeyRow(whileOpen, this.#schema, this.#name), transaction);
    };
    try {
      await this.#begin((transaction) => markHandled(enter(transaction)));
    } finally {
      isOpen = false;
    }
    if (result === undefined) throw notAwaited();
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

  #unusable(error: unknown): Error {
    return (
      setupError(error, this.#schema, 'transactions') ??
      NotSupported(
        `Transaction '${this.#name.key}' cannot begin in the application's database: ${reasonOf(error)}`,
        'Correct the address of that database, or its adapter (docs/guides/database.md#adapters)',
        { cause: error },
      )
    );
  }

  #unknown(error: unknown): Error {
    return StoreUnreachable(
      `The application's database does not show whether transaction '${this.#name.key}' has committed: ${reasonOf(error)}`,
      'repeat the call with the same key, as a step does automatically',
      { cause: error },
    );
  }
}

/** The message of a Drizzle error is the statement. */
const reasonOf = (error: unknown): string => errorMessage(propertyOf(error, 'cause') ?? error);
