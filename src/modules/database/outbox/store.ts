// The relay's statements on the outbox.
//
// Invariant: one batch is claimed at a time, and it has the first committed rows that nothing blocks. There is no
// cursor, so a row that commits after later ones is in the next batch. A claim is a lease in the rows: no transaction
// stays open during a submission, and nothing depends on a session.
//
// Of the rows that a cap refuses, one is deferred as a probe. Until the probe is delivered, no other row under that cap
// is claimed, so however many there are, they never fill a batch.

import { digestOf } from '../../../base/json/digest.js';
import type { Tables } from '../../../base/postgres/tables.js';
import type { WaitingTask } from '../../../core/ports/outbox.js';
import { type OutboxState, tenantOfRow } from './contract.js';

const MAX_ROWS = 250;
/** The first row of a batch may be larger. */
const MAX_BATCH_BYTES = 16 * 1024 * 1024;
const MAX_COUNTED = 100_000;
const NOW = 'statement_timestamp()';

/** PostgreSQL reads no field of JSON that contains certain escapes, such as \u0000, so all are masked. */
const field = (column: string, name: string): string =>
  String.raw`regexp_replace(${column}::text, '\\u[0-9a-fA-F]{4}', '\\u003f', 'g')::json ->> '${name}'`;
/** The names of the caps over a row, as in capsOver(). Caps refuse only root tasks. */
const CAPS = `CASE WHEN capability IS NOT NULL AND ${field('origin', 'parent')} IS NULL THEN array_remove(ARRAY[
  'capability:' || capability, 'tenant:' || coalesce(${field('options', 'tenant')}, ${field('origin', 'tenant')})
], NULL) ELSE '{}' END`;

export interface ClaimedRow {
  readonly seq: string;
  /** The columns that its writer sets, as JSON. null if they exceed the claim's `maxBytes`. */
  readonly body: string | null;
  /** The columns that identify its task, even if the row is invalid or too large. */
  readonly task: {
    readonly id: string;
    readonly capability: string | null;
    readonly options: unknown;
    readonly origin: unknown;
  };
  /** The names of the caps whose probes would block it. */
  readonly caps: readonly string[];
  readonly bytes: number;
  readonly createdAt: Date;
  /** The time since an earlier claim that may have delivered the row. null if there was none. */
  readonly unsureMs: number | null;
}

/** What happens to a claimed row. */
export type Verdict =
  /** It was delivered, or has become a dead letter. */
  | { readonly kind: 'delete' }
  /** It was not tried, or waits for a probe. */
  | { readonly kind: 'release' }
  /** It is tried again later, and until then the rows of these lanes wait. `isUnsure`: it may have been delivered. */
  | { readonly kind: 'defer'; readonly blocks: readonly string[]; readonly isUnsure: boolean }
  /** A cap has refused it. Like 'defer', but it is tried again sooner, and its cap's lane waits until it is delivered. */
  | { readonly kind: 'probe'; readonly blocks: readonly string[] }
  /** It is invalid and too large for a dead letter, so it stays until an operator acts. */
  | { readonly kind: 'park' };

/** The lanes of rows, as the statement that selects them spells them. The name of a cap is a lane too. */
export const LANES = {
  events: 'events',
  ofKey: (orderKey: string): string => `key ${orderKey}`,
  ofCapability: (capability: string): string => `capability ${capability}`,
};

export class OutboxStore {
  readonly #tables: Tables;
  readonly #table: string;
  /** The rows that can be claimed, without the list of columns. */
  readonly #claimable: string;

  constructor(tables: Tables) {
    this.#tables = tables;
    const table = `${tables.schema}.outbox`;
    this.#table = table;
    const blocked = `SELECT lane FROM ${table}, unnest(blocks) AS lane WHERE retry_at > ${NOW} AND lane IS NOT NULL`;
    const caps = `SELECT lane FROM ${table}, unnest(blocks) AS lane
      WHERE retry_at < 'infinity' AND lane ~ '^(capability|tenant):'`;
    const isCapped = `CASE WHEN retry_at IS NULL AND EXISTS (${caps}) THEN ${CAPS} && ARRAY(${caps}) ELSE false END`;
    // For each order key, the first of its rows that waits for a probe.
    const firstCapped = `SELECT jsonb_object_agg(order_key, seq) FROM (SELECT order_key, min(seq) AS seq FROM ${table}
      WHERE EXISTS (${caps}) AND order_key IS NOT NULL AND ${isCapped} GROUP BY order_key) AS firsts`;
    this.#claimable = `FROM ${table}
      WHERE NOT EXISTS (SELECT FROM ${table} WHERE claimed_until > ${NOW})
        AND (retry_at IS NULL OR retry_at <= ${NOW})
        AND coalesce('key ' || order_key, '') NOT IN (${blocked})
        AND coalesce('capability ' || capability, 'events') NOT IN (${blocked})
        AND NOT ${isCapped}
        AND (retry_at IS NOT NULL OR coalesce(seq < ((${firstCapped}) ->> order_key)::bigint, true))
      ORDER BY seq`;
  }

  /** Only reads, so that an idle relay writes nothing to the application's database. */
  async hasWork(): Promise<boolean> {
    return (await this.#tables.query(`SELECT seq ${this.#claimable} LIMIT 1`)).length > 0;
  }

  /** The name of the database in the RelayStore. It survives a new address and a failover. */
  async databaseName(): Promise<string> {
    const text = `SELECT current_database() AS name,
      coalesce(has_function_privilege(to_regproc('pg_control_system'), 'EXECUTE'), false) AS "showsCluster"`;
    const [database] = await this.#tables.query<{ name: string; showsCluster: boolean }>(text);
    // A hosted server may hide its identifier.
    const [server] = await this.#tables.query<{ id: string | null }>(
      database!.showsCluster
        ? 'SELECT system_identifier::text AS id FROM pg_control_system()'
        : 'SELECT inet_server_addr()::text AS id',
    );
    return digestOf([server!.id, database!.name]);
  }

  /** Those of these tasks that the relay has yet to deliver. */
  async waiting(ids: readonly string[]): Promise<WaitingTask[]> {
    const rows = await this.#tables.query<{ id: string; capability: string }>(
      `SELECT id, capability, options, origin FROM ${this.#table}
       WHERE id = ANY($1::text[]) AND capability IS NOT NULL AND retry_at IS DISTINCT FROM 'infinity'`,
      [ids],
    );
    return rows.map((row) => ({ id: row.id, capability: row.capability, tenant: tenantOfRow(row) }));
  }

  /** Whether the row of this task comes before the row `seq`, and is not parked. */
  async precedes(id: string, seq: string): Promise<boolean> {
    const text = `SELECT FROM ${this.#table} WHERE id = $1 AND seq < $2 AND retry_at IS DISTINCT FROM 'infinity' LIMIT 1`;
    return (await this.#tables.query(text, [id, seq])).length > 0;
  }

  /** `claim`: a new name. Resolves to the rows in their order, or to none while another claim lasts. */
  claim(claim: string, leaseMs: number, maxBytes: number): Promise<ClaimedRow[]> {
    return this.#tables.transaction(async (query) => {
      const [lock] = await query('SELECT pg_try_advisory_xact_lock(hashtextextended($1, 0)) AS taken', [this.#table]);
      if (lock?.taken !== true) return [];
      return query<ClaimedRow>(
        // The statistics often say that the table is empty. Without ANY, the join would then read the batch for each row.
        `WITH batch AS (
           SELECT seq, unsure_since, sum(bytes) OVER (ORDER BY seq) - bytes AS bytes_before
           FROM (SELECT seq, bytes, unsure_since ${this.#claimable} LIMIT ${MAX_ROWS}) AS first_rows
         ), claimed AS (
           UPDATE ${this.#table} AS own
           SET claimed_by = $1, claimed_until = ${NOW} + $2 * interval '1 ms', retry_at = NULL, blocks = NULL,
             unsure_since = coalesce(own.unsure_since, ${NOW})
           FROM batch WHERE own.seq = ANY(ARRAY(SELECT seq FROM batch))
             AND own.seq = batch.seq AND bytes_before < ${MAX_BATCH_BYTES}
           RETURNING own.seq, bytes::float8 AS bytes, created_at AS "createdAt", ${CAPS} AS caps,
             (extract(epoch FROM ${NOW} - batch.unsure_since) * 1000)::float8 AS "unsureMs",
             CASE WHEN bytes <= $3 THEN json_build_object('id', id, 'capability', capability, 'topic', topic,
               'parameters', parameters, 'order_key', order_key, 'options', options, 'origin', origin)::text END AS body,
             json_build_object('id', left(id, 100), 'capability', left(capability, 100),
               'options', CASE WHEN octet_length(options::text) <= $3 THEN options END,
               'origin', CASE WHEN octet_length(origin::text) <= $3 THEN origin END) AS task
         )
         SELECT * FROM claimed ORDER BY seq`,
        [claim, leaseMs, maxBytes],
      );
    });
  }

  /**
   * Ends a claim. If it has expired and another has begun, only the deletions apply. A deferred row waits for as long as
   * it has existed, from 1 to 10 seconds. A probe waits longer if there are many, so that probes leave time for other rows.
   */
  async settle(claim: string, verdicts: ReadonlyMap<ClaimedRow, Verdict>): Promise<void> {
    const deleted: string[] = [];
    const kept: object[] = [];
    for (const [{ seq, unsureMs }, verdict] of verdicts) {
      if (verdict.kind === 'delete') deleted.push(seq);
      else
        kept.push({ seq, ...verdict, is_unsure: unsureMs !== null || (verdict.kind === 'defer' && verdict.isUnsure) });
    }
    await this.#tables.query(
      `WITH deleted AS (DELETE FROM ${this.#table} WHERE seq = ANY($2::bigint[]))
       UPDATE ${this.#table} AS own
       SET claimed_by = NULL, claimed_until = NULL, blocks = kept.blocks,
         unsure_since = CASE WHEN kept.is_unsure THEN own.unsure_since END,
         retry_at = CASE kept.kind WHEN 'park' THEN 'infinity'::timestamptz
           WHEN 'defer' THEN ${NOW} + least(greatest(${NOW} - created_at, interval '1 s'), interval '10 s')
           WHEN 'probe' THEN ${NOW} + interval '2 ms'
             * greatest(250, (SELECT count(*) FROM ${this.#table} WHERE retry_at < 'infinity' AND blocks <> '{}')) END
       FROM json_to_recordset($3::json) AS kept (seq bigint, kind text, blocks text[], is_unsure boolean)
       WHERE own.seq = kept.seq AND own.claimed_by = $1`,
      [claim, deleted, JSON.stringify(kept)],
    );
  }

  /** Parked rows have dead letters, and do not count. undefined: no manager has created the table. */
  async state(): Promise<OutboxState | undefined> {
    const [state] = await this.#tables.query<OutboxState>(
      `SELECT count(*)::int AS rows,
         greatest(0, round(extract(epoch FROM ${NOW} - min(created_at)) * 1000))::float8 AS lag_ms
       FROM (SELECT created_at FROM ${this.#table} WHERE retry_at IS DISTINCT FROM 'infinity'
         ORDER BY seq LIMIT ${MAX_COUNTED}) AS waiting`,
    );
    return state;
  }
}
