// The WorkflowStore on PostgreSQL.
import type { Postgres } from '../../../base/postgres/client.js';
import { type Feature, type Tables, timeOf, type Version } from '../../../base/postgres/tables.js';
import { PostgresWriter } from './postgres-writer.js';
import type { WorkflowStoreOptions } from './redis-store.js';
import type {
  Change,
  ListPlace,
  StoredEntry,
  StoredWorkflow,
  SubmissionStore,
  WorkflowQuery,
  WorkflowStore,
  Written,
} from './store.js';

// `workflow` and `entry` are JSON stored as text, since PostgreSQL's JSON types reject some characters. Times are Unix
// times in ms.
const VERSIONS: readonly Version[] = [
  (schema) => `
    CREATE TABLE ${schema}.workflows (
      id text COLLATE "C" PRIMARY KEY,
      type text NOT NULL,
      is_over boolean NOT NULL,
      started_at bigint NOT NULL,
      look_at bigint NOT NULL,
      batch bigint NOT NULL,
      workflow text NOT NULL
    );
    CREATE INDEX ON ${schema}.workflows (started_at DESC, id DESC);
    CREATE INDEX ON ${schema}.workflows (look_at);
    CREATE INDEX ON ${schema}.workflows (type) WHERE NOT is_over;
    CREATE TABLE ${schema}.workflow_log (
      workflow text COLLATE "C" REFERENCES ${schema}.workflows ON DELETE CASCADE,
      number integer,
      at bigint NOT NULL,
      entry text NOT NULL,
      PRIMARY KEY (workflow, number)
    )`,
  (schema) => `
    ALTER TABLE ${schema}.workflows ADD COLUMN is_hidden boolean NOT NULL DEFAULT false,
      ADD COLUMN revision bigint NOT NULL DEFAULT 0, ADD COLUMN reserved_until timestamptz;
    CREATE TABLE ${schema}.workflow_submissions (
      workflow text COLLATE "C" PRIMARY KEY REFERENCES ${schema}.workflows ON DELETE CASCADE,
      unique_key text COLLATE "C",
      submission text NOT NULL
    );
    CREATE INDEX ON ${schema}.workflow_submissions (unique_key) WHERE unique_key IS NOT NULL;
    CREATE TABLE ${schema}.workflow_keys (
      workflow text COLLATE "C" REFERENCES ${schema}.workflows ON DELETE CASCADE,
      key text COLLATE "C",
      PRIMARY KEY (workflow, key)
    )`,
  (schema) => `
    CREATE TABLE ${schema}.workflow_results (
      workflow text COLLATE "C" PRIMARY KEY REFERENCES ${schema}.workflows ON DELETE CASCADE,
      token bigint NOT NULL,
      result text NOT NULL
    )`,
];

export const WORKFLOW_TABLES: Feature = {
  name: 'workflows',
  versions: VERSIONS,
  // An agent deletes the history that an earlier task with the same id has left.
  agents: {
    workflows: ['SELECT', 'INSERT', 'UPDATE', 'DELETE'],
    workflow_log: ['SELECT', 'INSERT'],
    workflow_submissions: ['SELECT', 'INSERT', 'UPDATE'],
    workflow_keys: ['SELECT', 'INSERT', 'DELETE'],
    workflow_results: ['SELECT', 'INSERT', 'UPDATE'],
  },
};

const CHECK_MS = 60_000;
const PAGE_BYTES = 1024 * 1024;

export class PostgresWorkflowStore implements WorkflowStore {
  readonly submissions: SubmissionStore;
  readonly #tables: Tables;
  readonly #writer: PostgresWriter;
  readonly #options: WorkflowStoreOptions;

  constructor(postgres: Postgres, options: WorkflowStoreOptions = {}) {
    this.#tables = postgres.tables(WORKFLOW_TABLES);
    this.#writer = new PostgresWriter(this.#tables, postgres.where, options.now);
    this.submissions = submissionsIn(this.#tables);
    this.#options = options;
  }

  get #now(): string {
    return timeOf(this.#options.now);
  }

  write(id: string, change: Change): Promise<Written> {
    return this.#writer.write(id, change);
  }

  async find(id: string): Promise<StoredWorkflow | undefined> {
    return (await this.findMany([id]))[0];
  }

  async findMany(ids: readonly string[]): Promise<readonly StoredWorkflow[]> {
    const found = await this.#tables.query<{ workflow: string }>(
      `SELECT workflow FROM ${this.#tables.schema}.workflows WHERE id = ANY($1)`,
      [ids],
    );
    return found.map(({ workflow }) => JSON.parse(workflow) as StoredWorkflow);
  }

  async log(id: string, after: number, limit: number): Promise<readonly StoredEntry[]> {
    const rows = await this.#tables.query<{ number: number; at: string; entry: string }>(
      `SELECT number, at, entry FROM (
        SELECT *, sum(octet_length(entry)) OVER (ORDER BY number) - octet_length(entry) AS before
        FROM (SELECT * FROM ${this.#tables.schema}.workflow_log WHERE workflow = $1 AND number > $2
          ORDER BY number LIMIT $3) AS page
      ) AS counted WHERE before < ${PAGE_BYTES} ORDER BY number`,
      [id, after, limit],
    );
    return rows.map(({ number, at, entry }) => ({ number, at: Number(at), text: entry }));
  }

  async list({ type, after, limit }: WorkflowQuery): ReturnType<WorkflowStore['list']> {
    const rows = await this.#tables.query<{ workflow: string }>(
      `SELECT workflow FROM ${this.#tables.schema}.workflows
      WHERE NOT is_hidden AND ($1::text IS NULL OR type = $1) AND ($2::bigint IS NULL OR (started_at, id) < ($2, $3))
      ORDER BY started_at DESC, id DESC LIMIT $4`,
      [type ?? null, after?.openedAt ?? null, after?.id ?? null, limit],
    );
    const found = rows.map(({ workflow }) => JSON.parse(workflow) as StoredWorkflow);
    const last = found.length < limit ? undefined : found.at(-1);
    return { found, ...(last && { next: { id: last.id, openedAt: last.startedAt } }) };
  }

  async underway(): Promise<ReadonlyMap<string, number>> {
    const rows = await this.#tables.query<{ type: string; count: string }>(
      `SELECT type, count(*) AS count FROM ${this.#tables.schema}.workflows WHERE NOT is_over AND NOT is_hidden GROUP BY type`,
    );
    return new Map(rows.map(({ type, count }) => [type, Number(count)]));
  }

  async unfinished(): Promise<readonly ListPlace[]> {
    const rows = await this.#tables.query<{ id: string; started_at: string }>(
      `SELECT id, started_at FROM ${this.#tables.schema}.workflows WHERE NOT is_over AND NOT is_hidden`,
    );
    return rows.map(({ id, started_at }) => ({ id, openedAt: Number(started_at) }));
  }

  async due(limit: number): Promise<readonly StoredWorkflow[]> {
    const { schema } = this.#tables;
    // Return only ids: the rows stay locked until the response is sent, and a hung manager would block a large
    // response.
    const due = await this.#tables.query<{ id: string }>(
      `UPDATE ${schema}.workflows SET look_at = ${this.#now} + ${CHECK_MS} WHERE id IN (
        SELECT id FROM ${schema}.workflows WHERE look_at <= ${this.#now} ORDER BY look_at LIMIT $1 FOR UPDATE SKIP LOCKED
      ) RETURNING id`,
      [limit],
    );
    return due.length === 0 ? [] : this.findMany(due.map(({ id }) => id));
  }

  async *scan(): ReturnType<WorkflowStore['scan']> {
    for (let after: string | undefined = ''; after !== undefined;) {
      const rows: { id: string; workflow: string; look_at: string }[] = await this.#tables.query(
        `SELECT id, workflow, look_at FROM ${this.#tables.schema}.workflows WHERE id > $1 ORDER BY id LIMIT 200`,
        [after],
      );
      yield rows.map(({ workflow, look_at }) => ({ workflow: JSON.parse(workflow), checkAt: Number(look_at) }));
      after = rows.at(-1)?.id;
    }
  }

  async scheduleCheck(id: string, at: number): Promise<void> {
    await this.#tables.query(`UPDATE ${this.#tables.schema}.workflows SET look_at = $2 WHERE id = $1`, [
      id,
      Math.round(at),
    ]);
  }

  async delete(id: string, startedAt?: number): Promise<void> {
    await this.#tables.query(
      `DELETE FROM ${this.#tables.schema}.workflows WHERE id = $1 AND ($2::bigint IS NULL OR started_at = $2)`,
      [id, startedAt ?? null],
    );
  }
}

function submissionsIn(tables: Tables): SubmissionStore {
  const { schema } = tables;
  const ids = async (text: string, values: readonly unknown[]): Promise<string[]> =>
    (await tables.query<{ id: string }>(text, values)).map(({ id }) => id);
  return {
    async find(id) {
      const text = `SELECT submission FROM ${schema}.workflow_submissions WHERE workflow = $1`;
      return (await tables.query<{ submission: string }>(text, [id]))[0]?.submission;
    },
    async holder(unique) {
      const text = `SELECT id FROM ${schema}.workflow_submissions AS s JOIN ${schema}.workflows ON id = s.workflow
        WHERE unique_key = $1 ORDER BY started_at DESC LIMIT 1`;
      return (await ids(text, [unique]))[0];
    },
    unfinished: (after, limit, prefix = '') =>
      ids(
        `SELECT id FROM ${schema}.workflows
        WHERE id > $1 AND id >= $3 AND id < $3 || chr(127) AND (NOT is_over OR strpos(workflow, '"undo":') > 0)
        ORDER BY id LIMIT $2`,
        [after, limit, prefix],
      ),
    open: () => ids(`SELECT id FROM ${schema}.workflows WHERE NOT is_over`, []),
    concluded: (after, limit) =>
      ids(`SELECT id FROM ${schema}.workflows WHERE id > $1 AND is_over ORDER BY id LIMIT $2`, [after, limit]),
    // '/' follows '.', which separates a run from the key of a task. OFFSET keeps the planner from scanning the table.
    inRuns: (runs) =>
      ids(
        `SELECT id FROM unnest($1::text[]) AS run, LATERAL (
          SELECT id FROM ${schema}.workflows WHERE id >= run AND id < run || '/' OFFSET 0
        ) AS found WHERE id = run OR starts_with(id, run || '.')`,
        [runs],
      ),
    failedTypes: () =>
      ids(`SELECT DISTINCT type AS id FROM ${schema}.workflows WHERE strpos(workflow, '"status":"failed"') > 0`, []),
    async saveResult(id, token, text) {
      await tables.query(
        `INSERT INTO ${schema}.workflow_results AS old SELECT id, $2, $3 FROM ${schema}.workflows WHERE id = $1
        ON CONFLICT (workflow) DO UPDATE SET token = $2, result = $3 WHERE old.token < $2`,
        [id, token, text],
      );
    },
    async result(id, token) {
      const text = `SELECT result FROM ${schema}.workflow_results WHERE workflow = $1 AND token = $2`;
      return (await tables.query<{ result: string }>(text, [id, token]))[0]?.result;
    },
  };
}
