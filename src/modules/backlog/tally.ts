// Counts what a repair has selected and changed, and decides when it stops.
import type { Task } from '../../core/tasks/contract.js';
import { MAX_REFUSALS, type RepairReport } from './contract.js';

export type Verdict = 'changed' | 'skipped' | { readonly code: string; readonly why: string };

export interface TallyOptions {
  readonly isDryRun: boolean;
  /** The maximum number of tasks to change. */
  readonly limit?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly onProgress?: ((done: number, of: number) => void) | undefined;
}

type Counted = Pick<Task, 'id' | 'status'>;

export class Tally {
  readonly report: RepairReport;
  readonly #options: TallyOptions;
  /** By selected task: whether it was changed. */
  readonly #selected = new Map<string, boolean>();
  readonly #size: number;
  #done = 0;

  /** `size`: the number of tasks to examine. */
  constructor(options: TallyOptions, { until, schedules, size }: { until: number; schedules: string[]; size: number }) {
    this.#options = options;
    this.#size = size;
    this.report = {
      dry_run: options.isDryRun,
      until: new Date(until).toISOString(),
      selected: 0,
      changed: 0,
      states: {},
      skipped: 0,
      refused: 0,
      refusals: [],
      left: 0,
      schedules,
    };
  }

  get isAborted(): boolean {
    return this.#options.signal?.aborted === true;
  }

  /** How many more tasks may be changed. */
  get room(): number {
    return this.isAborted ? 0 : (this.#options.limit ?? Number.POSITIVE_INFINITY) - this.report.changed;
  }

  select(tasks: readonly Counted[]): void {
    for (const { id } of tasks) this.#selected.set(id, false);
    this.report.selected += tasks.length;
    this.report.left += tasks.length;
  }

  /** Returns each task once. */
  unselected<T extends Counted>(tasks: readonly T[]): T[] {
    const byId = new Map(tasks.map((task) => [task.id, task]));
    return [...byId.values()].filter(({ id }) => !this.#selected.has(id));
  }

  hasChanged(id: string): boolean {
    return this.#selected.get(id) === true;
  }

  /** Records one verdict for each of these selected tasks. */
  add(tasks: readonly Counted[], verdicts: readonly Verdict[]): void {
    const { report } = this;
    for (const [i, { id, status }] of tasks.entries()) {
      const verdict = verdicts[i]!;
      this.#selected.set(id, verdict === 'changed');
      report.left -= 1;
      report[typeof verdict === 'string' ? verdict : 'refused'] += 1;
      if (verdict === 'changed') report.states[status] = (report.states[status] ?? 0) + 1;
      else if (verdict !== 'skipped' && report.refused <= MAX_REFUSALS) report.refusals.push({ task: id, ...verdict });
    }
  }

  advance(examined: number): void {
    this.#done += examined;
    this.#options.onProgress?.(this.#done, Math.max(this.#done, this.#size));
  }
}
