// The tables of the archive, for one partition. docs/reference/formats.md describes their columns.

import { inBatches } from '../../../base/in-batches.js';
import type { Postgres, Query } from '../../../base/postgres/client.js';
import type { Feature, Tables, Version } from '../../../base/postgres/tables.js';
import type { RunCursor } from '../../../core/queue/task/lookup.js';
import type { ListedRun } from '../../../core/tasks/queries/store.js';
import { type FirstPieces, firstPieces, initial, PackedColumns } from './columns.js';
import type { Packed } from './packing.js';
import type { TreeRow } from './rows.js';
import type { RunQuery, RunRow } from './terms.js';

// Records are compressed already, so PostgreSQL need not try. There are no foreign keys, which would double the cost of
// a write: each transaction changes all tables.
const VERSIONS: readonly Version[] = [
  (schema) => `
    CREATE TABLE ${schema}.archived_trees (
      root text COLLATE "C" NOT NULL,
      part smallint NOT NULL,
      tenant text,
      labels jsonb NOT NULL,
      type text NOT NULL,
      state text NOT NULL,
      cost jsonb NOT NULL,
      runs integer NOT NULL,
      tasks integer NOT NULL,
      submitted_at bigint NOT NULL,
      finished_at bigint NOT NULL,
      needed_at bigint NOT NULL,
      read_at bigint NOT NULL,
      letters text[] NOT NULL,
      queued text[] NOT NULL,
      is_replayed boolean NOT NULL DEFAULT false,
      record bytea NOT NULL,
      output bytea,
      PRIMARY KEY (root, part)
    );
    ALTER TABLE ${schema}.archived_trees ALTER record SET STORAGE EXTERNAL, ALTER output SET STORAGE EXTERNAL;
    CREATE INDEX ON ${schema}.archived_trees (part, needed_at, root);
    CREATE INDEX ON ${schema}.archived_trees (type, state, finished_at);
    CREATE INDEX ON ${schema}.archived_trees (tenant, finished_at) WHERE tenant IS NOT NULL;
    CREATE INDEX ON ${schema}.archived_trees USING gin (labels jsonb_path_ops) WHERE labels <> '{}';
    CREATE INDEX ON ${schema}.archived_trees (((cost ->> 'usd')::float8)) WHERE cost ->> 'usd' IS NOT NULL;
    CREATE TABLE ${schema}.archived_chunks (
      root text COLLATE "C" NOT NULL,
      part smallint NOT NULL,
      finished_at bigint NOT NULL,
      chunks bytea NOT NULL,
      PRIMARY KEY (root, part)
    );
    ALTER TABLE ${schema}.archived_chunks ALTER chunks SET STORAGE EXTERNAL;
    CREATE INDEX ON ${schema}.archived_chunks (part, finished_at);
    CREATE TABLE ${schema}.archived_runs (
      run text COLLATE "C" NOT NULL,
      part smallint NOT NULL,
      root text COLLATE "C" NOT NULL,
      at bigint NOT NULL,
      listed text NOT NULL,
      facts text[] NOT NULL,
      terms text[] NOT NULL,
      text text NOT NULL,
      PRIMARY KEY (run, part)
    );
    CREATE INDEX ON ${schema}.archived_runs (root);
    CREATE TABLE ${schema}.archived_terms (
      term text COLLATE "C" NOT NULL,
      part smallint NOT NULL,
      at bigint NOT NULL,
      run text COLLATE "C" NOT NULL,
      PRIMARY KEY (term, part, at, run)
    )`,
  (schema) => `
    ALTER TABLE ${schema}.archived_runs ADD COLUMN has_tenant_terms boolean NOT NULL DEFAULT false;
    CREATE INDEX ON ${schema}.archived_runs (part, root) WHERE NOT has_tenant_terms`,
  (schema) => `
    CREATE UNLOGGED TABLE ${schema}.archived_pieces (
      root text COLLATE "C" NOT NULL,
      part smallint NOT NULL,
      number integer NOT NULL,
      piece bytea NOT NULL,
      PRIMARY KEY (root, part, number)
    );
    ALTER TABLE ${schema}.archived_pieces ALTER piece SET STORAGE EXTERNAL`,
];

export const ARCHIVE_TABLES: Feature = {
  name: 'archive',
  versions: VERSIONS,
  // Only managers archive. An agent marks a tree that it runs again.
  agents: {
    archived_trees: ['SELECT', 'UPDATE (is_replayed)'],
    archived_chunks: ['SELECT'],
    archived_runs: ['SELECT'],
    archived_terms: ['SELECT'],
    archived_pieces: [],
  },
};

/** The term of every run. */
const ANY = '';
/** The maximum number of runs that one search examines. The caller can continue from the cursor. */
const MAX_SCANNED = 10_000;
/** Terms with more runs than this count as equally common. */
const MAX_COUNTED = 1000;

/** The number of records that addTenantTerms() reads. */
const TREES_PER_UPGRADE = 25;
const RUNS_PER_INSERT = 1000;

export interface FoundRun extends RunCursor {
  readonly root: string;
  readonly listed: ListedRun;
}

export interface ExpiredTree {
  readonly root: string;
  readonly needed_at: string;
  readonly runs: number;
  readonly tasks: number;
  readonly letters: readonly string[];
  readonly queued: readonly string[];
}

export interface PackedTree {
  readonly record: Packed;
  readonly output: Packed | null;
  readonly chunks: Packed | null;
}

const storedRun = (run: RunRow) => ({ ...run, listed: JSON.stringify(run.listed), terms: [ANY, ...run.terms] });

export class ArchiveTables {
  readonly #tables: Tables;
  readonly #schema: string;
  readonly #part: number;
  readonly #columns: PackedColumns;

  constructor(postgres: Postgres, partition: number) {
    this.#tables = postgres.tables(ARCHIVE_TABLES);
    this.#schema = this.#tables.schema;
    this.#part = partition;
    this.#columns = new PackedColumns(postgres, partition);
  }

  /** Resolves to the roots that were stored. A tree that another process has read later is left as it is. */
  async put(rows: readonly TreeRow[]): Promise<ReadonlySet<string>> {
    if (rows.length === 0) return new Set();
    const [schema, part] = [this.#schema, this.#part];
    const columns = Object.keys(rows[0]!.columns).concat('record', 'output');
    return this.#tables.transaction(async (query) => {
      const written = await query<{ root: string }>(
        `INSERT INTO ${schema}.archived_trees AS old (part, ${columns})
        SELECT $1, ${columns.map((name) => (['record', 'output'].includes(name) ? `packed.${name}` : `tree.${name}`))}
        FROM jsonb_populate_recordset(NULL::${schema}.archived_trees, $2) AS tree
        JOIN unnest($3::text[], $4::bytea[], $5::bytea[]) AS packed (root, record, output) USING (root)
        ON CONFLICT (root, part) DO UPDATE SET is_replayed = false, ${columns.map((name) => `${name} = excluded.${name}`)}
        WHERE old.read_at < excluded.read_at RETURNING root`,
        [
          part,
          JSON.stringify(rows.map((row) => row.columns)),
          rows.map((row) => row.columns.root),
          rows.map((row) => initial(row.record)),
          rows.map((row) => initial(row.output)),
        ],
      );
      const roots = new Set(written.map(({ root }) => root));
      const stored = rows.filter((row) => roots.has(row.columns.root));
      const runs = stored.flatMap(({ columns: { root }, runs }) => runs.map((run) => ({ run, root })));
      await this.#deleteParts(
        query,
        [...roots],
        runs.map(({ run }) => run.run),
      );
      const chunked = stored.filter(({ chunks }) => chunks !== null);
      if (chunked.length > 0)
        await query(
          `INSERT INTO ${schema}.archived_chunks (part, root, finished_at, chunks)
          SELECT $1::smallint, * FROM unnest($2::text[], $3::bigint[], $4::bytea[])`,
          [
            part,
            chunked.map((row) => row.columns.root),
            chunked.map((row) => row.columns.finished_at),
            chunked.map((row) => initial(row.chunks)),
          ],
        );
      for (const batch of inBatches(runs, RUNS_PER_INSERT)) {
        const some = batch.map(({ run, root }) => ({ ...storedRun(run), root }));
        await query(
          `WITH runs AS (
            INSERT INTO ${schema}.archived_runs
            SELECT run, $1::smallint, root, at, listed, facts, terms, text, true
            FROM jsonb_populate_recordset(NULL::${schema}.archived_runs, $2) RETURNING run, at, terms
          ) INSERT INTO ${schema}.archived_terms SELECT unnest(terms), $1, at, run FROM runs`,
          [part, JSON.stringify(some)],
        );
      }
      for (const row of stored) await this.#columns.complete(query, row.columns.root, row);
      return roots;
    });
  }

  /** Adds the terms of tenants to some trees that version 0.1 stored. Resolves to whether there were any. */
  async addTenantTerms(rowsOf: (record: Packed) => Promise<readonly RunRow[]>): Promise<boolean> {
    const [schema, part] = [this.#schema, this.#part];
    const due = await this.#tables.query<{ root: string }>(
      `SELECT DISTINCT root FROM ${schema}.archived_runs WHERE part = $1 AND NOT has_tenant_terms
      ORDER BY root LIMIT ${TREES_PER_UPGRADE}`,
      [part],
    );
    if (due.length === 0) return false;
    const roots = due.map(({ root }) => root);
    await this.#tables.transaction(async (query) => {
      const trees = await query<FirstPieces>(
        `SELECT ${firstPieces('record')} FROM ${schema}.archived_trees
        WHERE part = $1 AND root = ANY($2) ORDER BY root FOR UPDATE`,
        [part, roots],
      );
      let runs: readonly RunRow[] = [];
      for (const tree of trees) runs = runs.concat(await rowsOf(this.#columns.read(query, tree, 'record')!));
      await query(
        `WITH runs AS (
          UPDATE ${schema}.archived_runs AS old SET listed = given.listed, facts = given.facts, terms = given.terms
          FROM jsonb_populate_recordset(NULL::${schema}.archived_runs, $3) AS given
          WHERE old.part = $1 AND old.root = ANY($2) AND old.run = given.run RETURNING old.run, old.at, old.terms
        ) INSERT INTO ${schema}.archived_terms SELECT unnest(terms), $1, at, run FROM runs ON CONFLICT DO NOTHING`,
        [part, roots, JSON.stringify(runs.map(storedRun))],
      );
      const done = `UPDATE ${schema}.archived_runs SET has_tenant_terms = true WHERE part = $1 AND root = ANY($2)`;
      await query(done, [part, roots]);
    });
    return true;
  }

  /** Deletes what belongs to these roots and to these runs, and resolves to the deleted runs. */
  async #deleteParts(query: Query, roots: readonly string[], runs: readonly string[]): Promise<string[]> {
    const schema = this.#schema;
    const deleted = await query<{ run: string }>(
      `WITH chunks AS (
        DELETE FROM ${schema}.archived_chunks WHERE part = $1 AND root = ANY($2)
      ), runs AS (
        DELETE FROM ${schema}.archived_runs WHERE part = $1 AND (root = ANY($2) OR run = ANY($3)) RETURNING run, at, terms
      ), terms AS (
        DELETE FROM ${schema}.archived_terms WHERE ctid = ANY(ARRAY(
          SELECT (SELECT ctid FROM ${schema}.archived_terms AS t WHERE (t.term, t.part, t.at, t.run) = (name, $1, runs.at, runs.run))
          FROM runs, unnest(terms) AS name
        ))
      ) SELECT run FROM runs`,
      [this.#part, roots, runs],
    );
    return deleted.map(({ run }) => run);
  }

  /** The root of each of these runs or roots that is stored. */
  async rootsOf(names: readonly string[]): Promise<ReadonlyMap<string, { root: string; isReplayed: boolean }>> {
    const rows = await this.#tables.query<{ name: string; root: string; isReplayed: boolean }>(
      `SELECT name, root, is_replayed AS "isReplayed" FROM unnest($2::text[]) AS name, LATERAL (
        SELECT root, is_replayed FROM ${this.#schema}.archived_trees WHERE part = $1 AND root = coalesce(
          (SELECT root FROM ${this.#schema}.archived_runs WHERE part = $1 AND run = name), name) LIMIT 1
      ) AS tree`,
      [this.#part, names],
    );
    return new Map(rows.map(({ name, ...tree }) => [name, tree]));
  }

  async records(roots: readonly string[]): Promise<(Packed | undefined)[]> {
    const { query } = this.#tables;
    const rows = await query<FirstPieces>(
      `SELECT ${firstPieces('record')} FROM ${this.#schema}.archived_trees WHERE part = $1 AND root = ANY($2)`,
      [this.#part, roots],
    );
    const found = new Map(rows.map((row) => [row.root, this.#columns.read(query, row, 'record')!]));
    return roots.map((root) => found.get(root));
  }

  async whole(root: string): Promise<PackedTree | undefined> {
    const { query } = this.#tables;
    const [row] = await query<FirstPieces>(
      `SELECT ${firstPieces('record', 'output', 'chunks')} FROM ${this.#schema}.archived_trees
      LEFT JOIN ${this.#schema}.archived_chunks USING (root, part) WHERE part = $1 AND root = $2`,
      [this.#part, root],
    );
    return (
      row && {
        record: this.#columns.read(query, row, 'record')!,
        output: this.#columns.read(query, row, 'output'),
        chunks: this.#columns.read(query, row, 'chunks'),
      }
    );
  }

  /** Records that the tree runs again, so that this copy does not take its place if Redis loses it. */
  async markReplayed(root: string): Promise<void> {
    const text = `UPDATE ${this.#schema}.archived_trees SET is_replayed = true WHERE part = $1 AND root = $2`;
    await this.#tables.query(text, [this.#part, root]);
  }

  /** Pairs of a run and its root, in the order of the runs' ids. `last` is unset at the end. */
  async runsAfter(after: string, limit: number): Promise<{ pairs: string[]; last: string | undefined }> {
    const rows = await this.#tables.query<{ run: string; root: string; is_replayed: boolean }>(
      `SELECT run, root, (SELECT is_replayed FROM ${this.#schema}.archived_trees AS t WHERE (t.root, t.part) = (r.root, $1))
      FROM ${this.#schema}.archived_runs AS r WHERE part = $1 AND run > $2 ORDER BY run LIMIT $3`,
      [this.#part, after, limit],
    );
    const pairs = rows.flatMap(({ run, root, is_replayed }) =>
      is_replayed ? [] : run === root ? [run, root] : [run, root, root, root],
    );
    return { pairs, last: rows.length < limit ? undefined : rows.at(-1)!.run };
  }

  /** Candidates, newest first, from `from` inclusive. `next` is the last run that was examined, unless that was all. */
  async search(
    query: RunQuery,
    from: RunCursor | undefined,
    limit: number,
  ): Promise<{ found: FoundRun[]; next?: RunCursor }> {
    const { allOf, anyOf, words = [], since = 0, until = Number.MAX_SAFE_INTEGER } = query;
    const [at, run] = from === undefined ? [Math.floor(until) + 1, ''] : [Number(from.at), from.run];
    const range = [this.#part, Math.ceil(since), at, run];
    const inRange = 'part = $1 AND at >= $2 AND (at, run) <= ($3, $4)';
    // The index is always read in order and only as far as needed, whatever the planner knows about the terms.
    const rows = await this.#tables.query<{
      run: string;
      at: string;
      root: string;
      listed: string;
      matches: boolean;
      number: string;
    }>(
      `SELECT run, at, root, listed, matches, number FROM (
        SELECT run, at, row_number() OVER () AS number FROM (
          SELECT run, at FROM ${this.#schema}.archived_terms WHERE ${inRange} AND term = $5
          ORDER BY at DESC, run DESC LIMIT ${MAX_SCANNED}
        ) AS ordered
      ) AS scanned, LATERAL (
        SELECT root, listed, facts @> $6 AND ($7::text[] IS NULL OR facts && $7) AND text LIKE ALL($8::text[]) AS matches
        FROM ${this.#schema}.archived_runs WHERE part = $1 AND run = scanned.run LIMIT 1
      ) AS stored WHERE matches OR number = ${MAX_SCANNED} LIMIT $9`,
      [
        ...range,
        await this.#rarest(query.terms, inRange, range),
        allOf,
        anyOf ?? null,
        words.map((word) => `%${word}%`),
        limit,
      ],
    );
    const found = rows.filter((row) => row.matches).map((row) => ({ ...row, listed: JSON.parse(row.listed) }));
    const last = rows.at(-1);
    const isCut = last !== undefined && (rows.length === limit || last.number === String(MAX_SCANNED));
    return isCut ? { found, next: { at: last.at, run: last.run } } : { found };
  }

  async #rarest(terms: readonly string[], inRange: string, range: readonly unknown[]): Promise<string> {
    // 'failed' alone is never rarer than with something else.
    const candidates = terms.length > 1 ? terms.filter((term) => term !== 'failed') : terms;
    if (candidates.length < 2) return candidates[0] ?? ANY;
    const [rarest] = await this.#tables.query<{ name: string }>(
      `SELECT name FROM unnest($5::text[]) AS name ORDER BY (
        SELECT count(*) FROM (
          SELECT FROM ${this.#schema}.archived_terms WHERE ${inRange} AND term = name
          ORDER BY at DESC, run DESC LIMIT ${MAX_COUNTED}
        ) AS few
      ) LIMIT 1`,
      [...range, candidates],
    );
    return rarest!.name;
  }

  /** Reads the whole table, so it is only for a recovery. */
  withLetters(): Promise<Pick<ExpiredTree, 'root' | 'letters'>[]> {
    const text = `SELECT root, letters FROM ${this.#schema}.archived_trees WHERE part = $1 AND letters <> '{}'`;
    return this.#tables.query(text, [this.#part]);
  }

  /** The trees that were last needed before a time, in that order. */
  expired(before: number, after: ExpiredTree | undefined, limit: number): Promise<ExpiredTree[]> {
    return this.#tables.query<ExpiredTree>(
      `SELECT root, needed_at, runs, tasks, letters, queued FROM ${this.#schema}.archived_trees
      WHERE part = $1 AND needed_at < $2 AND (needed_at, root) > ($3, $4) ORDER BY needed_at, root LIMIT $5`,
      [this.#part, Math.floor(before), after?.needed_at ?? -1, after?.root ?? '', limit],
    );
  }

  /**
   * Deletes those of these trees that were last needed before a time. `unmark` gets their roots and runs, and must
   * succeed first: no mark outlives its record.
   */
  delete(roots: readonly string[], before: number, unmark: (names: string[]) => Promise<unknown>): Promise<string[]> {
    return this.#tables.transaction(async (query) => {
      const rows = await query<{ root: string }>(
        `DELETE FROM ${this.#schema}.archived_trees WHERE ctid = ANY(ARRAY(
          SELECT ctid FROM ${this.#schema}.archived_trees WHERE part = $1 AND root = ANY($2) AND needed_at < $3
          FOR UPDATE SKIP LOCKED
        )) RETURNING root`,
        [this.#part, roots, Math.floor(before)],
      );
      const deleted = rows.map(({ root }) => root);
      if (deleted.length > 0)
        await unmark([...new Set([...deleted, ...(await this.#deleteParts(query, deleted, []))])]);
      return deleted;
    });
  }

  /** Locks a tree, and deletes it if `confirm` agrees, which gets its root and runs. Resolves to that answer. */
  deleteIf(root: string, confirm: (names: string[]) => Promise<boolean>): Promise<boolean> {
    const [schema, values] = [this.#schema, [this.#part, root]];
    return this.#tables.transaction(async (query) => {
      const where = 'WHERE part = $1 AND root = $2';
      const trees = await query(`SELECT FROM ${schema}.archived_trees ${where} FOR UPDATE`, values);
      const runs = await query<{ run: string }>(`SELECT run FROM ${schema}.archived_runs ${where}`, values);
      const isConfirmed = await confirm(trees.length === 0 ? [] : [root, ...runs.map(({ run }) => run)]);
      if (!isConfirmed || trees.length === 0) return isConfirmed;
      await query(`DELETE FROM ${schema}.archived_trees ${where}`, values);
      await this.#deleteParts(query, [root], []);
      return true;
    });
  }

  ofTenant(tenant: string, after: string, limit: number): Promise<{ root: string; tasks: number }[]> {
    return this.#tables.query(
      `SELECT root, tasks FROM ${this.#schema}.archived_trees WHERE part = $1 AND tenant = $2 AND root > $3
      ORDER BY root LIMIT $4`,
      [this.#part, tenant, after, limit],
    );
  }

  /** Deletes the chunks of up to `limit` trees that ended before a time, and resolves to their number. */
  async deleteChunks(before: number, limit: number): Promise<number> {
    const rows = await this.#tables.query(
      `DELETE FROM ${this.#schema}.archived_chunks WHERE ctid = ANY(ARRAY(
        SELECT ctid FROM ${this.#schema}.archived_chunks WHERE part = $1 AND finished_at < $2
        ORDER BY finished_at LIMIT $3 FOR UPDATE SKIP LOCKED
      )) RETURNING 1`,
      [this.#part, Math.floor(before), limit],
    );
    return rows.length;
  }
}
