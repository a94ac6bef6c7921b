// The repair interface of the task store: corrects audit findings, and redispatches tasks after Redis lost recent
// writes.
import type { ReadyTask } from '../../queue/task/store-types.js';
import type { Run } from '../contract.js';

/**
 * A task whose index entries must be made consistent with its state (modules/views/audit/rules/invariants.ts). The optional fields
 * name further places where it may be listed by mistake.
 */
export interface RepairRequest {
  readonly id: string;
  /** An instance that may be listed as running it. */
  readonly holder?: string;
  /** The digest of a unique key that it may hold. */
  readonly unique?: string;
  /** A limit at which it may hold a slot. */
  readonly slot?: string;
  /** A limit's wait queue that may contain it. */
  readonly line?: string;
  /** A dependency whose list of dependents may be missing it. */
  readonly dependency?: string;
  /** Its message is missing: redispatch it immediately. */
  readonly redispatch?: boolean;
  /** Its dead letter is missing: republish it. */
  readonly letter?: boolean;
  /** It is missing from the index of its root or of a label. */
  readonly indexes?: boolean;
}

export interface RepairAnswer {
  /** What was corrected. Empty if nothing was wrong. */
  readonly done: readonly string[];
  readonly ready: readonly ReadyTask[];
}

type RunCounts = Pick<Run, 'total' | 'done' | 'failed'>;

/** The response to a manager's heartbeat. */
export interface DataLossCheck {
  /** Increases each time Redis was restarted, emptied or lost recent writes. */
  readonly epoch: number;
  /** Set only for the first manager that detects the loss. */
  readonly cause?: 'emptied' | 'rewound' | 'restarted';
  /** Unix ms. If set, this manager must call reconcile() with it until `more` is false. */
  readonly reconcile?: number;
}

/** Corrects the counters of a run. */
export interface RecountRequest {
  readonly run: string;
  /** The counters of the run when its tasks were counted. */
  readonly seen: RunCounts;
  /** The actual counts. */
  readonly counted: RunCounts;
}

/** moved: the counters changed in the meantime, so nothing was corrected. */
export type RecountAnswer = 'counted' | 'moved';

/** The repair methods of TaskStore. */
export interface TaskRepair {
  /**
   * Adds missing tasks to the indexes by approval, root and label, such as those stored before 0.7. Scans
   * all tasks in small batches, and resolves to the number added. `onBudgets` receives the roots whose budgets have
   * unfinished tasks, if budgets can expire in this store.
   */
  completeIndexes(signal: AbortSignal, onBudgets?: (roots: readonly string[]) => Promise<unknown>): Promise<number>;
  /** Rereads a task and makes its index entries consistent with its state. */
  repair(request: RepairRequest): Promise<RepairAnswer>;
  recount(request: RecountRequest): Promise<RecountAnswer>;
  /**
   * A manager's heartbeat, which writes the increasing counter `next`. `last` is the last value known to be written. If
   * Redis holds a lower one, it has lost recent writes.
   */
  detectDataLoss(manager: string, last: number | undefined, next: number): Promise<DataLossCheck>;
  /** When a manager last detected a loss or a restart, in Unix ms on the store's clock. 0: never. */
  lastDataLoss(): Promise<number>;
  /**
   * Redispatches the ready tasks that RabbitMQ confirmed before `until`. Redis may have lost their claims, in which
   * case their messages are gone.
   */
  reconcile(
    until: number,
    recheckMs: number,
    limit: number,
  ): Promise<{ readonly count: number; readonly more: boolean }>;
}
