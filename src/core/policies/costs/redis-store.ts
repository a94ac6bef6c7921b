// The CostStore on Redis. record-cost.lua writes what it reads.
import type { Redis } from 'ioredis';
import { cursorPages } from '../../../base/cursor-pages.js';
import { inBatches } from '../../../base/in-batches.js';
import { pairs } from '../../../base/redis/fields.js';
import { jsonForLua } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { CoreKeys } from '../../catalog.js';
import type { Amounts } from '../budgets/contract.js';
import {
  type Charge,
  type CostRow,
  type Dimension,
  estimateIn,
  forDay,
  rowOf,
  SPLIT_BUCKETS,
  totalOf,
} from './rules.js';
import { bucketOf, type Splits, sha1, type Usage, withSplits } from './splits.js';
import type { CostStore, DayQuery, StepCostRow, TaskCostRow } from './store.js';

/** Tasks per command, so that a large tree does not block Redis. */
const PAGE_SIZE = 1000;
export const ROW_ID_LENGTH = 12;
const DAY_LENGTH = 'YYYY-MM-DD'.length;

/** Savings are summed like usage, under their unit with this prefix. No unit contains a colon. */
const SAVED = 'saved:';

type StoredSums = Readonly<Record<string, string>>;

/** The charge as record_cost() takes it. */
export function chargeForLua(charge: Charge): string {
  const { saved = {}, ...row } = rowOf(charge);
  const savings = Object.entries(saved).map(([unit, amount]) => [SAVED + unit, amount]);
  const used = { ...row.used, ...Object.fromEntries(savings) };
  const { task, id, isOpen, innerStep } = charge;
  return jsonForLua({
    ...row,
    used,
    task,
    id,
    is_open: isOpen,
    estimate: JSON.stringify(estimateIn(charge)),
    inner_step: innerStep,
    step_label: charge.stepLabel,
    step_group: forDay(charge).step,
  });
}

export class RedisCostStore implements CostStore {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;

  constructor(redis: Redis, keys: CoreKeys) {
    this.#redis = redis;
    this.#keys = keys;
  }

  async ofTasks(root: string, tasks: readonly string[]): Promise<ReadonlyMap<string, Amounts>> {
    const costs = new Map<string, Amounts>();
    for (const some of inBatches(tasks, PAGE_SIZE))
      for (const rows of await this.#rows(root, some)) costs.set(rows[0]!.task, totalOf(rows));
    return costs;
  }

  ofRoot(root: string): Promise<readonly TaskCostRow[]> {
    return this.#listed(root, this.#keys.spenders(root));
  }

  async ofSteps(root: string): Promise<readonly StepCostRow[]> {
    return (await this.#listed(root, this.#keys.spendingSteps(root))).map(toStepRow);
  }

  /** The rows of the hash fields that a list names. Their `task` is the field. */
  async #listed(root: string, list: string): Promise<TaskCostRow[]> {
    const rows: TaskCostRow[] = [];
    for (let from = 0; ; from += PAGE_SIZE) {
      const tasks = await withStoreErrors(() => this.#redis.lrange(list, from, from + PAGE_SIZE - 1));
      if (tasks.length > 0) for (const ofTask of await this.#rows(root, tasks)) rows.push(...ofTask);
      if (tasks.length < PAGE_SIZE) return rows;
    }
  }

  async ofDay(day: string, query?: DayQuery): Promise<readonly CostRow[]> {
    const rows = new Map<string, CostRow>();
    for (const [name, sums] of await withStoreErrors(() => this.#scan(this.#keys.dayCosts(day))))
      rows.set(sha1(name).slice(0, ROW_ID_LENGTH), toRow(day, name, JSON.parse(sums)));
    return query === undefined ? [...rows.values()] : withSplits(rows, query, this.#splits(day));
  }

  /** The fields of a hash. A field may be returned twice. */
  async #scan(key: string): Promise<[string, string][]> {
    const fields: [string, string][] = [];
    for await (const flat of cursorPages((cursor) => this.#redis.hscan(key, cursor, 'COUNT', PAGE_SIZE)))
      for (const pair of pairs(flat)) fields.push(pair);
    return fields;
  }

  #splits(day: string): Splits {
    const [redis, keys] = [this.#redis, this.#keys];
    return {
      async covered(dimension, rows) {
        const covered: (Usage | undefined)[] = [];
        for (const some of inBatches(rows, PAGE_SIZE)) {
          const fields = some.map((row) => row + dimension);
          const stored = await withStoreErrors(() => redis.hmget(keys.daySplits(day), ...fields));
          covered.push(...stored.map((json) => (json === null ? undefined : toUsage(JSON.parse(json)))));
        }
        return covered;
      },
      async *parts(dimension, wanted) {
        for (const bucket of wanted === undefined ? Array(SPLIT_BUCKETS).keys() : [bucketOf(wanted)]) {
          const key = keys.daySplitBucket(day, bucket, dimension);
          const values = await withStoreErrors(async () =>
            wanted === undefined ? redis.hgetall(key) : { [wanted]: (await redis.hget(key, wanted)) ?? '{}' },
          );
          yield Object.entries(values).flatMap(([value, json]) =>
            Object.entries<StoredSums>(JSON.parse(json)).map(([row, sums]) => ({ row, value, ...toUsage(sums) })),
          );
        }
      },
    };
  }

  /** The rows of each task that has any. */
  async #rows(root: string, tasks: readonly string[]): Promise<TaskCostRow[][]> {
    const stored = await withStoreErrors(() => this.#redis.hmget(this.#keys.taskCosts(root), ...tasks));
    return stored.flatMap((json, i) => (json === null ? [] : [rowsOfTask(tasks[i]!, json)]));
  }
}

/** Converts one field of the hash of a root's costs. */
export function rowsOfTask(task: string, json: string): TaskCostRow[] {
  const sums = JSON.parse(json) as Record<string, StoredSums>;
  const rowOf = (dated: string): TaskCostRow =>
    Object.assign(toRow(dated.slice(0, DAY_LENGTH), dated.slice(DAY_LENGTH), sums[dated]!), { task });
  return Object.keys(sums).map(rowOf);
}

/** The field of a step is '<task> <step>'. */
export function toStepRow(row: TaskCostRow): StepCostRow {
  const space = row.task.indexOf(' ');
  return { ...row, task: row.task.slice(0, space), innerStep: row.task.slice(space + 1) };
}

export function toRow(day: string, name: string, sums: StoredSums): CostRow {
  const [capability, stored] = JSON.parse(name) as [string, Dimension[] | object];
  // cjson writes an empty list as {}.
  const dimensions = Array.isArray(stored) ? stored : [];
  return { day, capability, dimensions, ...toUsage(sums) };
}

function toUsage(sums: StoredSums): Usage {
  const used: [string, number][] = [];
  const saved: [string, number][] = [];
  for (const [unit, sum] of Object.entries(sums)) {
    if (unit.startsWith(SAVED)) saved.push([unit.slice(SAVED.length), Number(sum)]);
    else used.push([unit, Number(sum)]);
  }
  return { used: Object.fromEntries(used), ...(saved.length > 0 && { saved: Object.fromEntries(saved) }) };
}
