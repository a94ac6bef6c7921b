// The interface of the cost store.
import type { Amounts } from '../budgets/contract.js';
import type { CostRow } from './rules.js';

export interface TaskCostRow extends CostRow {
  readonly task: string;
}

export interface StepCostRow extends TaskCostRow {
  readonly innerStep: string;
}

/**
 * Reads costs. The budget store writes them, in the same atomic step as the root's usage, so the rows of a root add up
 * to the `spent` of its budget. They are in the root's partition, and expire 30 days after the root's last charge.
 */
export interface CostStore {
  /** What each of these tasks of a root has reported itself. Tasks that reported nothing are absent. */
  ofTasks(root: string, tasks: readonly string[]): Promise<ReadonlyMap<string, Amounts>>;
  /** The rows of all tasks of a root, with all their dimensions. */
  ofRoot(root: string): Promise<readonly TaskCostRow[]>;
  /** Divides the rows of ofRoot() for which isInSteps() holds among the steps of the handlers. */
  ofSteps(root: string): Promise<readonly StepCostRow[]>;
  /** The rows of a day over all roots. Several rows may have the same dimensions. */
  ofDay(day: string): Promise<readonly CostRow[]>;
}
