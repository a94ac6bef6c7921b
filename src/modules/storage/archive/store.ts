// The interface of the archive. Invariant: a finished tree is in Redis or, once it is marked there, whole in PostgreSQL.
// The other stores read it from either place, and restore it before they change it (read-through.ts).
import type { Purge, Reviewed } from '../../../core/ports/retention/contract.js';

export interface Archiving {
  readonly trees: number;
  readonly tasks: number;
  /** The trees that cannot be archived. */
  readonly skipped: readonly { readonly root: string; readonly why: string }[];
  /** Whether more trees may be due. */
  readonly more: boolean;
}

/**
 * The archive of one partition. Any number of processes may call these methods concurrently, and may die at any time.
 * They reject with STORE_UNAVAILABLE.
 */
export interface Archive {
  /** Whether a run or task is archived. Does not need PostgreSQL. */
  holds(id: string): Promise<boolean>;
  /**
   * For the next `ms`, trees become due `afterMs` after they end. 0 stops that. Resolves to whether trees that ended earlier remain
   * to be found by further calls.
   */
  watchEnds(ms: number, afterMs: number): Promise<boolean>;
  /** Restores some of the marks that Redis may have lost. Resolves to whether all are there. */
  checkMarks(): Promise<boolean>;
  /** Returns the tree of a run or task to Redis, if it is archived. */
  restore(id: string): Promise<unknown>;
  /** The roots of the stored trees that have any of these runs. */
  rootsOf(runs: readonly string[]): Promise<readonly string[]>;
  /** Replaces a tree in Redis with its stored copy, if Redis has returned to a time before the tree ended. */
  catchUp(root: string): Promise<void>;
  /** The capabilities of the dead tasks that keep a tree, and whose dead letters are not in the index. */
  unindexedCapabilities(): Promise<ReadonlySet<string>>;
  /** Updates the terms of some trees that version 0.1 archived. Resolves to whether more may remain. */
  completeTerms(): Promise<boolean>;
  /** Archives some of the trees that ended at least `afterMs` ago. `keepsAnswers`: see RetentionPolicy. */
  moveDue(afterMs: number, keepsAnswers?: boolean): Promise<Archiving>;
  /** The number of runs that have been due for at least `byMs`. Does not need PostgreSQL. */
  overdue(byMs: number): Promise<number>;
  /**
   * Deletes the trees that ended before a time, except those that the replay of a dead letter needs. With `drained`, it
   * also keeps those that may have a message in another queue. Yields after each step.
   */
  expire(terms: Purge): AsyncIterable<Reviewed>;
  /** Deletes the chunks of the trees that ended before a time, unless a replay may continue them. */
  expireChunks(before: number): Promise<void>;
  /** The recorded effects of a task, by key. undefined: it is not archived. */
  effects(id: string): Promise<Readonly<Record<string, string>> | undefined>;
  /** The stored trees whose root belongs to a tenant, including outdated copies. */
  treesOf(tenant: string): AsyncIterable<{ readonly root: string; readonly tasks: number }>;
  /** Whether all tasks in the stored copy of a tree belong to a tenant. */
  hasOnly(root: string, tenant: string): Promise<boolean>;
  /** Deletes a tree, whatever still needs it. */
  erase(root: string): Promise<void>;
  /** Returns a tree to Redis, and deletes its copy. false: it is not in Redis, and nothing was deleted. */
  withdraw(root: string): Promise<boolean>;
}
