// The GraphStore on PostgreSQL. Each method is one statement.
import type { Postgres } from '../../../base/postgres/client.js';
import { type Feature, type Tables, timeOf, type Version } from '../../../base/postgres/tables.js';
import type { GraphStoreOptions } from './redis-store.js';
import type {
  CheckpointName,
  CheckpointQuery,
  GraphStore,
  NewCheckpoint,
  StoredCheckpoint,
  Token,
  Write,
} from './store.js';

// Names are compared bytewise, since ids increase in that order. `until`: Unix time in ms.
const VERSIONS: readonly Version[] = [
  (schema) => `
    CREATE TABLE ${schema}.graph_threads (
      thread text COLLATE "C" PRIMARY KEY,
      graph text,
      token bigint NOT NULL DEFAULT 0,
      until bigint NOT NULL
    );
    CREATE INDEX ON ${schema}.graph_threads (until);
    CREATE TABLE ${schema}.graph_checkpoints (
      thread text COLLATE "C" REFERENCES ${schema}.graph_threads ON DELETE CASCADE,
      namespace text COLLATE "C",
      id text COLLATE "C",
      text text NOT NULL,
      uses text[] NOT NULL,
      PRIMARY KEY (thread, namespace, id)
    );
    CREATE TABLE ${schema}.graph_values (
      thread text COLLATE "C" REFERENCES ${schema}.graph_threads ON DELETE CASCADE,
      namespace text COLLATE "C",
      name text COLLATE "C",
      text text NOT NULL,
      PRIMARY KEY (thread, namespace, name)
    );
    CREATE TABLE ${schema}.graph_writes (
      thread text COLLATE "C" REFERENCES ${schema}.graph_threads ON DELETE CASCADE,
      namespace text COLLATE "C",
      checkpoint text COLLATE "C",
      task text COLLATE "C",
      number integer,
      text text NOT NULL,
      PRIMARY KEY (thread, namespace, checkpoint, task, number)
    )`,
  // The retention period at the last write, from which the time of that write follows.
  (schema) => `ALTER TABLE ${schema}.graph_threads ADD COLUMN kept_ms bigint`,
];

export const GRAPH_TABLES: Feature = {
  name: 'graphs',
  versions: VERSIONS,
  agents: {
    graph_threads: ['SELECT', 'INSERT', 'UPDATE', 'DELETE'],
    graph_checkpoints: ['SELECT', 'INSERT', 'UPDATE'],
    graph_values: ['SELECT', 'INSERT'],
    graph_writes: ['SELECT', 'INSERT', 'UPDATE'],
  },
};

const REVIEW_PAGE = 500;

type Checked = { readonly thread: string; readonly graph: string | null };

const ofTasks = (threads: readonly Checked[]): string[] =>
  threads.flatMap(({ thread, graph }) => (graph === null ? [] : [thread]));

export class PostgresGraphStore implements GraphStore {
  readonly #tables: Tables;
  readonly #options: GraphStoreOptions;

  constructor(postgres: Postgres, options: GraphStoreOptions = {}) {
    this.#tables = postgres.tables(GRAPH_TABLES);
    this.#options = options;
  }

  get #now(): string {
    return timeOf(this.#options.now);
  }

  get retentionMs(): number {
    return Math.round(this.#options.retentionMs ?? 86_400_000);
  }

  /** The values of `until` and `kept_ms` for a write. */
  get #kept(): string {
    return `${this.#now} + ${this.retentionMs}, ${this.retentionMs}`;
  }

  /** A CTE that renews the retention of thread $1, and returns no row if an attempt newer than $2 owns it. */
  get #thread(): string {
    return `
      WITH thread AS (
        INSERT INTO ${this.#tables.schema}.graph_threads AS known (thread, until, kept_ms) VALUES ($1, ${this.#kept})
        ON CONFLICT (thread) DO UPDATE SET until = excluded.until, kept_ms = excluded.kept_ms
        WHERE $2::bigint IS NULL OR known.token <= $2
        RETURNING thread
      )`;
  }

  async open(thread: string, graph: string, token: number): ReturnType<GraphStore['open']> {
    const { schema } = this.#tables;
    const [opened] = await this.#tables.query(
      `INSERT INTO ${schema}.graph_threads AS known VALUES ($1, $2, $3, ${this.#kept})
      ON CONFLICT (thread) DO UPDATE SET graph = excluded.graph, token = excluded.token, until = excluded.until
      WHERE known.token <= excluded.token AND coalesce(known.graph, excluded.graph) = excluded.graph
      RETURNING thread`,
      [thread, graph, token],
    );
    if (opened !== undefined) return 'open';
    const [known] = await this.#tables.query<{ graph: string; newer: boolean }>(
      `SELECT graph, token > $2 AS newer FROM ${schema}.graph_threads WHERE thread = $1`,
      [thread, token],
    );
    // The thread was deleted between the two statements.
    if (known === undefined) return this.open(thread, graph, token);
    return known.newer ? 'stale' : { graph: known.graph };
  }

  async put(name: CheckpointName, checkpoint: NewCheckpoint, token?: Token) {
    const { thread, namespace, id } = name;
    if (checkpoint.follows === undefined) return this.#put(this.#tables, name, checkpoint, token);
    return this.#tables.transaction(async (query) => {
      // This locks the thread. Only a later statement sees what the previous holder of the lock has written.
      await query(`${this.#thread} SELECT thread FROM thread`, [thread, null]);
      const [newest] = await query<{ id: string }>(
        `SELECT id FROM ${this.#tables.schema}.graph_checkpoints WHERE thread = $1 AND namespace = $2 ORDER BY id DESC LIMIT 1`,
        [thread, namespace],
      );
      const isNext = newest === undefined || newest.id === checkpoint.follows || newest.id === id;
      return isNext && this.#put({ query }, name, checkpoint, token);
    });
  }

  async #put(
    database: Pick<Tables, 'query'>,
    { thread, namespace, id }: CheckpointName,
    { text, uses, values }: NewCheckpoint,
    token: Token,
  ) {
    const { schema } = this.#tables;
    const stored = await database.query(
      `${this.#thread}, new_values AS (
        INSERT INTO ${schema}.graph_values
        SELECT thread, $3, one.name, one.text FROM thread, unnest($7::text[], $8::text[]) AS one (name, text)
        ON CONFLICT DO NOTHING
      ), checkpoint AS (
        INSERT INTO ${schema}.graph_checkpoints SELECT thread, $3, $4, $5, $6::text[] FROM thread WHERE $4::text <> ''
        ON CONFLICT (thread, namespace, id) DO UPDATE SET text = excluded.text, uses = excluded.uses
      )
      SELECT thread FROM thread`,
      [thread, token ?? null, namespace, id, text, uses, Object.keys(values), Object.values(values)],
    );
    return stored.length > 0;
  }

  async write({ thread, namespace, id }: CheckpointName, writes: readonly Write[], token?: Token) {
    // A statement can update each row only once.
    const once = new Map<string, Write>();
    for (const write of writes) {
      const key = `${write.task} ${write.number}`;
      if (write.number < 0 || !once.has(key)) once.set(key, write);
    }
    const all = [...once.values()];
    const stored = await this.#tables.query(
      `${this.#thread}, new_writes AS (
        INSERT INTO ${this.#tables.schema}.graph_writes AS known
        SELECT thread, $3, $4, one.task, one.number, one.text
        FROM thread, unnest($5::text[], $6::int[], $7::text[]) AS one (task, number, text)
        ON CONFLICT (thread, namespace, checkpoint, task, number) DO UPDATE SET text = excluded.text
        WHERE known.number < 0
      )
      SELECT thread FROM thread`,
      [
        thread,
        token ?? null,
        namespace,
        id,
        all.map(({ task }) => task),
        all.map(({ number }) => number),
        all.map(({ text }) => text),
      ],
    );
    return stored.length > 0;
  }

  async find(thread: string, namespace: string, id?: string): Promise<StoredCheckpoint | undefined> {
    const { schema } = this.#tables;
    const [found] = await this.#tables.query<{
      id: string;
      text: string;
      values: [string, string][] | null;
      writes: Write[] | null;
    }>(
      `SELECT id, text, (
        SELECT json_agg(json_build_array(name, one.text)) FROM ${schema}.graph_values AS one
        WHERE one.thread = $1 AND one.namespace = $2 AND name = ANY (uses)
      ) AS values, (
        SELECT json_agg(json_build_object('task', task, 'number', number, 'text', one.text))
        FROM ${schema}.graph_writes AS one
        WHERE one.thread = $1 AND one.namespace = $2 AND one.checkpoint = found.id
      ) AS writes
      FROM ${schema}.graph_checkpoints AS found
      WHERE thread = $1 AND namespace = $2 AND ($3::text IS NULL OR id = $3) ORDER BY id DESC LIMIT 1`,
      [thread, namespace, id ?? null],
    );
    if (found === undefined) return undefined;
    const { values, writes } = found;
    return {
      thread,
      namespace,
      id: found.id,
      text: found.text,
      values: Object.fromEntries(values ?? []),
      writes: writes ?? [],
    };
  }

  /** Whether it has this checkpoint, or with `task`, a write of that node's run. */
  async has({ thread, namespace, id }: CheckpointName, task?: string): Promise<boolean> {
    const [table, rest] =
      task === undefined ? ['graph_checkpoints', 'id = $3'] : ['graph_writes', 'checkpoint = $3 AND task = $4'];
    const text = `SELECT FROM ${this.#tables.schema}.${table} WHERE thread = $1 AND namespace = $2 AND ${rest} LIMIT 1`;
    return (await this.#tables.query(text, [thread, namespace, id, ...(task === undefined ? [] : [task])])).length > 0;
  }

  list(thread: string, { namespace, before, after, limit }: CheckpointQuery): Promise<CheckpointName[]> {
    return this.#tables.query<CheckpointName & Record<string, unknown>>(
      `SELECT thread, namespace, id FROM ${this.#tables.schema}.graph_checkpoints
      WHERE thread = $1 AND ($2::text IS NULL OR namespace = $2) AND ($3::text IS NULL OR id < $3)
      AND ($4::text IS NULL OR (namespace, id) < ($4, $5)) ORDER BY namespace DESC, id DESC LIMIT $6`,
      [thread, namespace ?? null, before ?? null, after?.namespace ?? null, after?.id ?? null, limit],
    );
  }

  async threads(offset: number, limit: number): Promise<string[]> {
    const rows = await this.#tables.query<{ thread: string }>(
      `SELECT thread FROM ${this.#tables.schema}.graph_threads ORDER BY until DESC OFFSET $1 LIMIT $2`,
      [offset, limit],
    );
    return rows.map(({ thread }) => thread);
  }

  async *startingWith(prefix: string): AsyncGenerator<readonly string[]> {
    for (let after: string | undefined = prefix; after !== undefined;) {
      const rows: { thread: string }[] = await this.#tables.query(
        `SELECT thread FROM ${this.#tables.schema}.graph_threads WHERE thread > $1 ORDER BY thread LIMIT $2`,
        [after, REVIEW_PAGE],
      );
      const page = rows.map(({ thread }) => thread).filter((thread) => thread.startsWith(prefix));
      yield page;
      after = page[REVIEW_PAGE - 1];
    }
  }

  async delete(thread: string): Promise<void> {
    await this.#tables.query(`DELETE FROM ${this.#tables.schema}.graph_threads WHERE thread = $1`, [thread]);
  }

  async sweep(limit: number) {
    const due = await this.#check(`until <= ${this.#now} ORDER BY until LIMIT $1`, [limit], false);
    return { examined: due.length, ofTasks: ofTasks(due) };
  }

  async *review(onlyLists: boolean): AsyncGenerator<readonly string[]> {
    for (let after: string | undefined = ''; after !== undefined;) {
      const page = await this.#check('thread > $1 ORDER BY thread LIMIT $2', [after, REVIEW_PAGE], onlyLists);
      yield ofTasks(page);
      after = page.at(-1)?.thread;
    }
  }

  /** Returns the selected threads. Unless `onlyLists`, applies the policy to those that belong to no task. */
  #check(selection: string, values: readonly unknown[], onlyLists: boolean): Promise<Checked[]> {
    const threads = `${this.#tables.schema}.graph_threads`;
    const ms = this.retentionMs;
    const isOwn = `one.thread = due.thread AND due.graph IS NULL AND ${!onlyLists}`;
    return this.#tables.query<Checked>(
      `WITH due AS (
        SELECT thread, graph, least(at, until - coalesce(kept_ms, ${ms})) + ${ms} AS ends, at
        FROM ${threads} AS known, (SELECT ${this.#now} AS at) AS clock
        WHERE ${selection} FOR UPDATE OF known SKIP LOCKED
      ), deleted AS (
        DELETE FROM ${threads} AS one USING due WHERE ${isOwn} AND ends <= at
      ), moved AS (
        UPDATE ${threads} AS one SET until = ends, kept_ms = ${ms} FROM due
        WHERE ${isOwn} AND ends > at AND one.kept_ms IS DISTINCT FROM ${ms}
      )
      SELECT thread, graph FROM due ORDER BY thread`,
      values,
    );
  }

  async keep(thread: string, ms: number): Promise<void> {
    await this.#tables.query(
      `UPDATE ${this.#tables.schema}.graph_threads SET until = ${this.#now} + $2::bigint WHERE thread = $1`,
      [thread, Math.round(ms)],
    );
  }
}
