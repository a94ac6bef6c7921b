// The part of the task store that a manager's timers use.
import type { PriorityClass } from '../../../base/priority.js';
import type { Purge, Reviewed } from '../../ports/retention/contract.js';
import type { SettleAnswer } from '../task/store-types.js';
import type { RunOutcome } from '../waits/store.js';

export interface ReleaseAnswer extends SettleAnswer {
  /** The time until the next release is due, or undefined if no timer is set. */
  readonly nextInMs?: number;
}

/** An attempt or task that did not finish in time. */
export interface Overdue {
  readonly id: string;
  readonly cause: 'timeout' | 'deadline';
  readonly capability: string;
  readonly token: number;
  readonly holder: string;
  readonly attempt: number;
  readonly failedAttempts: number;
  readonly maxAttempts: number;
  readonly timeoutMs: number;
  /** Unix ms. */
  readonly deadlineAt?: number;
  readonly body: string;
}

/** A task whose published message has expired. It may have started in time. */
export interface Expiring {
  readonly id: string;
  readonly cause: 'expiration';
}

/** A finished run whose run.finished event must still be emitted. */
export interface EndedRun extends RunOutcome {
  /** The time since its submission. */
  readonly ms: number;
  /** Its label `workflow_type`, or ''. */
  readonly type: string;
  readonly name?: string;
  /** With `name`: the JSON of its labels. */
  readonly labels?: string;
  readonly replacedBy?: string;
  /** Its event is in the outbox. */
  readonly isAnnounced?: true;
}

/** Serves the managers' periodic work: delays, timeouts, finished runs and retention. */
export interface TaskUpkeepStore {
  /**
   * Makes due scheduled and retrying tasks ready, and continues releasing the dependents of finished tasks. A retry
   * that waits in RabbitMQ is considered lost, and made ready here, 2 s after it was due. With `assigns`, the tasks may
   * be assigned to agents with free slots.
   */
  release(limit: number, assigns?: boolean): Promise<ReleaseAnswer>;
  /**
   * Tasks past their deadline, and running tasks that timed out more than `graceMs` ago without being ended by their
   * agents. A task past its `startBy` is returned until it is cancelled with `onlyExpiring`.
   */
  overdue(graceMs: number, limit: number): Promise<readonly (Overdue | Expiring)[]>;
  /**
   * Removes and returns finished runs, oldest first. The caller must emit run.finished for each. Delivery is at most
   * once: a run is not returned again if the response is lost.
   */
  popFinishedRuns(limit: number): Promise<readonly EndedRun[]>;
  /** The runs with a name that have ended at this time or later, each with the time of its last end. */
  namedEnds(since: number): Promise<readonly { readonly run: string; readonly at: number }[]>;
  /**
   * Deletes finished runs past their retention period, abandoned submissions, and expired unique keys. Resolves to the
   * number of deleted tasks, or to `limit` if more may remain.
   */
  expire(limit: number): Promise<number>;
  /**
   * Makes every finished run due when the policy says, for expire(). With `purge`, deletes the runs that ended before
   * that time instead, unless a dead letter, a waiting handler or an unfinished ancestor needs them, or a message of
   * theirs may still be queued.
   */
  review(purge?: Purge): AsyncIterable<Reviewed>;
  /** Makes agents drop the messages of a published task that gets no record. See tombstones.lua. */
  addTombstone(id: string, capability: string): Promise<void>;
  /**
   * Call it when the managers have caught up with the ingest queue. Until `validUntil`, the copy of a deleted task counts
   * as a new publication. Resolves to the capabilities that have tombstones for clearTombstones().
   */
  markIngested(validUntil: number): Promise<readonly string[]>;
  /** Removes the tombstones whose messages are gone. `busy`: by capability, the classes that had messages at `at`. */
  clearTombstones(at: number, busy: ReadonlyMap<string, readonly PriorityClass[]>): Promise<void>;
}
