// The part of the task store that starts and ends attempts.

import type { ErrorRecord } from '../../../base/errors/record.js';
import type { PriorityClass } from '../../../base/priority.js';
import type { Task, TaskReason } from '../../tasks/contract.js';
import type { LabelEntry, Labeled } from '../task/labels.js';
import type { Grant, ReadyTask, SettleAnswer } from '../task/store-types.js';
import type { Untrusted } from '../task/untrusted/contract.js';
import type { Overdue } from '../timers/store.js';

/** `ready`: tasks for which the claim made room at their limits. The caller must dispatch them. */
export type ClaimAnswer = ClaimOutcome & { readonly ready?: readonly ReadyTask[] };

type ClaimOutcome =
  /** `traceparent`: the stored trace, for a claim with a fingerprint. */
  | ({ readonly outcome: 'granted'; readonly traceparent?: string } & Grant)
  /**
   * Instance `by` is running an attempt. `second`: the claimer is that instance, a bus-only agent that started the
   * attempt from another copy of the message, or with another nonce.
   */
  | { readonly outcome: 'held'; readonly by: string; readonly second?: true }
  /**
   * The task has finished or is not ready, so the message is stale and can be dropped. `state` is 'listed' or
   * 'unfit' if the task now waits in a pick list: as requested, or because it needs another agent.
   */
  | { readonly outcome: 'obsolete'; readonly state: string }
  /** The claimer takes no new tasks, so the message must go to another agent. */
  | { readonly outcome: 'draining' }
  | { readonly outcome: 'unknown' };

export interface ClaimRequest {
  readonly id: string;
  readonly holder: string;
  /** RabbitMQ has delivered this copy before. An attempt that a bus-only agent started from it counts as lost. */
  readonly redelivered: boolean;
  /**
   * Identify the message copy: the attempt it was published for, and its copy number (0 for the original). Unset
   * matches any copy.
   */
  readonly attempt?: number | undefined;
  readonly copy?: number | undefined;
  /** The task's number of deaths when the message was published. Not checked if unset. */
  readonly deaths?: number;
  /** The priority in the message. If the task's has been changed to another, the message is obsolete. */
  readonly priority?: PriorityClass;
  /** Set for a bus-only agent that waits for this decision. A repeat of its request has the same number. */
  readonly nonce?: number | undefined;
  /** Set for a published message. The task counts as unknown unless it was stored from that message. */
  readonly fingerprint?: string | undefined;
  /** '<capability>.p<class>' if the message comes from a task queue, whose progress the store then records. */
  readonly queue?: string | undefined;
  /** The trace in a message of Muster, which tells its task from a later one with the same id. */
  readonly traceparent?: string | undefined;
  /** The agent has no slot for this message of its inbox. The task does not start, and moves to its pick list. */
  readonly shelves?: boolean | undefined;
}

export interface TargetChanges {
  readonly removed: readonly string[];
  /** The number of all targets. If the store has another number, it recalls the task immediately. */
  readonly size: number;
}

export interface CachedTask {
  readonly id: string;
  readonly token: number;
  readonly holder: string;
  /** The priority that its code has seen. The task does not resume there if that has changed. */
  readonly priority?: PriorityClass | undefined;
  /** The holder has dropped the code, so the task resumes on any agent when its wait ends. */
  readonly drops?: boolean;
}

/** 'held': an earlier call has resumed the task. The caller must dispatch `ready`. */
export type CachedAnswer = { readonly ready: readonly ReadyTask[] } & (
  | { readonly outcome: 'granted'; readonly grant: Grant }
  | { readonly outcome: 'held' | 'gone' }
);

/** The tasks that one process of an agent is running. An attempt is lost if no heartbeat lists it for `leaseMs`. */
export interface Heartbeat {
  readonly holding: readonly string[];
  readonly leaseMs: number;
}

/** What happens to a task after an attempt, decided by rules/verdict.ts. */
export type Verdict =
  /** With `isBlob`, `output` is the JSON of a reference, and the outcome has it as `output_blob`. */
  | { readonly do: 'complete'; readonly output: string; readonly isBlob?: true }
  /** The handler has ended its branch. `error` has its reason. */
  | { readonly do: 'skip'; readonly error: ErrorRecord }
  /** `maxAttempts` replaces the stored limit. The submitter does not know the policy of the agent's capability. */
  | { readonly do: 'retry'; readonly afterMs: number; readonly error: ErrorRecord; readonly maxAttempts?: number }
  | { readonly do: 'die'; readonly reason: TaskReason; readonly error: ErrorRecord; readonly maxAttempts?: number }
  /**
   * The task is deferred, by an open circuit breaker for example. It waits as for a retry, but the attempt does not
   * count as failed. `isRateLimited` increments the task's `rate_limited`.
   */
  | {
      readonly do: 'put_off';
      readonly afterMs: number;
      readonly error: ErrorRecord;
      readonly isRateLimited?: true;
      /** After the delay, the task waits until this breaker is closed. */
      readonly gate?: string | undefined;
      /** The attempt has failed in this outage. It enters the task's history, although it does not count. */
      readonly outage?: Task['outage'];
    }
  /**
   * The handler starts a long wait and frees its slot. The task reruns from the start when all targets have finished
   * (or one, with `any`), or after `afterMs` at the latest. The attempt does not count as failed. A target is a task
   * id, `#run:<id>`, `#vote:<id>`, `#approval:<key>`, `#event:<name>`, `#inbox:<name>`, `#handoff:<number>` or
   * `#lock:<ticket>`.
   */
  | {
      readonly do: 'suspend';
      readonly for: readonly string[];
      readonly any?: boolean;
      readonly afterMs?: number;
      /** Tasks whose results the handler reads on every run. They are retained as long as this task. */
      readonly reads?: readonly string[];
      /** The task keeps its `locks` until it finishes: while suspended, and across retries and lost agents. */
      readonly keepsLocks?: boolean;
      /** The attempt has requested the approvals among the targets. If the store has lost one, the task resumes. */
      readonly hasRequested?: true;
      /** The holder keeps the code in memory, and gets the first chance to resume it. See QueueStore.resumeCached. */
      readonly cached?: true;
      /** The plain handler keeps waiting in the holder's memory, and resumes only there. See resume-resident.lua. */
      readonly resident?: true;
      /** With `cached` and `any`, after resumeCached(): `for` has only the targets that are new since then. */
      readonly changes?: TargetChanges;
      /** With `cached` or `resident`: the attempt that ends. A delayed copy must not end the next, which has its token. */
      readonly attempt?: number;
    }
  /**
   * The agent is stopping or returned the task. The task is ready again immediately, and the attempt does not count as
   * failed.
   */
  | { readonly do: 'hand_back' }
  /** The agent did not start an assigned task. The task is ready again immediately, and no attempt is counted. */
  | { readonly do: 'decline' };

export interface Settlement {
  readonly id: string;
  readonly token: number;
  readonly holder: string;
  readonly verdict: Verdict;
  /** With `complete`: the traceparent of the attempt's span, to which the spans of dependents link. */
  readonly span?: string | undefined;
  /** The handler did not start. Unless the task is suspended, its limits get their tokens back. */
  readonly isUnstarted?: true | undefined;
  /** Whether newly ready dependents may be assigned to agents with free slots. */
  readonly assigns?: boolean;
}

export interface RunningAttempt
  extends Pick<
    Overdue,
    'id' | 'capability' | 'attempt' | 'token' | 'holder' | 'failedAttempts' | 'maxAttempts' | 'body'
  > {
  readonly startedAt?: string | undefined;
  /** Set if an earlier attempt was suspended. */
  readonly submittedAt?: string | undefined;
  readonly root?: string | undefined;
  /** The limits of the task. An agent without Redis may be untrusted, so it can pause no others. */
  readonly pausable?: readonly string[];
}

/** Grants tasks to agents, and updates and ends their attempts. */
export interface AttemptStore {
  claim(request: ClaimRequest): Promise<ClaimAnswer>;
  /**
   * Resumes a task that was suspended with `cached` on its holder, with the same token, whether or not its wait has
   * ended. If it cannot start there now, it becomes ready for any agent. So does a task whose holder has not called
   * this within five seconds of the notice 'recall'.
   */
  resumeCached(task: CachedTask): Promise<CachedAnswer>;
  settle(settlement: Settlement): Promise<SettleAnswer>;
  /** Stores the progress of an attempt, from 0 to 1. Returns false if the token is stale. */
  progress(id: string, token: number, fraction: number, note: string | undefined): Promise<boolean>;
  /** Adds a result of toolErrorLine() or warningLine() to the task. Returns false if the token is stale. */
  addToolError(id: string, token: number, line: string): Promise<boolean>;
  /**
   * Marks a running task as untrusted, unless it has a mark. Its body, grants and outcome then carry the mark, and its
   * dependents get it when they are released. Returns false if the token is stale.
   */
  markUntrusted(id: string, token: number, mark: Untrusted): Promise<boolean>;
  /** Replaces the labels of a running task, unless the token is stale or `body` is no longer its stored message. */
  relabel(
    id: string,
    token: number,
    body: string,
    labeled: Labeled,
    changed: readonly LabelEntry[],
  ): Promise<'stored' | 'stale' | 'changed'>;
  /**
   * Resets the counts of failed and lost attempts, because this attempt got further than any before. A long workflow
   * may fail in many steps, each of which succeeds on retry. Returns false if the token is stale.
   */
  resetFailureCount(id: string, token: number): Promise<boolean>;
  /**
   * Extends an attempt's timeout to `ms` from now. Never shortens it or extends it past the task's deadline. Returns
   * false if the token is stale. For a cancelled attempt, 0 ms frees the limit slots that it has kept.
   */
  extend(id: string, token: number, ms: number): Promise<boolean>;
  /** Whether a task that has ended keeps its locks or its order key, because its handler may still be running. */
  isStopping(id: string): Promise<boolean>;
  /**
   * Reclaims the tasks of a lost instance and makes them ready again, without counting a failed attempt. A task lost
   * more than `maxLost` times is dead. With `spareAlive`, atomically checks the instance's lease and does nothing if it
   * is valid. With `heartbeat`, renews the attempts that it lists, and reclaims only those that are lost.
   */
  rescue(
    holder: string,
    maxLost: number,
    limit: number,
    spareAlive?: boolean,
    heartbeat?: Heartbeat,
  ): Promise<{
    readonly rescued: readonly ReadyTask[];
    readonly ended: SettleAnswer['ended'];
    readonly more: boolean;
    /** Reclaimed tasks that a policy withholds, such as those that wait for a process without another suspect. */
    readonly suspects?: readonly Pick<ReadyTask, 'id' | 'capability'>[];
  }>;
  /** What settling needs to know of a task, or undefined if it is not running. Concurrent calls share a round trip. */
  runningAttempt(id: string): Promise<RunningAttempt | undefined>;
  /** The ids of the tasks that `holder` is running. */
  held(holder: string): Promise<readonly string[]>;
  /**
   * The token of the attempt that `holder` is running or with which the task has ended, or undefined if the task is in another state.
   * Used to settle on behalf of an agent. With `begun`, also undefined if a bus-only agent started from the message of
   * a different attempt.
   */
  token(
    id: string,
    holder: string,
    state?: 'running' | 'completed' | 'dead' | 'cancelled',
    begun?: number,
  ): Promise<number | undefined>;
}
