// Brings the working copy in Redis and the table in PostgreSQL into agreement, in turns that hold a lock in PostgreSQL.

import { inBatches } from '../../../base/in-batches.js';
import type { Postgres, Query } from '../../../base/postgres/client.js';
import type { Feature, Tables, Version } from '../../../base/postgres/tables.js';
import { KINDS, type KindDeclaration } from './kinds.js';
import { isInSync, isNewerInRedis, type SavedItem } from './rules.js';
import type { Kind } from './store.js';
import { lostData, type Settled, type Turn, type WorkingCopy } from './working-copy.js';

const VERSIONS: readonly Version[] = [
  // The row of a removed item stays, without a value, since a Redis backup may still have the item.
  (schema) => `
    CREATE TABLE ${schema}.configuration (
      kind text NOT NULL,
      name text NOT NULL,
      value text,
      revision bigint NOT NULL,
      PRIMARY KEY (kind, name)
    );
    CREATE INDEX ON ${schema}.configuration (kind, revision)`,
];

export const CONFIGURATION_TABLES: Feature = {
  name: 'configuration',
  versions: VERSIONS,
  // It holds the API keys. Managers save the changes that agents may make in Redis.
  agents: {
    configuration: [],
  },
};
/** Items per script call, which keeps a call below a few ms. */
const BATCH = 200;
/** How often a batch is read again because another process changed one of its items. */
const MAX_TRIES = 5;

/** The names to compare, by kind. Items that were saved since the last check of their kind are always compared. */
export type Wanted = ReadonlyMap<Kind, ReadonlySet<string>>;

export interface Compared {
  /** The revisions of the compared items, by `<kind> <name>`. */
  readonly revisions: ReadonlyMap<string, number>;
  readonly hasRestored: boolean;
}

interface Work {
  readonly query: Query;
  readonly turn: Turn;
  readonly latest: Map<Kind, number>;
  readonly revisions: Map<string, number>;
  hasRestored: boolean;
}

export class Comparer {
  readonly #copy: WorkingCopy;
  readonly #tables: Tables;
  readonly #table: string;

  constructor(copy: WorkingCopy, postgres: Postgres) {
    this.#copy = copy;
    this.#tables = postgres.tables(CONFIGURATION_TABLES);
    this.#table = `${postgres.schema}.configuration`;
  }

  compare(wanted: Wanted): Promise<Compared> {
    const kinds = [...wanted.keys()];
    return this.#tables.transaction(async (query) => {
      // With one turn at a time, revisions are committed in their order.
      await query('SELECT pg_advisory_xact_lock(hashtextextended($1, 0))', [`muster ${this.#table}`]);
      const turn = await this.#copy.beginTurn();
      const checked = await this.#copy.checks(kinds);
      const rows = await query<{ kind: Kind; latest: string | null; missed: string[] }>(
        `SELECT k.kind,
           (SELECT max(revision) FROM ${this.#table} c WHERE c.kind = k.kind) AS latest,
           ARRAY(SELECT name FROM ${this.#table} c WHERE c.kind = k.kind AND c.revision > k.since) AS missed
         FROM unnest($1::text[], $2::bigint[]) AS k (kind, since)`,
        [kinds, checked],
      );
      const latest = new Map(rows.map((row) => [row.kind, Number(row.latest)]));
      const work: Work = { query, turn, latest, revisions: new Map(), hasRestored: false };
      for (const { kind, missed } of rows)
        for (const names of inBatches([...new Set([...wanted.get(kind)!, ...missed])], BATCH))
          for (let tries = 1; !(await this.#compareItems(work, kind, names)); tries++)
            if (tries === MAX_TRIES) throw lostData();
      // Before the commit: if that fails, the bases are ahead of PostgreSQL, and the items are saved again.
      await this.#copy.endTurn(turn, latest);
      return { revisions: work.revisions, hasRestored: work.hasRestored };
    });
  }

  async #compareItems(work: Work, kind: Kind, names: readonly string[]): Promise<boolean> {
    const { query, turn, latest, revisions } = work;
    const { isFinal } = KINDS[kind] as KindDeclaration;
    const rows = await query<{ name: string; value: string | null; revision: string }>(
      `SELECT name, value, revision FROM ${this.#table} WHERE kind = $1 AND name = ANY($2)`,
      [kind, names],
    );
    const saved = new Map<string, SavedItem>(
      rows.map(({ name, value, revision }) => [name, { name, value: value ?? undefined, revision: Number(revision) }]),
    );
    const settled: Settled[] = [];
    const saves: Settled[] = [];
    for (const item of await this.#copy.read(kind, names)) {
      const row = saved.get(item.name);
      let revision = row?.revision ?? 0;
      if (isInSync(item, row?.revision)) {
        revisions.set(`${kind} ${item.name}`, revision);
        continue;
      }
      if (isNewerInRedis(item, row, isFinal)) {
        revision = Math.max(turn.at, item.changedAt ?? 0, latest.get(kind)! + 1);
        latest.set(kind, revision);
        saves.push({ item, revision });
      } else if (row!.value === item.value) settled.push({ item, revision });
      else {
        settled.push({ item, revision, restore: row! });
        work.hasRestored = true;
      }
      revisions.set(`${kind} ${item.name}`, revision);
    }
    if (saves.length > 0) await this.#save(query, kind, saves);
    return settled.length + saves.length === 0 || this.#copy.settle(kind, turn, [...settled, ...saves]);
  }

  async #save(query: Query, kind: Kind, saves: readonly Settled[]): Promise<void> {
    await query(
      `INSERT INTO ${this.#table} SELECT $1, * FROM unnest($2::text[], $3::text[], $4::bigint[])
       ON CONFLICT (kind, name) DO UPDATE SET value = excluded.value, revision = excluded.revision`,
      [
        kind,
        saves.map(({ item }) => item.name),
        saves.map(({ item }) => item.value ?? null),
        saves.map(({ revision }) => revision),
      ],
    );
  }

  /** Reads a whole kind, without the lock, for the names that seem to differ. */
  async scan(kind: Kind): Promise<{ readonly differing: readonly string[]; readonly total: number }> {
    const text = `SELECT name, revision FROM ${this.#table} WHERE kind = $1`;
    const rows = await this.#tables.query<{ name: string; revision: string }>(text, [kind]);
    const revisions = new Map(rows.map(({ name, revision }) => [name, Number(revision)]));
    const all = new Set([...revisions.keys(), ...(await this.#copy.names(kind))]);
    const differing: string[] = [];
    for (const names of inBatches([...all], BATCH))
      for (const item of await this.#copy.read(kind, names))
        if (!isInSync(item, revisions.get(item.name))) differing.push(item.name);
    return { differing, total: all.size };
  }
}
