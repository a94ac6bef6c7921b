// The journal in PostgreSQL. Writers append to the stream in Redis, so that they do not depend on PostgreSQL, and this
// store copies the stream. It copies entries unchanged, so that earlier exports remain valid anchors. After Redis has
// lost entries, its chain has restarted, and all further entries are sealed again to continue the chain here.
import type { Postgres, Query } from '../../base/postgres/client.js';
import type { Feature, Tables, Version } from '../../base/postgres/tables.js';
import { storableJson } from '../../base/postgres/text.js';
import { Conditions } from '../ledger/conditions.js';
import { flusher } from '../ledger/flusher.js';
import { coalesced } from '../ledger/outbox.js';
import {
  type Chain,
  ChainWalk,
  compareIds,
  erasedContent,
  erasureOf,
  type Head,
  hashOf,
  isErasable,
  type Link,
  type OnProgress,
  readPlace,
  reseal,
  saltOf,
  toEntry,
  type Verdict,
} from './chain.js';
import { isDecision, ownerOf, type PendingDecision } from './decisions.js';
import type { RedisJournal } from './redis-store.js';
import { OF_AGENTS, OF_LETTERS } from './search.js';
import type { Journal, JournalEntry, JournalFilter, JournalRead, NewJournalEntry } from './store.js';

// `text`, `hash` and `content` are the record. The other columns are derived from them, for searching.
const VERSIONS: readonly Version[] = [
  (schema) => `
    CREATE TABLE ${schema}.journal (
      ms bigint, sequence bigint, PRIMARY KEY (ms, sequence),
      source text NOT NULL UNIQUE, n bigint, text text NOT NULL, hash text, content text, is_kept boolean NOT NULL,
      actor text COLLATE "C" NOT NULL, action text COLLATE "C" NOT NULL, object text COLLATE "C" NOT NULL,
      is_decision boolean NOT NULL, tenant text, labels jsonb
    );
    CREATE INDEX ON ${schema}.journal (actor, ms, sequence);
    CREATE INDEX ON ${schema}.journal (action, ms, sequence);
    CREATE INDEX ON ${schema}.journal (object, ms, sequence);
    CREATE INDEX ON ${schema}.journal (ms, sequence) WHERE is_decision;
    CREATE INDEX ON ${schema}.journal (tenant, ms, sequence) WHERE tenant IS NOT NULL;
    CREATE INDEX ON ${schema}.journal USING gin (labels jsonb_path_ops) WHERE labels IS NOT NULL;
    CREATE TABLE ${schema}.journal_head (state jsonb NOT NULL);
    INSERT INTO ${schema}.journal_head VALUES ('{"id": "0-0", "trimmed": 0}')`,
  // PostgreSQL refuses to update a published table that has neither a key nor this setting.
  (schema) => `ALTER TABLE ${schema}.journal_head REPLICA IDENTITY FULL`,
];

export const JOURNAL_TABLES: Feature = {
  name: 'journal',
  versions: VERSIONS,
  agents: {
    journal: [],
    journal_head: [],
  },
};

/** The only row of journal_head. Its lock serializes all writers. */
interface State {
  /** The id of the last entry. */
  id: string;
  head?: Head;
  /** The number of the last entry that was removed. */
  trimmed: number;
  /** The last entry that was read from Redis. */
  copied?: Pick<Link, 'id' | 'hash'>;
  isResealing?: boolean;
}

const PAGE = 1000;
/** Longer values are truncated in the columns, because an index entry holds at most 2,700 bytes. */
const MAX_INDEXED = 600;
const MAX_BIGINT = 2n ** 63n - 1n;

export class PostgresJournal implements Journal, Chain {
  readonly #tables: Tables;
  readonly #stream: RedisJournal;
  /** The hash of the stream's head when this process last copied it. */
  #copiedHash: string | undefined;

  constructor(postgres: Postgres, stream: RedisJournal) {
    this.#tables = postgres.tables(JOURNAL_TABLES);
    this.#stream = stream;
  }

  async append(entry: NewJournalEntry): Promise<JournalEntry> {
    const appended = await this.#stream.append(entry);
    await this.flush();
    return appended;
  }

  decide(decision: PendingDecision): Promise<void> {
    return this.#stream.decide(decision);
  }

  readonly drain = coalesced(async () => {
    try {
      await this.#stream.drain();
    } finally {
      // Also while another partition is unavailable.
      await this.#copy();
    }
  });

  readonly flush = flusher(async () => {
    if (await this.#stream.mayRead.get()) await this.drain();
  });

  async #copy(): Promise<void> {
    const head = await this.#stream.head();
    if (head === undefined || head.hash === this.#copiedHash) return;
    for (let count = PAGE; count === PAGE;) {
      const { copied } = await this.#state(this.#tables.query);
      // If Redis no longer has the last copied entry, its ids may have restarted, so the whole stream is compared.
      const [same] = copied === undefined ? [] : await this.#stream.page({ before: nextId(copied.id), limit: 1 });
      const after = same !== undefined && same.id === copied?.id && same.hash === copied.hash ? same.id : '0-0';
      const links = await this.#stream.page({ after, limit: PAGE });
      if (links.length === 0) break;
      const trimmed = await this.#stream.trimmed();
      await this.#tables.transaction((query) => this.#insert(query, links, trimmed));
      await this.#stream.markCopied(links.at(-1)!.id);
      count = links.length;
    }
    this.#copiedHash = head.hash;
  }

  async #insert(query: Query, links: readonly Link[], trimmed: number): Promise<void> {
    const { schema } = this.#tables;
    const state = await this.#state(query, 'FOR UPDATE');
    const found = await query<{ source: string }>(`SELECT source FROM ${schema}.journal WHERE source = ANY($1)`, [
      links.flatMap(sourcesOf),
    ]);
    const known = new Set(found.map(({ source }) => source));
    const rows: object[] = [];
    for (const link of links) {
      const sources = sourcesOf(link);
      const [source] = sources;
      if (!sources.some((one) => known.has(one))) rows.push(rowOf(chained(state, link, trimmed), source));
      known.add(source);
    }
    const { id, hash } = links.at(-1)!;
    await query(`INSERT INTO ${schema}.journal SELECT * FROM jsonb_populate_recordset(NULL::${schema}.journal, $1)`, [
      storableJson(rows),
    ]);
    await query(`UPDATE ${schema}.journal_head SET state = $1`, [storableJson({ ...state, copied: { id, hash } })]);
  }

  async #state(query: Query, lock = ''): Promise<State> {
    const [row] = await query<{ state: State }>(`SELECT state FROM ${this.#tables.schema}.journal_head ${lock}`);
    return row!.state;
  }

  async read(read: JournalRead): Promise<readonly JournalEntry[]> {
    await this.#catchUp();
    return (await this.#page(read)).map(toEntry);
  }

  async #catchUp(): Promise<void> {
    await this.#stream.flush();
    await this.#copy();
  }

  async #page({ after, before, limit, filter = {} }: JournalRead): Promise<Link[]> {
    const where = conditionsOf(filter);
    const bound = after ?? before;
    if (bound !== undefined) {
      const parts = bound.split('-').map((part) => (BigInt(part) > MAX_BIGINT ? MAX_BIGINT : BigInt(part)));
      const [ms, sequence] = [parts[0], parts[1] ?? 0].map((part) => where.parameter(String(part)));
      where.add(`(ms, sequence) ${after === undefined ? '<' : '>'} (${ms}, ${sequence})`);
    }
    const order = after === undefined ? 'DESC' : 'ASC';
    const rows = await this.#tables.query<Link & { hash: string | null; content: string | null }>(
      `SELECT ms || '-' || sequence AS id, text, hash, content, is_kept AS "isKept" FROM ${this.#tables.schema}.journal
       WHERE ${where.sql} ORDER BY ms ${order}, sequence ${order} LIMIT ${where.parameter(limit)}`,
      where.values,
    );
    const links = rows.map((row) => ({ ...row, hash: row.hash ?? undefined, content: row.content ?? undefined }));
    return after === undefined ? links.reverse() : links;
  }

  async eraseCopies(tenant: string, owns: (entry: JournalEntry) => Promise<boolean>): Promise<void> {
    await this.#catchUp();
    for (let [after, size] = ['0-0', PAGE]; size === PAGE;) {
      const page = await this.#page({ after, limit: PAGE, filter: { of: 'decisions' } });
      [after, size] = [page.at(-1)?.id ?? after, page.length];
      const isOwn = await Promise.all(page.map((link) => isErasable(link) && owns(toEntry(link))));
      const own = page.filter((_, i) => isOwn[i]);
      if (own.length === 0) continue;
      await this.#tables.query(
        `UPDATE ${this.#tables.schema}.journal
         SET content = erased.content, source = erased.content::jsonb ->> 'source', tenant = NULL, labels = NULL
         FROM unnest($1::text[], $2::text[]) AS erased (salt, content) WHERE source = erased.salt`,
        [own.map(saltOf), own.map((link) => erasedContent(link, tenant))],
      );
    }
  }

  async expire(before: number): Promise<boolean> {
    // An entry that remained in Redis could be copied again.
    if (await this.#stream.expire(before)) return true;
    const { schema } = this.#tables;
    return this.#tables.transaction(async (query) => {
      const state = await this.#state(query, 'FOR UPDATE');
      const removed = await query<{ n: string | null }>(
        `DELETE FROM ${schema}.journal WHERE (ms, sequence) IN
           (SELECT ms, sequence FROM ${schema}.journal WHERE ms < $1 ORDER BY ms, sequence LIMIT ${PAGE}) RETURNING n`,
        [before],
      );
      const trimmed = Math.max(state.trimmed, ...removed.map(({ n }) => Number(n)));
      await query(`UPDATE ${schema}.journal_head SET state = $1`, [{ ...state, trimmed }]);
      return removed.length === PAGE;
    });
  }

  async head(): Promise<Head | undefined> {
    await this.#catchUp();
    return (await this.#state(this.#tables.query)).head;
  }

  async verify(anchors: readonly Head[] = [], onProgress?: OnProgress): Promise<Verdict> {
    const walk = new ChainWalk(await this.head(), anchors);
    await walk.follow(this.links(onProgress));
    return walk.end((await this.#state(this.#tables.query)).trimmed);
  }

  async *links(onProgress?: OnProgress): AsyncGenerator<Link> {
    await this.#catchUp();
    const [total] = await this.#tables.query<{ count: string }>(`SELECT count(*) FROM ${this.#tables.schema}.journal`);
    let read = 0;
    for (let after = '0-0'; ;) {
      const page = await this.#page({ after, limit: PAGE });
      read += page.length;
      onProgress?.(read, Number(total!.count));
      yield* page;
      if (page.length < PAGE) return;
      after = page.at(-1)!.id;
    }
  }
}

/**
 * What identifies an entry of the stream, and what does once its copy is erased. A decision may be appended again after
 * Redis is restored from a backup.
 */
function sourcesOf(link: Link): [string, ...string[]] {
  const salt = saltOf(link);
  if (salt !== undefined) return [salt, hashOf(salt)];
  return [erasureOf(link)?.source ?? `${link.id} ${link.hash?.slice(0, 64)}`];
}

const nextId = (id: string): string => id.replace(/\d+$/, (sequence) => `${Number(sequence) + 1}`);

/** The entry as it continues the chain. Updates `state`. `trimmed`: as RedisJournal.trimmed(). */
function chained(state: State, link: Link, trimmed: number): Link {
  const { head } = state;
  state.id = compareIds(link.id, state.id) > 0 ? link.id : nextId(state.id);
  if (head === undefined && link.isKept) return { ...link, id: state.id };
  const n = readPlace(link.text)?.n;
  if (head === undefined) state.trimmed = Math.min(trimmed, (n ?? 1) - 1);
  else if (n !== undefined && n <= head.n) state.isResealing = true;
  const sealed = state.isResealing ? reseal(head, link) : link;
  const place = readPlace(sealed.text);
  if (place !== undefined) state.head = { n: place.n, hash: sealed.hash ?? '' };
  return { ...sealed, id: state.id, isKept: false };
}

function rowOf(link: Link, source: string): object {
  const { id, text, hash, content, isKept } = link;
  const [ms, sequence] = id.split('-');
  const entry = toEntry(link);
  const [actor, action, object] = [entry.actor, entry.action, entry.object].map((one) => one.slice(0, MAX_INDEXED));
  const derived = { n: readPlace(text)?.n, actor, action, object, is_decision: isDecision(entry), ...ownerOf(entry) };
  return { ms, sequence, source, text, hash, content, is_kept: isKept, ...derived };
}

/** Selects the entries that matches() in search.ts accepts, and with an `object` or `labels` all those about dead letters. */
function conditionsOf({ actor, action, object, of, since, until, tenant, labels }: JournalFilter): Conditions {
  const where = new Conditions();
  const fits = (column: string, wanted: string): string =>
    wanted.endsWith('*')
      ? `${column} LIKE ${where.parameter(`${wanted.slice(0, -1).replace(/[\\%_]/g, '\\$&')}%`)}`
      : `${column} = ${where.parameter(wanted.slice(0, MAX_INDEXED))}`;
  if (actor !== undefined) where.add(fits('actor', actor));
  if (action !== undefined) where.add(fits('action', action));
  if (object !== undefined) where.add(`(${fits('object', object)} OR ${fits('action', `${OF_LETTERS}*`)})`);
  if (of === 'decisions') where.add('is_decision');
  if (of === 'agents') where.add(`action = ANY(${where.parameter([...OF_AGENTS])})`);
  if (of === 'operators') where.add(`action <> ALL(${where.parameter([...OF_AGENTS])})`);
  if (since !== undefined) where.add(`ms >= ${where.parameter(since)}`);
  if (until !== undefined) where.add(`ms < ${where.parameter(until)}`);
  where.addOwner(tenant, labels, of === 'decisions' ? undefined : `action LIKE '${OF_LETTERS}%'`);
  return where;
}
