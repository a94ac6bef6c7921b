// The ConversationStore on PostgreSQL. Each method is one statement.
//
// Invariant: a statement changes turns only after it has locked their conversation at the revision that it has read.
// If another statement came first, it changes nothing and is repeated.
import type { Postgres, Query } from '../../../base/postgres/client.js';
import { type Feature, type Tables, timeOf, type Version } from '../../../base/postgres/tables.js';
import type { Conversation, Turn, TurnState } from './contract.js';
import {
  aboutText,
  type ConversationRecord,
  conversationFrom,
  filterDigest,
  outcomeText,
  pageOf,
  previousOf,
  requestText,
  type TurnRecord,
  turnFrom,
} from './records.js';
import type { ConversationStoreOptions } from './redis-store.js';
import type {
  Appending,
  ConversationName,
  ConversationQuery,
  ConversationStore,
  NewTurn,
  TurnChange,
  TurnQuery,
} from './store.js';

// Times are Unix times in ms. `owner` is a digest. JSON is stored as text, since jsonb reorders fields and refuses NUL.
const VERSIONS: readonly Version[] = [
  (schema) => `
    CREATE TABLE ${schema}.conversations (
      id text COLLATE "C" PRIMARY KEY,
      chat text NOT NULL,
      tenant text,
      owner text NOT NULL,
      about text NOT NULL,
      started bigint NOT NULL,
      updated bigint NOT NULL,
      retention bigint NOT NULL,
      turns integer NOT NULL,
      open_turns integer NOT NULL,
      revision bigint NOT NULL
    );
    CREATE INDEX ON ${schema}.conversations (updated, id);
    CREATE INDEX ON ${schema}.conversations (chat, updated, id);
    CREATE INDEX ON ${schema}.conversations (tenant, updated, id) WHERE tenant IS NOT NULL;
    CREATE INDEX ON ${schema}.conversations (owner, updated, id);
    CREATE INDEX ON ${schema}.conversations (id) WHERE open_turns > 0;
    CREATE INDEX ON ${schema}.conversations ((updated + retention)) WHERE open_turns = 0;
    CREATE TABLE ${schema}.conversation_turns (
      conversation text COLLATE "C" REFERENCES ${schema}.conversations ON DELETE CASCADE,
      number integer,
      task text COLLATE "C" NOT NULL,
      at bigint NOT NULL,
      state text NOT NULL,
      replaced boolean NOT NULL,
      request text NOT NULL,
      outcome text NOT NULL,
      PRIMARY KEY (conversation, number),
      UNIQUE (task, conversation)
    );
    CREATE INDEX ON ${schema}.conversation_turns (conversation, number) WHERE NOT replaced;
    CREATE INDEX ON ${schema}.conversation_turns (conversation, number) WHERE state = 'open'`,
];

export const CONVERSATION_TABLES: Feature = {
  name: 'conversations',
  versions: VERSIONS,
  agents: {
    conversations: ['SELECT', 'INSERT', 'UPDATE', 'DELETE'],
    conversation_turns: ['SELECT', 'INSERT', 'UPDATE'],
  },
};

// The driver returns a bigint as a string.
const CONVERSATION = 'id, about, turns, revision::float8, started::float8, updated::float8, retention::float8';
const TURN = 'number, at::float8, state, replaced, request, outcome';
const ID_PAGE = 1000;

/** The values of the first five columns. */
const namesOf = (name: ConversationName, title: string): unknown[] => [
  name.id,
  name.chat,
  name.tenant ?? null,
  filterDigest('owner', name.owner),
  aboutText(name, title),
];

export class PostgresConversationStore implements Omit<ConversationStore, 'onChange'> {
  readonly #tables: Tables;
  readonly #conversations: string;
  readonly #turns: string;
  readonly #notify: (id: string) => void;
  readonly #options: ConversationStoreOptions;

  /** `notify` is called after each change. */
  constructor(postgres: Postgres, notify: (id: string) => void, options: ConversationStoreOptions = {}) {
    this.#tables = postgres.tables(CONVERSATION_TABLES);
    this.#conversations = `${postgres.schema}.conversations`;
    this.#turns = `${postgres.schema}.conversation_turns`;
    this.#notify = notify;
    this.#options = options;
  }

  get #now(): string {
    return timeOf(this.#options.now);
  }

  /** Whether the locked conversation `known` is still as the statement has read it. */
  get #isUnchanged(): string {
    return `known.revision = (SELECT revision FROM ${this.#conversations} WHERE id = $1)`;
  }

  async append(name: ConversationName, turn: NewTurn, { title, retentionMs, replaces }: Appending): Promise<Turn> {
    const texts = [turn.task, requestText(turn), outcomeText({ answer: turn.answer })];
    const values = [...namesOf(name, title), Math.round(retentionMs), replaces ?? null, ...texts];
    for (;;) {
      const [row] = await this.#tables.query<TurnRecord & { written: boolean }>(
        `WITH existing AS (
          SELECT ${TURN} FROM ${this.#turns} WHERE task = $8 AND conversation = $1
        ), locked AS (
          INSERT INTO ${this.#conversations} AS known
          SELECT $1, $2, $3, $4, $5, at, at, $6, 1, 1, 1 FROM (SELECT ${this.#now} AS at) AS clock
          WHERE NOT EXISTS (SELECT FROM existing)
          ON CONFLICT (id) DO UPDATE SET updated = excluded.updated, retention = excluded.retention,
            turns = known.turns + 1, open_turns = known.open_turns + 1, revision = known.revision + 1
          WHERE ${this.#isUnchanged}
          RETURNING turns, updated
        ), older AS (
          UPDATE ${this.#turns} SET replaced = true FROM locked
          WHERE conversation = $1 AND number >= $7::bigint AND NOT replaced
        ), added AS (
          INSERT INTO ${this.#turns} SELECT $1, turns, $8, updated, 'open', false, $9, $10 FROM locked RETURNING ${TURN}
        )
        SELECT *, true AS written FROM added UNION ALL SELECT *, false FROM existing`,
        values,
      );
      if (row?.written) this.#notify(name.id);
      if (row !== undefined) return turnFrom(row);
    }
  }

  async change(id: string, number: number, from: TurnState, change: TurnChange): Promise<Turn | undefined> {
    const opened = Number(change.state === 'open') - Number(from === 'open');
    const values = [id, number, from, change.state, outcomeText(change), opened];
    for (;;) {
      const [row] = await this.#tables.query<TurnRecord & { written: boolean }>(
        `WITH existing AS (
          SELECT ${TURN} FROM ${this.#turns} WHERE conversation = $1 AND number = $2::bigint
        ), locked AS (
          UPDATE ${this.#conversations} AS known
          SET updated = ${this.#now}, open_turns = open_turns + $6, revision = revision + 1
          WHERE id = $1 AND ${this.#isUnchanged} AND EXISTS (SELECT FROM existing WHERE state = $3)
          RETURNING id
        ), changed AS (
          UPDATE ${this.#turns} SET state = $4, outcome = $5 FROM locked
          WHERE conversation = $1 AND number = $2::bigint RETURNING ${TURN}
        )
        SELECT *, true AS written FROM changed
        UNION ALL SELECT *, false FROM existing WHERE NOT EXISTS (SELECT FROM locked)`,
        values,
      );
      if (row?.written) this.#notify(id);
      if (row === undefined || row.written || row.state !== from) return row && turnFrom(row);
    }
  }

  async #selectConversations(selection: string, values: readonly unknown[]): Promise<Conversation[]> {
    const text = `SELECT ${CONVERSATION} FROM ${this.#conversations} AS one WHERE ${selection}`;
    return (await this.#tables.query<ConversationRecord>(text, values)).map(conversationFrom);
  }

  async #selectTurns(selection: string, values: readonly unknown[]): Promise<Turn[]> {
    const text = `SELECT ${TURN} FROM ${this.#turns} WHERE conversation = $1 AND ${selection}`;
    return (await this.#tables.query<TurnRecord>(text, values)).map(turnFrom);
  }

  async find(id: string) {
    return (await this.#selectConversations('id = $1', [id]))[0];
  }

  async turnOf(id: string, task: string) {
    return (await this.#selectTurns('task = $2', [id, task]))[0];
  }

  async turns(id: string, { before = Number.MAX_SAFE_INTEGER, limit, withReplaced = false }: TurnQuery) {
    // Given a known limit, the planner expects a conversation to have fewer turns, and reads and sorts all of them.
    const latest = 'ORDER BY number DESC LIMIT (SELECT $3::integer)';
    const selection = `number < $2::bigint ${withReplaced ? '' : 'AND NOT replaced'} ${latest}`;
    return (await this.#selectTurns(selection, [id, before, limit])).reverse();
  }

  openTurns(id: string) {
    return this.#selectTurns("state = 'open' ORDER BY number", [id]);
  }

  async *withOpenTurns(): AsyncGenerator<readonly string[]> {
    for (let after: string | undefined = ''; after !== undefined;) {
      const rows: { id: string }[] = await this.#tables.query(
        `SELECT id FROM ${this.#conversations} WHERE open_turns > 0 AND id > $1 ORDER BY id LIMIT $2`,
        [after, ID_PAGE],
      );
      yield rows.map(({ id }) => id);
      after = rows[ID_PAGE - 1]?.id;
    }
  }

  async list(query: ConversationQuery) {
    const { chat = null, tenant = null, owner, limit } = query;
    const [updated, id] = previousOf(query) ?? [Number.MAX_SAFE_INTEGER, ''];
    const found = await this.#selectConversations(
      `($1::text IS NULL OR chat = $1) AND ($2::text IS NULL OR tenant = $2) AND ($3::text IS NULL OR owner = $3)
      AND (updated, id) < ($4, $5) ORDER BY one.updated DESC, id DESC LIMIT $6`,
      [chat, tenant, owner === undefined ? null : filterDigest('owner', owner), updated, id, limit + 1],
    );
    return pageOf(found, limit);
  }

  async #delete(selection: string, values: readonly unknown[]): Promise<number> {
    const text = `DELETE FROM ${this.#conversations} WHERE ${selection} RETURNING id`;
    const deleted = await this.#tables.query<{ id: string }>(text, values);
    for (const { id } of deleted) this.#notify(id);
    return deleted.length;
  }

  async delete(id: string) {
    return (await this.#delete('id = $1', [id])) === 1;
  }

  sweep(limit: number) {
    const expired = `SELECT id FROM ${this.#conversations}
      WHERE open_turns = 0 AND updated + retention <= ${this.#now}
      ORDER BY updated + retention LIMIT $1 FOR UPDATE SKIP LOCKED`;
    return this.#delete(`id = ANY (ARRAY(${expired}))`, [limit]);
  }

  /**
   * Copies a conversation from another store in one transaction, unless it changes there meanwhile. If processes with
   * and without PostgreSQL have both written to it, the turns that are missing here follow the others.
   */
  async adopt(
    conversation: Conversation,
    source: Pick<ConversationStore, 'find'>,
    pages: () => AsyncIterable<readonly Turn[]>,
  ) {
    const { id, revision } = conversation;
    const [started, updated] = [conversation.started_at, conversation.updated_at].map(Date.parse) as [number, number];
    return this.#tables.transaction(async (query) => {
      await query(
        `INSERT INTO ${this.#conversations} AS known VALUES ($1, $2, $3, $4, $5, $6, $7, $8, 0, 0, $9)
        ON CONFLICT (id) DO UPDATE SET
          updated = greatest(known.updated, excluded.updated), revision = greatest(known.revision + 1, excluded.revision)`,
        [
          ...namesOf(conversation, conversation.title),
          started,
          updated,
          Date.parse(conversation.expires_at) - updated,
          revision,
        ],
      );
      for await (const turns of pages()) await this.#copyTurns(query, id, turns);
      await query(
        `UPDATE ${this.#conversations} SET (turns, open_turns) = (
          SELECT count(*), count(*) FILTER (WHERE state = 'open') FROM ${this.#turns} WHERE conversation = $1
        ) WHERE id = $1`,
        [id],
      );
      // Checked while the row is locked, so that a conversation that was moved and then deleted does not return.
      if ((await source.find(id))?.revision === revision) return true;
      await query('ROLLBACK');
      return false;
    });
  }

  async #copyTurns(query: Query, id: string, turns: readonly Turn[]): Promise<void> {
    await query(
      `WITH given AS (
        SELECT * FROM unnest($2::text[], $3::bigint[], $4::text[], $5::boolean[], $6::text[], $7::text[])
        WITH ORDINALITY AS one (task, at, state, replaced, request, outcome, position)
      ), merged AS (
        UPDATE ${this.#turns} AS known SET replaced = known.replaced OR given.replaced,
          state = CASE known.state WHEN 'open' THEN given.state ELSE known.state END,
          outcome = CASE known.state WHEN 'open' THEN given.outcome ELSE known.outcome END
        FROM given WHERE known.task = given.task AND conversation = $1
      )
      INSERT INTO ${this.#turns}
      SELECT $1, latest + row_number() OVER (ORDER BY position), task, at, state, replaced, request, outcome
      FROM given, (SELECT coalesce(max(number), 0) AS latest FROM ${this.#turns} WHERE conversation = $1) AS numbers
      WHERE NOT EXISTS (SELECT FROM ${this.#turns} WHERE task = given.task AND conversation = $1)`,
      [
        id,
        turns.map(({ task }) => task),
        turns.map(({ at }) => Date.parse(at)),
        turns.map(({ state }) => state),
        turns.map(({ replaced }) => replaced === true),
        turns.map(requestText),
        turns.map(outcomeText),
      ],
    );
  }
}
