// Runs statements on the connections of an application, which belong to its own library: pg, Drizzle or Prisma. The
// libraries are recognized by their public methods, so Muster imports none of them. Other libraries need an adapter.

import { InvalidInput } from '../errors/errors.js';
import { propertyOf } from '../errors/record.js';
import { untraced } from '../telemetry/untraced.js';

interface PgClient {
  /** Runs a statement with the parameters $1, $2 and so on. */
  query(text: string, values: (string | null)[]): PromiseLike<unknown>;
}
interface DrizzleTransaction {
  /** Runs a statement. */
  execute(query: string): PromiseLike<unknown>;
  /** Distinguishes a transaction from its database. Muster does not call it. */
  rollback(): unknown;
}
interface PrismaTransaction {
  /** Runs a statement with the parameters $1, $2 and so on. */
  $queryRawUnsafe(text: string, ...values: (string | null)[]): PromiseLike<unknown>;
}

/**
 * An open PostgreSQL transaction: a client of pg, the `tx` of Drizzle or Prisma, or any object whose
 * `query(text, values)` resolves to the rows or to `{ rows }`.
 */
export type Transaction = PgClient | DrizzleTransaction | PrismaTransaction;

export interface OutboxOptions {
  /**
   * An open transaction of the application's PostgreSQL database. The call only writes a row to the outbox, and takes
   * effect if and when the transaction commits. See docs/guides/database.md.
   */
  readonly transaction?: Transaction | undefined;
}

/** The options of a submission that only the outbox has. */
export interface ReplyOptions {
  /** With `transaction`: the granted queue, or 'exchange:NAME/KEY', that receives the task's outcome. */
  readonly replyTo?: string;
  /** With `replyTo`: the `correlation_id` of that message. Default: the task's id. */
  readonly correlationId?: string;
}

/** Calls `work` in a new transaction. Commits if it resolves, and rolls back if it rejects. */
export type BeginTransaction<Tx> = (work: (transaction: Tx) => Promise<unknown>) => PromiseLike<unknown>;

interface PgPool {
  /** Distinguishes a pool from a client. */
  readonly totalCount: number;
  /** Takes a client from the pool. */
  connect(): Promise<PgClient & { release(destroy?: boolean): void }>;
}

/** What opens transactions: a Pool of pg, a Drizzle database or a PrismaClient. */
export type Database =
  PgPool | { transaction(work: never): PromiseLike<unknown> } | { $transaction(work: never): PromiseLike<unknown> };

/** The type of the transactions of a database. */
export type TransactionOf<Db> = Db extends { $transaction(work: (transaction: infer Tx) => never): unknown }
  ? Tx
  : Db extends { transaction(work: (transaction: infer Tx) => never): unknown }
    ? Tx
    : Db extends { connect(callback: (error: never, client: infer Tx, done: never) => void): void }
      ? NonNullable<Tx>
      : never;

/**
 * All values are text, the one type that every library passes on unchanged. Cast them in the statement. Use each
 * parameter once and in order, since an adapter may replace them with '?'.
 */
export type Statement = (text: string, values: readonly (string | null)[]) => Promise<Record<string, unknown>[]>;

const has = (value: unknown, method: string): boolean => typeof propertyOf(value, method) === 'function';
const isPool = (value: unknown): value is PgPool =>
  has(value, 'connect') && typeof propertyOf(value, 'totalCount') === 'number';
/** Earlier versions of pg do not report the status. */
const isIdle = (client: unknown): boolean =>
  has(client, 'getTransactionStatus') && (client as { getTransactionStatus(): unknown }).getTransactionStatus() === 'I';

const RECIPES =
  'For Kysely, Knex, postgres.js, TypeORM and Sequelize, copy the adapter from docs/guides/database.md#adapters';

export const wrongAdapter = (problem: string, cause?: unknown): Error =>
  InvalidInput('The transaction', `${problem}. ${RECIPES}`, { cause });

export const outsideTransaction = (cause?: unknown): Error =>
  wrongAdapter('its statements do not run in one open transaction, so a rollback would not undo them', cause);

const isPrisma = (value: unknown): boolean => has(value, '$queryRawUnsafe') && !has(value, '$connect');
const isDrizzle = (value: unknown): boolean => has(value, 'execute') && has(value, 'rollback');

/** Whether only PostgreSQL can tell that the statements of this object run in a transaction. */
export const isAdapter = (transaction: Transaction): boolean =>
  !isPrisma(transaction) && !isDrizzle(transaction) && !has(transaction, 'getTransactionStatus');

/** Throws INVALID_INPUT, also for a pool or database: it would commit the statement whatever the caller does next. */
export function statementsIn(transaction: Transaction): Statement {
  const run = statementsOfLibrary(transaction);
  return (text, values) => untraced(() => run(text, values));
}

/** Each function awaits its statement, because Drizzle and Prisma send it only then. */
function statementsOfLibrary(transaction: Transaction): Statement {
  if (isPrisma(transaction))
    return async (text, values) => rowsOf(await (transaction as PrismaTransaction).$queryRawUnsafe(text, ...values));
  if (isDrizzle(transaction))
    return async (text, values) => rowsOf(await (transaction as DrizzleTransaction).execute(inlined(text, values)));
  if (has(transaction, 'query') && !isPool(transaction) && !isIdle(transaction))
    return async (text, values) => rowsOf(await (transaction as PgClient).query(text, [...values]));
  throw wrongAdapter(
    "it must be a client of pg after BEGIN, or the 'tx' that Drizzle or Prisma passes to your function, not the pool or the database",
  );
}

const rowsOf = (result: unknown): Record<string, unknown>[] =>
  Array.isArray(result) ? result : ((propertyOf(result, 'rows') ?? []) as Record<string, unknown>[]);

/** Drizzle binds values only in its own `sql` objects. Base64 has no character that could end a literal. */
const inlined = (text: string, values: readonly (string | null)[]): string =>
  text.replace(/\$(\d+)/g, (_, number: string) => {
    const value = values[Number(number) - 1] ?? null;
    return value === null
      ? 'NULL'
      : `convert_from(decode('${Buffer.from(value).toString('base64')}', 'base64'), 'UTF8')`;
  });

/** Throws INVALID_INPUT, also for an open transaction, whose commit the caller could not observe. */
export function transactionsOf(database: object): BeginTransaction<Transaction> {
  type Begin = BeginTransaction<Transaction>;
  if (has(database, '$transaction') && has(database, '$connect'))
    return (work) => (database as { $transaction: Begin }).$transaction(work);
  if (has(database, 'transaction') && has(database, 'execute') && !has(database, 'rollback'))
    return (work) => (database as { transaction: Begin }).transaction(work);
  if (isPool(database)) return (work) => inPool(database, work);
  // The objects of Knex and postgres.js are functions too, but build a query.
  if (typeof database === 'function' && !has(database, 'raw') && !has(database, 'unsafe')) return database as Begin;
  throw InvalidInput(
    'The database',
    `it must be a Pool of pg, a Drizzle database, a PrismaClient, or a function that runs its argument in a new transaction. ${RECIPES}`,
  );
}

async function inPool(pool: PgPool, work: (client: PgClient) => Promise<unknown>): Promise<void> {
  const client = (await pool.connect()) as Awaited<ReturnType<PgPool['connect']>> & NodeJS.EventEmitter;
  let isBroken = false;
  // The next statement rejects too. Without a listener, a lost connection would terminate the process.
  const onBroken = (): void => {
    isBroken = true;
  };
  client.on('error', onBroken);
  // If the work released the connection, other callers' statements would join this transaction.
  const { release } = client;
  client.release = () => {};
  try {
    await client.query('BEGIN', []);
    await work(client);
    await client.query('COMMIT', []);
  } catch (error) {
    // Closing the connection also rolls back.
    await client.query('ROLLBACK', []).then(undefined, onBroken);
    throw error;
  } finally {
    client.release = release;
    client.release(isBroken);
    if (!isBroken) client.off('error', onBroken);
  }
}

/** Where the libraries keep the SQLSTATE of an error. */
const STATE_PATHS = [
  ['code'],
  ['cause', 'code'],
  ['original', 'code'],
  ['meta', 'code'],
  ['meta', 'driverAdapterError', 'cause', 'originalCode'],
];

/** Excludes the codes of Node, such as EPIPE, and of Prisma, such as P2010. */
const SQLSTATE = /^(\d[0-9A-Z]|F0|HV|P0|XX)[0-9A-Z]{3}$/;

/** The SQLSTATE in the error of any of the libraries, or undefined if PostgreSQL has not responded. */
export const stateIn = (error: unknown): string | undefined =>
  STATE_PATHS.map((path) => path.reduce(propertyOf, error)).find(
    (code): code is string => typeof code === 'string' && SQLSTATE.test(code),
  );

export const hasState = (error: unknown, states: readonly unknown[]): boolean => states.includes(stateIn(error));
