// The in-memory CostStore. It lives only as long as the process, so costs do not expire.
import type { Amounts } from '../budgets/contract.js';
import { valueIn } from './report.js';
import {
  addAmounts,
  addSavings,
  type Charge,
  type CostRow,
  type Dimension,
  type Estimate,
  EVERY_DIMENSION,
  estimateIn,
  forDay,
  MAX_SPLIT_DIMENSIONS,
  REPEAT_WINDOW_MS,
  ROWS_PER_STAGE,
  rowOf,
  STAGES,
  stepRowOf,
  taskRowOf,
  totalOf,
  VALUES_PER_BUCKET,
} from './rules.js';
import { bucketOf, type Usage, withSplits } from './splits.js';
import type { CostStore, DayQuery, StepCostRow, TaskCostRow } from './store.js';

type Rows = Map<string, CostRow>;

interface Day {
  readonly rows: Rows;
  /** The distinct values of each dimension. */
  readonly values: Map<string, Set<string>>;
  /** By dimension. */
  readonly splits: Map<string, Split>;
}

interface Split {
  /** By bucket, then by value. */
  readonly buckets: Map<number, Map<string, Rows>>;
  readonly covered: Rows;
}

export class MemoryCostStore implements CostStore {
  /** By root, then by task. */
  readonly #roots = new Map<string, Map<string, Rows>>();
  /** By root, then by JSON of the task and its inner step. */
  readonly #steps = new Map<string, Map<string, Rows>>();
  readonly #days = new Map<string, Day>();
  /** The times of recent charges, oldest first. */
  readonly #recent = new Map<string, number>();
  /** The times of open charges. */
  readonly #open = new Map<string, number>();
  /** Those of the recent and open charges that are estimates. */
  readonly #estimates = new Map<string, Estimate>();

  /** Marks a charge as counted. false: it was counted before. */
  mark(charge: Charge): boolean {
    if (Object.keys(charge.used).length === 0) return true;
    for (const [mark, at] of this.#recent) {
      if (at > charge.at - REPEAT_WINDOW_MS) break;
      this.#recent.delete(mark);
      this.#estimates.delete(mark);
    }
    const mark = `${charge.task}:${charge.id}`;
    if (this.#recent.has(mark) || this.#open.has(mark)) return false;
    (charge.isOpen ? this.#open : this.#recent).set(mark, charge.at);
    const estimate = estimateIn(charge);
    if (estimate !== undefined) this.#estimates.set(mark, estimate);
    return true;
  }

  /** The field `estimate` of a budget that has counted this charge before. */
  estimateOf({ task, id }: Charge): { estimate?: Estimate } {
    const estimate = this.#estimates.get(`${task}:${id}`);
    return estimate === undefined ? {} : { estimate };
  }

  /** For the budget store. false: the charge was recorded before, and must not be added to the budget either. */
  record(charge: Charge): boolean {
    if (Object.keys(charge.used).length === 0) return true;
    if (!this.mark(charge)) return false;
    const row = rowOf(charge);
    const tasks = entry(this.#roots, charge.root, () => new Map());
    const ofTask = entry(tasks, charge.task, () => new Map());
    add(ofTask, taskRowOf(charge));
    if (charge.innerStep !== undefined) {
      const steps = entry(this.#steps, charge.root, () => new Map());
      add(
        entry(steps, JSON.stringify([charge.task, charge.innerStep]), () => new Map()),
        stepRowOf(charge),
      );
    }
    const day = entry(this.#days, row.day, () => ({ rows: new Map(), values: new Map(), splits: new Map() }));
    const whole = rowOf(forDay(charge));
    const fitted = storedAs(day, whole);
    for (const [name, value] of fitted.dimensions)
      if (value !== false) entry(day.values, name, () => new Set()).add(value);
    add(day.rows, fitted);
    for (const [name, value] of whole.dimensions)
      if (value !== false && valueIn(fitted, name) === false) addToSplit(day, fitted, name, value);
    return true;
  }

  /** For the budget store. */
  close(task: string, id: string): void {
    const mark = `${task}:${id}`;
    const at = this.#open.get(mark);
    if (this.#open.delete(mark)) this.#recent.set(mark, at!);
  }

  async ofTasks(root: string, tasks: readonly string[]): Promise<ReadonlyMap<string, Amounts>> {
    const costs = new Map<string, Amounts>();
    for (const task of tasks) {
      const rows = this.#roots.get(root)?.get(task);
      if (rows !== undefined) costs.set(task, totalOf([...rows.values()]));
    }
    return costs;
  }

  async ofRoot(root: string): Promise<readonly TaskCostRow[]> {
    const tasks = [...(this.#roots.get(root) ?? [])];
    return tasks.flatMap(([task, rows]) => [...rows.values()].map((row) => ({ ...row, task })));
  }

  async ofSteps(root: string): Promise<readonly StepCostRow[]> {
    return [...(this.#steps.get(root) ?? [])].flatMap(([name, rows]) => {
      const [task, innerStep] = JSON.parse(name) as [string, string];
      return [...rows.values()].map((row) => ({ ...row, task, innerStep }));
    });
  }

  async ofDay(day: string, query?: DayQuery): Promise<readonly CostRow[]> {
    const stored = this.#days.get(day);
    if (stored === undefined || query === undefined) return [...(stored?.rows.values() ?? [])];
    const usageOf = ({ used, saved }: CostRow): Usage => ({ used, ...(saved && { saved }) });
    return withSplits(stored.rows, query, {
      covered: async (dimension, rows) => rows.map((row) => stored.splits.get(dimension)?.covered.get(row)),
      async *parts(dimension, wanted) {
        for (const values of stored.splits.get(dimension)?.buckets.values() ?? []) {
          const some = [...values].filter(([value]) => value === (wanted ?? value));
          yield some.flatMap(([value, rows]) => [...rows].map(([row, sums]) => ({ row, value, ...usageOf(sums) })));
        }
      },
    });
  }
}

const nameOf = ({ day, capability, dimensions }: CostRow): string => JSON.stringify([day, capability, dimensions]);

function entry<Key, Value>(map: Map<Key, Value>, key: Key, create: () => NoInfer<Value>): Value {
  if (!map.has(key)) map.set(key, create());
  return map.get(key)!;
}

function add(rows: Rows, row: CostRow): void {
  const name = nameOf(row);
  const sum = rows.get(name);
  rows.set(name, { ...row, used: addAmounts(sum?.used ?? {}, row.used), ...addSavings(sum, row) });
}

function addToSplit({ splits }: Day, row: CostRow, dimension: string, value: string): void {
  const isFull = splits.size - Number(splits.has('tenant')) >= MAX_SPLIT_DIMENSIONS;
  if (isFull && dimension !== 'tenant' && !splits.has(dimension)) return;
  const { buckets, covered } = entry(splits, dimension, () => ({ buckets: new Map(), covered: new Map() }));
  const values = entry(buckets, bucketOf(value), () => new Map());
  if (!values.has(value) && values.size >= VALUES_PER_BUCKET) return;
  add(
    entry(values, value, () => new Map()),
    row,
  );
  add(covered, row);
}

/** The row under which a day sums `row`. A crowded day omits the dimensions with the most values first. */
function storedAs({ rows, values }: Day, row: CostRow): CostRow {
  const stage = Math.min(STAGES, Math.floor(rows.size / ROWS_PER_STAGE));
  const width = ([name, value]: Dimension): number => (value === false ? -1 : (values.get(name)?.size ?? 0));
  let fitted = row;
  for (let omitted = 1; omitted <= stage && !rows.has(nameOf(fitted)); omitted++) {
    if (omitted === STAGES) return { ...row, dimensions: [[EVERY_DIMENSION, false]] };
    const widths = fitted.dimensions.map(width);
    const widest = widths.indexOf(Math.max(...widths));
    fitted = { ...row, dimensions: fitted.dimensions.map((one, i) => (i === widest ? [one[0], false] : one)) };
  }
  return fitted;
}
