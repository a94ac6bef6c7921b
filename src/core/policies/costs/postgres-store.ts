// The store of charges in PostgreSQL: one row per charge, and the latest limits of each budget.
import { z } from 'zod';
import { waitForAll } from '../../../base/async/wait-for-all.js';
import { partitionOf } from '../../../base/partitions.js';
import type { Postgres } from '../../../base/postgres/client.js';
import type { Feature, Tables, Version } from '../../../base/postgres/tables.js';
import { storableJson } from '../../../base/postgres/text.js';
import { Conditions } from '../../ledger/conditions.js';
import { flusher } from '../../ledger/flusher.js';
import { type Applied, drainer, type Outbox } from '../../ledger/outbox.js';
import type { Amounts } from '../budgets/contract.js';
import { type Charge, type CostRow, DAY_MS, dayOf, ESTIMATED, KEPT_DAYS, stepPath, totalOf } from './rules.js';
import type { DayQuery, StoredCharge, TreeRecord } from './store.js';

const VERSIONS: readonly Version[] = [
  (schema) => `
    CREATE TABLE ${schema}.charges (
      root text, id text, PRIMARY KEY (root, id),
      task text NOT NULL, at timestamptz NOT NULL, day date NOT NULL, capability text NOT NULL,
      step text, inner_step text, step_group text, model text, tenant text, labels jsonb,
      used jsonb NOT NULL, saved jsonb
    );
    CREATE INDEX ON ${schema}.charges (day);
    CREATE INDEX ON ${schema}.charges (tenant, day) WHERE tenant IS NOT NULL;
    CREATE INDEX ON ${schema}.charges USING gin (labels jsonb_path_ops) WHERE labels IS NOT NULL;
    CREATE TABLE ${schema}.budgets (root text PRIMARY KEY, at timestamptz NOT NULL, fields jsonb NOT NULL);
    CREATE INDEX ON ${schema}.budgets (at)`,
];

export const CHARGE_TABLES: Feature = {
  name: 'charges',
  versions: VERSIONS,
  // An agent stores the charges of a budget before it continues.
  agents: {
    charges: ['SELECT', 'INSERT'],
    budgets: ['SELECT', 'INSERT', 'UPDATE'],
  },
};

const sums = z.record(z.string(), z.number());
const name = z.string().max(1000);
/** What budget-common.lua adds to the outbox. */
const pendingCharge = z.object({
  root: name,
  charge: z
    .object({
      task: name,
      id: name,
      at: z.number().min(0).max(Date.UTC(9999, 0)),
      capability: z.string(),
      step: z.string().optional(),
      innerStep: z.string().optional(),
      stepLabel: z.string().optional(),
      model: z.string().optional(),
      tenant: name.optional(),
      labels: z.record(z.string(), z.string()).optional(),
      used: sums,
      saved: sums.optional(),
    })
    .optional(),
  /** The fields of the budget's hash after the change, if it has limits. */
  budget: z.record(z.string(), z.string()).optional(),
});
type PendingCharge = z.infer<typeof pendingCharge>;

const EXPIRE_BATCH_SIZE = 5000;
const PAGE = 1000;
const COLUMNS: Readonly<Record<string, string>> = { step: 'step_group', model: 'model', tenant: 'tenant' };

/** One row for each unit of a charge's usage and savings. */
const AMOUNTS = `LATERAL (
  SELECT 'used' AS kind, key AS unit, value::numeric AS amount FROM jsonb_each_text(used)
  UNION ALL SELECT 'saved', key, value::numeric FROM jsonb_each_text(saved)) AS amounts`;
const SUMS = `jsonb_object_agg(unit, amount) FILTER (WHERE kind = 'used') AS used,
  jsonb_object_agg(unit, amount) FILTER (WHERE kind = 'saved') AS saved`;

/** Every charge, and the limits of budgets. They arrive through the outbox. */
export class ChargeStore {
  readonly #tables: Tables;
  /** By partition. */
  readonly #drainers: readonly (() => Promise<void>)[];
  readonly #flushers: readonly (() => Promise<void>)[];

  /** @internal */
  constructor(postgres: Postgres, outboxes: readonly Outbox[]) {
    this.#tables = postgres.tables(CHARGE_TABLES);
    this.#drainers = outboxes.map((outbox) => drainer(outbox, 'charges', pendingCharge, (all) => this.#insert(all)));
    this.#flushers = this.#drainers.map((drain) => flusher(drain));
  }

  /** Stores what is in the outbox of this root's partition, or of all partitions. */
  async drain(root?: string): Promise<void> {
    await waitForAll(ofPartition(this.#drainers, root).map((drain) => drain()));
  }

  /** The same for a writer: it waits only briefly, and never rejects. */
  async flush(root?: string): Promise<void> {
    await Promise.all(ofPartition(this.#flushers, root).map((flush) => flush()));
  }

  async #insert(entries: readonly Applied<PendingCharge>[]): Promise<void> {
    const { schema } = this.#tables;
    const charges: object[] = [];
    const budgets = new Map<string, object>();
    for (const { value, micros } of entries) {
      const { root, charge, budget: fields } = value;
      const at = new Date(micros / 1000).toISOString().replace('Z', `${micros % 1000}`.padStart(3, '0').concat('Z'));
      if (fields !== undefined) budgets.set(root, { root, at, fields });
      if (charge === undefined) continue;
      const { task, id, step, innerStep, stepLabel } = charge;
      const derived = {
        day: dayOf(charge.at),
        inner_step: innerStep,
        step_group: stepPath(step, stepLabel ?? innerStep),
      };
      // After a loss of Redis, a task may use the id of an earlier charge again.
      charges.push({ ...charge, ...derived, root, id: `${task} ${id} ${charge.at}`, at });
    }
    // Concurrent writers lock rows in the same order.
    await this.#tables.query(
      `WITH stored AS (
         INSERT INTO ${schema}.charges SELECT * FROM jsonb_populate_recordset(NULL::${schema}.charges, $1)
         ORDER BY root, id ON CONFLICT DO NOTHING)
       INSERT INTO ${schema}.budgets AS old SELECT * FROM jsonb_populate_recordset(NULL::${schema}.budgets, $2)
       ORDER BY root
       ON CONFLICT (root) DO UPDATE SET at = excluded.at, fields = excluded.fields WHERE excluded.at > old.at`,
      [storableJson(charges), storableJson([...budgets.values()])],
    );
  }

  /** The stored charges of a day that match the query, summed by its grouping. The rows have no other dimension. */
  async ofDay(day: string, { by, labels, tenant }: DayQuery): Promise<readonly CostRow[]> {
    const where = new Conditions();
    where.add(`day = ${where.parameter(day)}`);
    where.addOwner(tenant, labels);
    const key = by.startsWith('label:') ? `labels ->> ${where.parameter(by.slice('label:'.length))}` : COLUMNS[by];
    const rows = await this.#tables.query<Sums & { capability: string; value: string | null; estimated: boolean }>(
      `SELECT capability, value, estimated, ${SUMS} FROM (
         SELECT ${by === 'capability' ? 'capability' : "''"} AS capability, ${key ?? 'NULL'}::text AS value,
           labels ->> '${ESTIMATED}' IS NOT NULL AS estimated, kind, unit, sum(amount) AS amount
         FROM ${this.#tables.schema}.charges, ${AMOUNTS} WHERE ${where.sql} GROUP BY 1, 2, 3, 4, 5) AS sums
       GROUP BY 1, 2, 3`,
      where.values,
    );
    return rows.map(({ capability, value, estimated, ...rest }) => ({
      day,
      capability,
      dimensions: Object.entries({
        ...(value !== null && { [by]: value }),
        ...(estimated && { [`label:${ESTIMATED}`]: 'true' }),
      }),
      ...sumsOf(rest),
    }));
  }

  /**
   * Drains first. `since`: when the root was submitted, in ms on the Redis clock, because an expired root may have had
   * the same id. Default: when its budget was opened.
   */
  async record(root: string, since?: number): Promise<TreeRecord | undefined> {
    await this.drain(root);
    const { schema } = this.#tables;
    const [budget] = await this.#tables.query<{ fields: Record<string, string> }>(
      `SELECT fields FROM ${schema}.budgets WHERE root = $1 AND at >= $2`,
      [root, new Date(since ?? 0)],
    );
    const group = 'task, day, capability, step, inner_step, model, tenant, labels';
    const rows = await this.#tables.query<Sums & { spender: Omit<Charge, 'used'> }>(
      `SELECT jsonb_strip_nulls(jsonb_build_object('task', task, 'at', (day - date '1970-01-01')::bigint * ${DAY_MS},
           'capability', capability, 'step', step, 'innerStep', inner_step, 'model', model, 'tenant', tenant,
           'labels', labels)) AS spender, ${SUMS}
       FROM (
         SELECT ${group}, kind, unit, sum(amount) AS amount, min(at) AS first FROM ${schema}.charges, ${AMOUNTS}
         WHERE root = $1 AND at >= $2 GROUP BY ${group}, kind, unit) AS sums
       GROUP BY ${group} ORDER BY min(first)`,
      [root, new Date(since ?? Number(budget?.fields.since ?? 0))],
    );
    if (budget === undefined && rows.length === 0) return undefined;
    const charges = rows.map(({ spender, ...rest }) => ({ ...spender, root, id: '', ...sumsOf(rest) }));
    const fields = { ...budget?.fields };
    for (const [unit, amount] of Object.entries(totalOf(charges))) {
      fields[`recorded:${unit}`] = String(amount);
      // The budget also counts the charges of processes without PostgreSQL.
      fields[`spent:${unit}`] = String(Math.max(amount, Number(fields[`spent:${unit}`] ?? 0)));
    }
    return { fields, charges };
  }

  /** Those of the roots whose budgets have been charged, raised or refused. */
  async budgeted(roots: readonly string[]): Promise<readonly string[]> {
    const text = `SELECT root FROM ${this.#tables.schema}.budgets WHERE root = ANY($1)`;
    return (await this.#tables.query<{ root: string }>(text, [roots])).map(({ root }) => root);
  }

  /** The stored charges of a tenant, in pages, oldest day first. */
  async *ofTenant(tenant: string): AsyncGenerator<readonly StoredCharge[]> {
    for (let last = { day: '-infinity', root: '', id: '' }; ;) {
      const rows = await this.#tables.query<{ charge: StoredCharge }>(
        `SELECT jsonb_strip_nulls(to_jsonb(charges)) AS charge FROM ${this.#tables.schema}.charges
         WHERE tenant = $1 AND day >= $2 AND (day, root, id) > ($2, $3, $4) ORDER BY day, root, id LIMIT ${PAGE}`,
        [tenant, last.day, last.root, last.id],
      );
      if (rows.length === 0) return;
      yield rows.map(({ charge }) => charge);
      last = rows.at(-1)!.charge;
    }
  }

  async delete(charges: readonly StoredCharge[]): Promise<void> {
    await this.#tables.query(
      `DELETE FROM ${this.#tables.schema}.charges WHERE (root, id) IN (SELECT * FROM unnest($1::text[], $2::text[]))`,
      [charges.map(({ root }) => root), charges.map(({ id }) => id)],
    );
  }

  /** Removes the labels and the names of steps from the charges of a tree. Their amounts still count. */
  async anonymize(root: string): Promise<void> {
    await this.drain(root);
    await this.#tables.query(
      `UPDATE ${this.#tables.schema}.charges SET step = NULL, inner_step = NULL, step_group = NULL,
         labels = CASE WHEN labels ? $2 THEN jsonb_build_object($2, labels -> $2) END
       WHERE root = $1`,
      [root, ESTIMATED],
    );
  }

  /** Deletes the stored limits of a root's budget. */
  async forgetBudget(root: string): Promise<void> {
    await this.#tables.query(`DELETE FROM ${this.#tables.schema}.budgets WHERE root = $1`, [root]);
  }

  /** Deletes some charges that are older than KEPT_DAYS. true: more may remain. */
  async expire(now: number): Promise<boolean> {
    const { schema } = this.#tables;
    const remove = async (table: string, condition: string): Promise<boolean> => {
      const removed = await this.#tables.query(
        `DELETE FROM ${schema}.${table} WHERE ctid = ANY(ARRAY(
           SELECT ctid FROM ${schema}.${table} AS old WHERE ${condition} LIMIT ${EXPIRE_BATCH_SIZE}
           FOR UPDATE SKIP LOCKED)) RETURNING 1`,
        [dayOf(now - (KEPT_DAYS + 1) * DAY_MS)],
      );
      return removed.length === EXPIRE_BATCH_SIZE;
    };
    // A budget that is still in use needs all its charges.
    const isUnused = `NOT EXISTS (SELECT FROM ${schema}.budgets WHERE root = old.root)`;
    return (
      (await remove('budgets', 'at < $1 ORDER BY at')) || remove('charges', `day < $1 AND ${isUnused} ORDER BY day`)
    );
  }
}

interface Sums {
  readonly used: Amounts;
  readonly saved: Amounts | null;
}

const sumsOf = ({ used, saved }: Sums): Pick<CostRow, 'used' | 'saved'> => ({ used, ...(saved && { saved }) });

/** The item of a root's partition, or all items. */
const ofPartition = <Item>(items: readonly Item[], root: string | undefined): readonly Item[] =>
  root === undefined ? items : [items[partitionOf(root)] ?? items[0]!];
