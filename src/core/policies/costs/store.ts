// The interface of the cost store.

import type { LabelFilter } from '../../ledger/conditions.js';
import type { Amounts } from '../budgets/contract.js';
import type { Charge, CostRow } from './rules.js';

export interface TaskCostRow extends CostRow {
  readonly task: string;
}

export interface StepCostRow extends TaskCostRow {
  readonly innerStep: string;
}

/** The grouping and the filters of a report. */
export interface DayQuery {
  readonly by: string;
  readonly labels: LabelFilter;
  readonly tenant?: string | undefined;
}

/**
 * Reads costs. The budget store writes them, in the same atomic step as the root's usage, so the rows of a root add up
 * to the `spent` of its budget. They are in the root's partition, and expire 30 days after the root's last charge.
 * With PostgreSQL they are deleted with the tree, and the charges of a day are in the ChargeStore instead.
 */
export interface CostStore {
  /** What each of these tasks of a root has reported itself. Tasks that reported nothing are absent. */
  ofTasks(root: string, tasks: readonly string[]): Promise<ReadonlyMap<string, Amounts>>;
  /** The rows of all tasks of a root, with all their dimensions. */
  ofRoot(root: string): Promise<readonly TaskCostRow[]>;
  /** Divides the rows of ofRoot() for which isInSteps() holds among the steps of the handlers. */
  ofSteps(root: string): Promise<readonly StepCostRow[]>;
  /**
   * The rows of a day over all roots. Several rows may have the same dimensions. With `query`, the rows of a crowded day
   * have the dimensions that it needs, and may lack usage that does not match it.
   */
  ofDay(day: string, query?: DayQuery): Promise<readonly CostRow[]>;
}

/** What PostgreSQL has of a tree. */
export interface TreeRecord {
  /** The fields of its budget, named as in budgets/keys.ts. */
  readonly fields: Readonly<Record<string, string>>;
  /** Its charges. Those that agree in spender and day are summed. */
  readonly charges: readonly Charge[];
}

/** A row of the table of charges, by the names of its columns. */
export type StoredCharge = { readonly root: string; readonly id: string; readonly day: string };
