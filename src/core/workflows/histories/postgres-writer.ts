// Writes workflows to PostgreSQL. A change is computed from the last known row, and stored only if that row is still
// current. Concurrent changes of many workflows share one statement and one commit. No lock outlasts a statement, so a
// process that hangs blocks no row.
import { hash } from 'node:crypto';
import { batchedOverSocket } from '../../../base/async/batch.js';
import { Cache, stringBytes } from '../../../base/cache.js';
import { PostgresUnavailable } from '../../../base/errors/errors.js';
import { type Tables, timeOf } from '../../../base/postgres/tables.js';
import { sleep, systemClock } from '../../../base/time/clock.js';
import { applyChange, isOver, type KeptWorkflow } from './rules.js';
import { type Change, FIRST_CHECK_MS, type StoredWorkflow, type Written } from './store.js';

const BATCH = 200;
/** Statements in progress. With more, batches get smaller, and parsing and planning cost more than the rows. */
const CONCURRENT_BATCHES = 2;
/** A larger change gets its own statement, so that no batch exceeds what PostgreSQL accepts. */
const MAX_BATCHED_CHARS = 256 * 1024;
const CACHED_ROWS = { maxBytes: 8 * 1024 * 1024, maxAgeMs: 600_000 };
/**
 * An agent that writes step after step would always be faster than a caller that has to read first. After this many
 * conflicts a writer reserves the row: the others wait until it has written, or for RESERVED_MS.
 */
const CONFLICTS_BEFORE_RESERVING = 3;
const RESERVED_MS = 500;
const POLL_MS = 5;
/** Only a transaction of another program, or of the first release, can hold a row for this long. */
const MAX_WRITE_MS = 10_000;
/** A placeholder for the time of the statement, which only PostgreSQL knows. */
const NOW = -1;

/** The columns that a change depends on. The first release does not increment `revision`, so all are compared. */
interface Row {
  readonly revision: number;
  readonly batch: number;
  readonly text: string;
}

interface Reading {
  readonly row: Row | undefined;
  readonly isRepeated?: boolean;
  readonly isReserved?: boolean;
}

interface Commit {
  readonly before: Row | undefined;
  readonly kept: KeptWorkflow;
  /** JSON of the workflow, without its closing brace and without the times that are NOW. */
  readonly head: string;
  readonly change: Change;
}

export class PostgresWriter {
  readonly #tables: Tables;
  readonly #where: string;
  readonly #now: (() => number) | undefined;
  readonly #read = batchedOverSocket(BATCH, this.#readAll.bind(this), CONCURRENT_BATCHES);
  readonly #commit = batchedOverSocket(BATCH, this.#commitAll.bind(this), CONCURRENT_BATCHES);
  /** The last write of each workflow that has one in progress. A statement can change a row only once. */
  readonly #writing = new Map<string, Promise<unknown>>();
  /** The rows that this process wrote. */
  readonly #cache = new Cache<Row>(systemClock, CACHED_ROWS);

  /** `now`: for tests only. */
  constructor(tables: Tables, where: string, now?: () => number) {
    this.#tables = tables;
    this.#where = where;
    this.#now = now;
  }

  write(id: string, change: Change): Promise<Written> {
    const write = (): Promise<Written> => this.#write(id, change);
    const written = this.#writing.get(id)?.then(write, write) ?? write();
    const forget = (): void => {
      if (this.#writing.get(id) === written) this.#writing.delete(id);
    };
    this.#writing.set(id, written);
    written.then(forget, forget);
    return written;
  }

  async #write(id: string, change: Change): Promise<Written> {
    const cached = this.#cache.take(id);
    // Only a fresh read shows whether a key was used, or justifies a rejection.
    if (cached !== undefined && change.once === undefined) {
      const { answer, isStored } = await this.#apply(id, change, { row: cached });
      if (isStored) return answer!;
    }
    const began = systemClock.monotonic();
    for (let conflicts = 0, isOwn = false; systemClock.monotonic() - began < MAX_WRITE_MS; conflicts++) {
      if (conflicts >= CONFLICTS_BEFORE_RESERVING) isOwn = await this.#reserve(id);
      const reading = await this.#read({ id, once: change.once });
      const answer = reading.isReserved && !isOwn ? undefined : (await this.#apply(id, change, reading)).answer;
      if (answer !== undefined) return answer;
      if (reading.isReserved || conflicts >= CONFLICTS_BEFORE_RESERVING) await sleep(systemClock, POLL_MS);
    }
    throw PostgresUnavailable(this.#where, `another transaction holds workflow '${id}' (see pg_stat_activity)`);
  }

  /** No `answer`: the row has changed, or is locked. */
  async #apply(
    id: string,
    change: Change,
    { row, isRepeated }: Reading,
  ): Promise<{ readonly answer?: Written; readonly isStored?: true }> {
    const before = row && { workflow: JSON.parse(row.text) as StoredWorkflow, batch: row.batch };
    const { answer, kept } = applyChange(id, before, change, NOW, isRepeated);
    if (kept === undefined) return { answer };
    const isStarting = kept.workflow.startedAt === NOW;
    const timeless = { ...kept.workflow, updatedAt: undefined, ...(isStarting && { startedAt: undefined }) };
    const commit = { before: row, kept, head: JSON.stringify(timeless).slice(0, -1), change };
    const chars = kept.workflow.bytes - (before?.workflow.bytes ?? 0) + (change.submission?.text.length ?? 0);
    const now = chars > MAX_BATCHED_CHARS ? (await this.#commitAll([commit]))[0] : await this.#commit(commit);
    if (now === undefined) return {};
    const text = `${commit.head}${isStarting ? `,"startedAt":${now}` : ''},"updatedAt":${now}}`;
    this.#cache.set(id, { revision: (row?.revision ?? 0) + 1, batch: kept.batch, text }, stringBytes(text));
    return { answer: { outcome: 'written', workflow: JSON.parse(text) }, isStored: true };
  }

  async #readAll(asked: readonly { readonly id: string; readonly once: string | undefined }[]): Promise<Reading[]> {
    const { schema } = this.#tables;
    type Found = Record<'id' | 'revision' | 'batch' | 'workflow', string> & Record<'repeated' | 'reserved', boolean>;
    const rows = await this.#tables.query<Found>(
      `SELECT id, revision, batch, workflow, (reserved_until > clock_timestamp()) IS TRUE AS reserved,
        (SELECT true FROM ${schema}.workflow_keys AS used
          WHERE used.workflow = id AND key = ($2::text[])[array_position($1, id)]) IS TRUE AS repeated
      FROM ${schema}.workflows WHERE id = ANY($1::text[])`,
      [asked.map(({ id }) => id), asked.map(({ once }) => once ?? null)],
    );
    const byId = new Map(rows.map((row) => [row.id, row]));
    return asked.map(({ id }) => {
      const found = byId.get(id);
      if (found === undefined) return { row: undefined };
      const row = { revision: Number(found.revision), batch: Number(found.batch), text: found.workflow };
      return { row, isRepeated: found.repeated, isReserved: found.reserved };
    });
  }

  /** The new revision makes other writers read the row, and so find the reservation. false: another writer has one. */
  async #reserve(id: string): Promise<boolean> {
    const { schema } = this.#tables;
    const rows = await this.#tables.query(
      `UPDATE ${schema}.workflows
      SET revision = revision + 1, reserved_until = clock_timestamp() + interval '${RESERVED_MS} ms'
      WHERE id = (SELECT id FROM ${schema}.workflows
        WHERE id = $1 AND (reserved_until > clock_timestamp()) IS NOT TRUE FOR NO KEY UPDATE SKIP LOCKED) RETURNING id`,
      [id],
    );
    return rows.length > 0;
  }

  /** Resolves to the time at which each change was stored. undefined: it was not. */
  async #commitAll(commits: readonly Commit[]): Promise<(number | undefined)[]> {
    const { text, values } = commitStatement(this.#tables.schema, timeOf(this.#now), commits);
    const rows = await this.#tables.query<{ id: string; now: string }>(text, values);
    const times = new Map(rows.map(({ id, now }) => [id, Number(now)]));
    return commits.map(({ kept }) => times.get(kept.workflow.id));
  }
}

/** The statement has only the parts that its changes need, since PostgreSQL plans it at each call. */
function commitStatement(schema: string, now: string, commits: readonly Commit[]): { text: string; values: unknown[] } {
  const values: unknown[] = [];
  /** A table expression. `columns`: the name and type of each. */
  const table = (name: string, columns: Readonly<Record<string, string>>, rows: readonly unknown[][]): string => {
    const arrays = Object.values(columns).map((type, i) => `$${values.push(rows.map((row) => row[i]))}::${type}[]`);
    return `unnest(${arrays.join(', ')}) AS ${name} (${Object.keys(columns).join(', ')})`;
  };
  const given = (some: readonly Commit[]): string => table('given', GIVEN, some.map(givenRow));
  const text = `head || CASE WHEN starts THEN ',"startedAt":' || now ELSE '' END || ',"updatedAt":' || now || '}'`;
  const parts = [`clock AS MATERIALIZED (SELECT ${now} AS now)`];
  const stored: string[] = [];

  const updates = commits.filter(({ before }) => before !== undefined);
  if (updates.length > 0) {
    // A locked row counts as a conflict, so that it delays no other workflow, and two batches cannot deadlock.
    parts.push(`locked AS MATERIALIZED (
      SELECT given.* FROM ${given(updates)}, LATERAL (SELECT FROM ${schema}.workflows WHERE id = given.id
        AND sha256(convert_to(revision || ' ' || batch || ' ' || workflow, 'UTF8')) = decode(expected, 'hex')
        FOR NO KEY UPDATE SKIP LOCKED) AS unchanged
    ), updated AS (
      UPDATE ${schema}.workflows SET workflow = ${text}, revision = revision + 1, reserved_until = NULL,
        batch = new_batch, type = new_type, is_over = ended, is_hidden = hidden, look_at = least(look_at, now + check_in),
        started_at = CASE WHEN starts THEN now ELSE started_at END
      FROM locked, clock
      WHERE workflows.id = locked.id AND workflows.id = ANY($1) RETURNING locked.id
    )`);
    stored.push('TABLE updated');
  }
  const inserts = commits.filter(({ before }) => before === undefined);
  if (inserts.length > 0) {
    parts.push(`inserted AS (
      INSERT INTO ${schema}.workflows (id, type, is_over, is_hidden, started_at, look_at, batch, revision, workflow)
      SELECT id, new_type, ended, hidden, now, now + least(check_in, ${FIRST_CHECK_MS}), new_batch, 1, ${text}
      FROM ${given(inserts)}, clock ORDER BY id ON CONFLICT DO NOTHING RETURNING id
    )`);
    stored.push('TABLE inserted');
  }
  parts.push(`stored AS (${stored.join(' UNION ALL ')})`);

  /** Adds a part for the rows of those changes that were stored. */
  const add = (
    name: string,
    columns: Readonly<Record<string, string>>,
    rowsOf: (commit: Commit) => readonly unknown[][],
    statement: (from: string) => string,
  ): void => {
    const rows = commits.flatMap((commit) => rowsOf(commit).map((row) => [commit.kept.workflow.id, ...row]));
    if (rows.length === 0) return;
    const from = `${table('item', { id: 'text', ...columns }, rows)} WHERE item.id IN (TABLE stored)`;
    parts.push(`${name} AS (${statement(from)})`);
  };
  add(
    'logged',
    { number: 'integer', entry: 'text' },
    ({ kept, change: { entries = [] } }) =>
      entries.map((entry, i) => [kept.workflow.entries - entries.length + i + 1, entry]),
    (from) => `INSERT INTO ${schema}.workflow_log SELECT id, number, now, entry FROM clock, ${from}`,
  );
  add(
    'used',
    { key: 'text' },
    ({ change: { once } }) => (once === undefined ? [] : [[once]]),
    (from) => `INSERT INTO ${schema}.workflow_keys SELECT id, key FROM ${from}`,
  );
  add(
    'forgotten',
    { key: 'text' },
    ({ change: { once, forgets = [] } }) => forgets.filter((key) => key !== once).map((key) => [key]),
    (from) => `DELETE FROM ${schema}.workflow_keys WHERE (workflow, key) IN (SELECT id, key FROM ${from})`,
  );
  add(
    'submitted',
    { unique_key: 'text', submission: 'text' },
    ({ change: { submission } }) => (submission === undefined ? [] : [[submission.unique ?? null, submission.text]]),
    (from) => `INSERT INTO ${schema}.workflow_submissions SELECT id, unique_key, submission FROM ${from}
      ON CONFLICT (workflow) DO UPDATE SET submission = excluded.submission`,
  );
  return { text: `WITH ${parts.join(', ')} SELECT id, now FROM stored, clock`, values };
}

const GIVEN = {
  id: 'text',
  expected: 'text',
  head: 'text',
  new_batch: 'bigint',
  new_type: 'text',
  ended: 'boolean',
  hidden: 'boolean',
  starts: 'boolean',
  check_in: 'bigint',
};

function givenRow({ before, kept: { workflow, batch }, head, change }: Commit): unknown[] {
  return [
    workflow.id,
    before === undefined ? null : hash('sha256', `${before.revision} ${before.batch} ${before.text}`),
    head,
    batch,
    workflow.type,
    isOver(workflow.status),
    workflow.isHidden === true,
    workflow.startedAt === NOW,
    change.checkInMs ?? null,
  ];
}
