// The WorkflowStore on PostgreSQL.
import type { Postgres, Query } from '../../base/postgres/client.js';
import { type Tables, timeOf, type Version } from '../../base/postgres/tables.js';
import type { WorkflowStoreOptions } from './redis-store.js';
import { applyChange, isOver, type KeptWorkflow } from './rules.js';
import {
  type Change,
  FIRST_LOOK_MS,
  type StoredEntry,
  type StoredWorkflow,
  type WorkflowQuery,
  type WorkflowStore,
  type Written,
} from './store.js';

// `workflow` and `entry` are JSON, as text: the JSON types of PostgreSQL refuse some characters. Times are ms since 1970.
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
    ALTER TABLE ${schema}.workflows ADD COLUMN is_hidden boolean NOT NULL DEFAULT false;
    CREATE TABLE ${schema}.workflow_keys (
      workflow text COLLATE "C" REFERENCES ${schema}.workflows ON DELETE CASCADE,
      key text COLLATE "C",
      PRIMARY KEY (workflow, key)
    )`,
];

const LOOK_MS = 60_000;
const PAGE_BYTES = 1024 * 1024;

export class PostgresWorkflowStore implements WorkflowStore {
  readonly #tables: Tables;
  readonly #options: WorkflowStoreOptions;

  constructor(postgres: Postgres, options: WorkflowStoreOptions = {}) {
    this.#tables = postgres.tables('workflows', VERSIONS);
    this.#options = options;
  }

  get #now(): string {
    return timeOf(this.#options.now);
  }

  async write(id: string, change: Change): Promise<Written> {
    for (;;) {
      const answer = await this.#tables.transaction((query) => this.#write(query, id, change));
      // undefined: another process created it in the same moment.
      if (answer !== undefined) return answer;
    }
  }

  async #write(query: Query, id: string, change: Change): Promise<Written | undefined> {
    const { schema } = this.#tables;
    const [row] = await query<{ now: string; workflow: string | null; batch: string | null }>(
      `SELECT ${this.#now} AS now, workflow, batch FROM (SELECT 1) AS one
      LEFT JOIN LATERAL (SELECT workflow, batch FROM ${schema}.workflows WHERE id = $1 FOR UPDATE) AS found ON true`,
      [id],
    );
    const now = Number(row!.now);
    const before: KeptWorkflow | undefined =
      row!.workflow === null ? undefined : { workflow: JSON.parse(row!.workflow), batch: Number(row!.batch) };
    const { once, forgets = [], lookInMs } = change;
    const keys = `${schema}.workflow_keys`;
    const isRepeated =
      once !== undefined &&
      (await query(`SELECT FROM ${keys} WHERE workflow = $1 AND key = $2`, [id, once])).length > 0;
    const { answer, kept, entries = [] } = applyChange(id, before, change, now, isRepeated);
    if (kept === undefined) return answer;
    const { workflow, batch } = kept;
    const text = JSON.stringify(workflow);
    if (before === undefined) {
      const created = await query(
        `INSERT INTO ${schema}.workflows VALUES ($1, $2, $3, $4, $5, $6, $7, $8) ON CONFLICT DO NOTHING RETURNING id`,
        [
          id,
          workflow.type,
          isOver(workflow.status),
          now,
          now + Math.min(FIRST_LOOK_MS, lookInMs ?? FIRST_LOOK_MS),
          batch,
          text,
          workflow.isHidden === true,
        ],
      );
      if (created.length === 0) return undefined;
    } else {
      await query(
        `UPDATE ${schema}.workflows SET workflow = $2, batch = $3, is_over = $4, type = $5, is_hidden = $6,
        look_at = least(look_at, $7) WHERE id = $1`,
        [
          id,
          text,
          batch,
          isOver(workflow.status),
          workflow.type,
          workflow.isHidden === true,
          lookInMs === undefined ? null : now + lookInMs,
        ],
      );
    }
    if (forgets.length > 0) await query(`DELETE FROM ${keys} WHERE workflow = $1 AND key = ANY($2)`, [id, forgets]);
    if (once !== undefined) await query(`INSERT INTO ${keys} VALUES ($1, $2)`, [id, once]);
    if (entries.length > 0)
      await query(
        `INSERT INTO ${schema}.workflow_log
        SELECT $1, $2 + place, $3, entry FROM unnest($4::text[]) WITH ORDINALITY AS given (entry, place)`,
        [id, workflow.entries - entries.length, now, entries],
      );
    return answer;
  }

  async find(id: string): Promise<StoredWorkflow | undefined> {
    const found = await this.#tables.query<{ workflow: string }>(
      `SELECT workflow FROM ${this.#tables.schema}.workflows WHERE id = $1`,
      [id],
    );
    return found.map(({ workflow }) => JSON.parse(workflow) as StoredWorkflow)[0];
  }

  async log(id: string, after: number, limit: number): Promise<readonly StoredEntry[]> {
    const rows = await this.#tables.query<{ number: number; at: string; entry: string }>(
      `SELECT number, at, entry FROM (
        SELECT *, sum(length(entry)) OVER (ORDER BY number) - length(entry) AS before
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

  async due(limit: number): Promise<readonly StoredWorkflow[]> {
    const { schema } = this.#tables;
    const rows = await this.#tables.query<{ workflow: string }>(
      `UPDATE ${schema}.workflows SET look_at = ${this.#now} + ${LOOK_MS} WHERE id IN (
        SELECT id FROM ${schema}.workflows WHERE look_at <= ${this.#now} ORDER BY look_at LIMIT $1 FOR UPDATE SKIP LOCKED
      ) RETURNING workflow`,
      [limit],
    );
    return rows.map(({ workflow }) => JSON.parse(workflow) as StoredWorkflow);
  }

  async lookAgain(id: string, at: number): Promise<void> {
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
