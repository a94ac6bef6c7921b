// The parameter and result types of the task store.

import type { StoredLevel } from '../../../base/defaults.js';
import type { ErrorRecord } from '../../../base/errors/record.js';
import type { PriorityClass } from '../../../base/priority.js';
import type { MemoryUse } from '../../../base/redis/memory.js';
import type { Capped } from '../backlog/caps.js';
import type { BreakerState } from '../breakers/store.js';
import type { Decision } from '../journal/decisions.js';
import type { Marked } from './cancellation/store.js';
import type { FailureRule, Run, Task, TaskOutcome, TaskReason, TaskState } from './contract.js';
import type { Lineage } from './lineage.js';
import type { PickKind } from './rules/pick-lists.js';
import type { Untrusted } from './untrusted/contract.js';

export interface FromWaitlist {
  /** The task counts as submitted at this time. */
  readonly since: number;
  /** No cap refuses it. */
  readonly isUncapped?: boolean;
  /** It is delayed until this time, so that no agent starts it before a repair has changed it. */
  readonly heldUntil?: number | undefined;
}

/** A validated task with defaults applied. Times are Unix ms. */
export interface NewTask {
  readonly id: string;
  readonly capability: string;
  readonly priority: PriorityClass;
  /** The message body, JSON of taskMessage. It is stored and sent unchanged. */
  readonly body: string;
  readonly maxAttempts: number;
  readonly dependencies: readonly { readonly key: string; readonly rule: FailureRule }[];
  readonly requiresApproval: boolean;
  /** With `requiresApproval`: from 0 (harmless) to 1. */
  readonly risk?: number;
  readonly timeoutMs?: number;
  readonly notBefore?: number;
  /** Only a repair has set `notBefore`, so other repairs treat the task as ready. */
  readonly isHeld?: boolean;
  readonly deadlineAt?: number;
  readonly assignedTo?: string;
  readonly leastConnections?: boolean;
  /** A result of writeTags(). */
  readonly requires?: string;
  /** It waits while the release of its run has no agent. */
  readonly waitsForRelease?: true;
  /** Only the store and a recovery set these three: see Needs in routes/names.ts. */
  readonly release?: string | undefined;
  readonly version?: string;
  readonly rejectedBy?: string | undefined;
  readonly unique?: UniqueClaim;
  /** Tasks with the same order key run one at a time, in the order in which they were stored. */
  readonly orderKey?: string;
  /** The limits it counts towards, in the format of limits/uses.ts. */
  readonly limit?: string;
  /** The locks that the task acquires together. */
  readonly locks?: readonly string[];
  /** Tenants waiting at a limit are served round-robin. */
  readonly tenant?: string;
  /** Identifies the published message from which the task is stored. */
  readonly fingerprint?: string | undefined;
  /** The request for a reply in that message: see replies/store.ts. */
  readonly reply?: string | undefined;
  /** The class of the task queue that has that message, which can be more urgent than the task's. */
  readonly publishedIn?: PriorityClass | undefined;
  /** When that message expires. The first attempt cannot start from then on. */
  readonly startBy?: number | undefined;
  readonly waitlisted?: FromWaitlist | undefined;
  /** Another program has published a message from which the first attempt can start. */
  readonly hasMessage?: boolean;
  /** A copy of these fields of the message. The tasks of one call have the same labels. */
  readonly lineage?: Lineage;
  /** Set for work that has begun before. See rules/level.ts. */
  readonly defaults?: StoredLevel | undefined;
}

/** A unique key. While a task holds it, no other task with the same digest is stored. */
export interface UniqueClaim {
  /** Digest of the capability and the key the client chose. */
  readonly digest: string;
  /** How long the task holds the key: until it starts, until it finishes, or for this many ms after submission. */
  readonly until: 'started' | 'finished' | number;
  /** With `until: 'started'`. Until the holder first becomes ready, a submission replaces its parameters. */
  readonly debounce?: Debounce;
}

export interface Debounce {
  /** The time from the latest submission to the start. */
  readonly ms: number;
  /** The maximum time from the first submission to the start. */
  readonly maxWaitMs?: number;
  /** The number of bytes of the body after its parameters, so that a script can replace them without parsing JSON. */
  readonly tail: number;
}

/** A task's place among the unfinished tasks of its order key. */
export interface OrderPlace {
  /** The task whose turn it is. */
  readonly head: string;
  readonly ahead: number;
}

/** The context shared by all tasks submitted in one call. */
export interface SubmitContext {
  /** The instance that is notified when a task finishes. */
  readonly owner: string;
  readonly traceparent: string;
  readonly root: string;
  readonly hops: number;
  /** The maximum number of descendants of the root. Set if this task counts as one. */
  readonly maxDescendants?: number;
  /**
   * Set if the submitter may use the id of a standalone task again. If the task is merged into another, its id becomes
   * an alias of that task, and this digest distinguishes a repeat from a conflict. Unset for a task that is restored or
   * replayed, which may try again.
   */
  readonly mergeDigest?: string;
  /** The task comes from a message, not from a caller: it was accepted before, or another program has published it. */
  readonly isRestored?: boolean;
  /** Set for new work, to which caps apply too: the percentage of `maxmemory` from which Redis refuses it. */
  readonly watermark?: number | undefined;
}

/** Nothing was stored, because Redis has reached the watermark. */
export interface AboveWatermark {
  readonly outcome: 'full';
  readonly memory: MemoryUse;
}

/** A ready task, with everything needed to publish its message. */
export interface ReadyTask {
  readonly id: string;
  readonly capability: string;
  readonly priority: PriorityClass;
  readonly attempt: number;
  readonly body: string;
  readonly traceparent: string;
  readonly root: string;
  readonly hops: number;
  readonly assignedTo?: string;
  /** Its message goes to the least loaded agent that fits. Also set for a task with a route (routes/rules.ts). */
  readonly leastConnections?: boolean;
  /** Its queue has delivered it to an agent that has failed it. Its message goes to a free agent, if there is one. */
  readonly isDiverted?: boolean;
  /**
   * The number of earlier deaths. The message carries it, so that a message from before the last redrive is not run.
   */
  readonly deaths?: number;
  /** RabbitMQ has an unclaimed message for this attempt, from the task's publisher or from before a pause. */
  readonly hasMessage?: boolean;
  /** The request for a reply that the task keeps. */
  readonly reply?: string;
  /** Set if the task is already assigned. Its message must go directly to that agent, not to a queue. */
  readonly assigned?: Assignment;
}

/** OpenTelemetry's SDKs drop further links by default. */
export const MAX_LINKS = 128;

/** An attempt granted to an agent with a free slot, without a claim. */
export interface Assignment {
  /** The agent's instance. */
  readonly holder: string;
  readonly grant: Grant;
}

/** The number of directly assigned tasks that an agent accepts, per capability. */
export interface Openings {
  readonly agent: string;
  readonly instance: string;
  readonly capabilities: readonly {
    readonly name: string;
    readonly slots: number;
    /** Slots for P0 tasks. */
    readonly urgent: number;
    /** The number of additional tasks that the agent buffers until a slot is free. */
    readonly prefetch?: number;
  }[];
}

export type SubmitAnswer =
  | { readonly outcome: 'accepted'; readonly ready?: ReadyTask }
  /** The same task is already stored under this id. `traceparent`: its trace, if it has the same fingerprint. */
  | { readonly outcome: 'duplicate'; readonly traceparent?: string }
  /** A different task is already stored under this id. */
  | { readonly outcome: 'conflict' }
  /** Nothing was stored, because the root would exceed `maxDescendants`. */
  | { readonly outcome: 'too_many' }
  /** Nothing was stored, because its order key has too many unfinished tasks. */
  | { readonly outcome: 'order_full' }
  | AboveWatermark
  | Capped
  | InCancelledTree
  /**
   * Nothing was stored, because the task with this id holds the same unique key. `isRepeat`: the submission was merged
   * earlier, and this call changed nothing.
   */
  | { readonly outcome: 'deduplicated'; readonly id: string; readonly isRepeat?: true };

export interface NewRun {
  readonly run: string;
  readonly tasks: readonly NewTask[];
  readonly labels: Readonly<Record<string, string>>;
  /** A digest of the submission, which distinguishes a retry from a different submission with the same id. */
  readonly digest: string;
  /** true: adds at most 500 tasks to an existing run. false: stores a new run of any size. */
  readonly append: boolean;
  /** If true, returns as soon as a large run is stored; release() then makes its remaining initial tasks ready. */
  readonly leaveRest?: boolean;
  /** Whether the initial tasks may be assigned to agents with free slots. */
  readonly assigns?: boolean;
}
export type SubmitRunAnswer =
  | InCancelledTree
  /** `more`: only with `leaveRest`; call release() until nothing is left. */
  | { readonly outcome: 'accepted'; readonly ready: readonly ReadyTask[]; readonly more?: boolean }
  | { readonly outcome: 'duplicate' }
  | { readonly outcome: 'conflict' }
  | { readonly outcome: 'busy' }
  | { readonly outcome: 'no_run' }
  /** `key`: the order key that would have too many unfinished tasks. */
  | { readonly outcome: 'order_full'; readonly key: string }
  | AboveWatermark
  | Capped
  | { readonly outcome: 'task_exists'; readonly key: string }
  | { readonly outcome: 'unknown_dependency'; readonly task: string; readonly dependency: string };

/** The right to run one attempt of a task. */
export interface Grant {
  readonly id: string;
  readonly attempt: number;
  /**
   * A fencing token that increases with each attempt, except one that continues cached code. The store rejects changes
   * that carry an older token.
   */
  readonly token: number;
  /** The number of failed attempts so far, and the number of attempts allowed. */
  readonly failedAttempts: number;
  readonly maxAttempts: number;
  readonly waitedMs: number;
  /** Unix ms. May differ from the message, because a redrive removes an expired deadline. */
  readonly deadlineAt?: number;
  /** An earlier attempt may have stored chunks. */
  readonly emitted?: true;
  /** All limits of the task, if its capability declares some. Its message lists only its own. */
  readonly limits?: readonly string[];
  /** Read it with levelOfTask(). */
  readonly defaults?: StoredLevel | undefined;
  /** The mark of the task. A redelivered message may predate it. */
  readonly untrusted?: Untrusted | undefined;
}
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
   * The task has finished or is not ready, so the message is stale and can be dropped. `state` is 'picked' if its
   * attempt started from a pick list, and 'unfit' if it needs another agent, for which it gets a new message.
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
}

/** The pick lists of an agent: its own, and those of these capabilities. */
export interface PickScope {
  /** '' leaves out the agent's own list. */
  readonly agent: string;
  /** The agent's instance, which decides the routes that it fits. Default: an agent without tags and release. */
  readonly holder?: string;
  readonly capabilities: readonly string[];
}

/** The fields by which a repair has selected a task, and that can change. */
export interface SeenFields {
  readonly capability: string;
  readonly assignedTo: string | undefined;
  /** The instance that runs the task or ran it last. undefined: any. */
  readonly holder: string | undefined;
}

/** The conditions of a change by filter. The store checks them atomically, so the caller need not read the task again. */
export interface AsSelected {
  /** Only in these stored states. A cancelled task's message then stays void beyond its retention. */
  readonly backlogStates?: readonly string[] | undefined;
  /** Only if the task still has these fields. Requires `backlogStates`. */
  readonly seen?: SeenFields | undefined;
}

export interface TaskMove extends AsSelected {
  readonly id: string;
  /** The task moves only if it still has this body. */
  readonly judgedBody: string;
  readonly capability: string;
  readonly body: string;
}

export interface BacklogAnswer {
  /**
   * changed: the task is no longer as the caller saw it. expiring: its published message has an expiry.
   */
  readonly outcome: 'done' | 'changed' | 'expiring';
  /** The caller must dispatch these. */
  readonly ready: readonly ReadyTask[];
}

export interface Repin {
  readonly id: string;
  /** The release that the task is pinned to now. */
  readonly from: string | undefined;
  /** undefined unpins the task, so that it goes to the current release. */
  readonly to: string | undefined;
  /** The task moves only if it still has this number of attempts. */
  readonly attempt?: number;
}

export interface RepinAnswer {
  /** 'changed': `from` or `attempt` is outdated. */
  readonly outcome: 'moved' | 'running' | 'changed' | 'unknown';
  /** The caller must dispatch these. */
  readonly ready: readonly ReadyTask[];
}

export interface PickRequest extends PickScope {
  readonly holder: string;
  readonly kind: PickKind;
  readonly priority: PriorityClass;
  /** The capabilities whose tasks are skipped, unless they have a route. */
  readonly failing?: readonly string[];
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

export interface Picked {
  readonly task: ReadyTask;
  readonly grant: Grant;
  /** The tasks for which its start made room. The caller must dispatch them. */
  readonly ready: readonly ReadyTask[];
}

/** The tasks that one process of an agent is running. An attempt is lost if no heartbeat lists it for `leaseMs`. */
export interface Heartbeat {
  readonly holding: readonly string[];
  readonly leaseMs: number;
}

/** A task message that RabbitMQ confirmed. */
export interface ConfirmedMessage {
  readonly id: string;
  readonly priority: PriorityClass;
  /** The attempt that the message is for. Default: the next one. */
  readonly attempt?: number;
  /** The task's number of deaths when the message was published. Default: 0. */
  readonly deaths?: number;
  /** The message of a retry, which waits in the delay ladder (base/bus/delay-ladder.ts) until it is due. */
  readonly waits?: boolean;
  /** The message has just been published. Otherwise an earlier one is presumed to be queued still. */
  readonly isNew?: boolean;
  /** The opposite of a confirm: a manager has removed the message, so the task needs another. */
  readonly isGone?: boolean;
  /** How many times the dispatcher found the task unclaimed. Default: 0. */
  readonly checks?: number;
}

/**
 * What happens to a task after an attempt, decided by rules/verdict.ts. The store rounds `afterMs` to a delay that the
 * queues in base/bus/delay-ladder.ts can produce.
 */
export type Verdict =
  /** With `isBlob`, `output` is the JSON of a reference, and the outcome has it as `output_blob`. */
  | { readonly do: 'complete'; readonly output: string; readonly isBlob?: true }
  /** `maxAttempts` replaces the stored limit. The submitter does not know the policy of the agent's capability. */
  | { readonly do: 'retry'; readonly afterMs: number; readonly error: ErrorRecord; readonly maxAttempts?: number }
  | { readonly do: 'die'; readonly reason: TaskReason; readonly error: ErrorRecord; readonly maxAttempts?: number }
  /**
   * The task is deferred, by an open circuit breaker for example. It waits as for a retry, but the attempt does not
   * count as failed. `isRateLimited` increments the task's `rate_limited`.
   */
  | { readonly do: 'put_off'; readonly afterMs: number; readonly error: ErrorRecord; readonly isRateLimited?: true }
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
      /** The holder keeps the code in memory, and gets the first chance to resume it. See TaskStore.resumeCached. */
      readonly cached?: true;
      /** With `cached` and `any`, after resumeCached(): `for` has only the targets that are new since then. */
      readonly changes?: TargetChanges;
      /** With `cached`: the attempt that ends. The next one has the same token, and a delayed copy must not end it. */
      readonly attempt?: number;
    }
  /**
   * The agent is stopping or returned the task. The task is ready again immediately, and the attempt does not count as
   * failed.
   */
  | { readonly do: 'hand_back' }
  /** The agent did not start an assigned task. The task is ready again immediately, and no attempt is counted. */
  | { readonly do: 'decline' };

/**
 * What a blocked or suspended task waits for. The targets are those of the verdict 'suspend', in alphabetical order.
 */
export interface TaskWait {
  readonly targets: readonly string[];
  /** One of the targets is enough. */
  readonly any: boolean;
}

export interface Settlement {
  readonly id: string;
  readonly token: number;
  readonly holder: string;
  readonly verdict: Verdict;
  /** With `complete`: the traceparent of the attempt's span, to which the spans of dependents link. */
  readonly span?: string | undefined;
  /** The handler did not start. Unless the task is suspended, its limits get their tokens back. */
  readonly isUnstarted?: true | undefined;
  /** The capabilities for which the holder can start another task now. The store may grant it a released dependent. */
  readonly takeNext?: readonly string[];
  /** Whether newly ready dependents may be assigned to agents with free slots. */
  readonly assigns?: boolean;
}
export interface SettleAnswer {
  readonly outcome: 'settled' | 'stale' | 'unknown';
  /** The dependents that became ready. The caller must dispatch them. */
  readonly ready: readonly ReadyTask[];
  /** A dependent that was granted directly to the holder (`takeNext`). */
  readonly next?: { readonly task: ReadyTask; readonly grant: Grant };
  /** The task itself, if it will be retried. The caller must pass it to Dispatcher.delay(). */
  readonly delayed?: { readonly task: ReadyTask; readonly afterMs: number };
  /** The retry would have missed the task's deadline, so the task is dead instead. */
  readonly late?: true;
  /** The dependents that also ended, according to their failure rules. */
  readonly ended: readonly {
    readonly id: string;
    readonly capability: string;
    readonly state: 'dead' | 'cancelled';
    readonly reason: TaskReason;
  }[];
  /** More dependents must be released: call release(). */
  readonly more: boolean;
}

export interface ReleaseAnswer extends SettleAnswer {
  /** The time until the next release is due, or undefined if no timer is set. */
  readonly nextInMs?: number;
}

/** The changes that a handoff makes to a task. */
export interface Transfer {
  readonly capability: string;
  /** The only agent that may run it. */
  readonly agent?: string;
  /** The message body, with the new capability. */
  readonly body: string;
}
export interface HandoffRequest {
  readonly id: string;
  readonly token: number;
  /** The maximum number of handoffs per task. */
  readonly maxHandoffs: number;
  /** JSON text. */
  readonly request: string;
  /** If set, the handoff takes effect immediately; otherwise the recipient must accept it. `answer` is JSON text. */
  readonly transfer?: Transfer & { readonly answer: string };
}
/** `number` is the 1-based index of the handoff in its task. full: the task has reached its handoff limit. */
export type HandoffRecorded =
  | { readonly outcome: 'noted'; readonly number: number }
  | { readonly outcome: 'stale' | 'full' };
export interface HandoffAnswer {
  readonly id: string;
  readonly number: number;
  /** JSON text. */
  readonly answer: string;
  /** Unset if the handoff is declined. */
  readonly transfer?: Transfer;
}
/** not_waiting: the handoff was already answered or has expired. */
export interface HandoffAnswered {
  readonly outcome: 'answered' | 'not_waiting' | 'unknown';
  readonly ready: readonly ReadyTask[];
}

/** An approval that a handler waits for. */
export interface RequestedApproval {
  readonly key: string;
  /** The expiry time, in Unix ms. */
  readonly until?: number | undefined;
  readonly question?: string | undefined;
  readonly risk?: number | undefined;
  /** The JSON Schema of the approver's data, whether the data is optional, and why the last data was rejected. */
  readonly schema?:
    | { readonly json: object; readonly isOptional: boolean; readonly rejected?: string | undefined }
    | undefined;
}
export interface Observation {
  /** With `token`: the attempt records progress, so the task stays on the release of its agent from now on. */
  readonly pins?: boolean;
  /** With `pins`: that release, which the registry lacks from a loss until the agent rejoins. */
  readonly agentRelease?: string | undefined;
  readonly id: string;
  /** The running attempt. It receives a 'wake' notice from then on. */
  readonly token?: number | undefined;
  /** Other tasks to read in the same call. */
  readonly tasks?: readonly string[] | undefined;
  /** Keys of effects and answers to read. */
  readonly keys?: readonly string[];
  /** With `token`: replaces the approvals that the handler waits for. */
  readonly approvals?: readonly RequestedApproval[] | undefined;
  /** If set, `approvals` are added to the requested ones instead, and those with these keys are withdrawn. */
  readonly withdrawn?: readonly string[] | undefined;
}
/** Times are Unix ms on the store's clock. */
export interface ObservedTask {
  readonly outcome: 'seen';
  readonly now: number;
  readonly state: TaskState;
  readonly capability: string;
  readonly attempt: number;
  readonly submittedAt: number;
  /** wake() was called since the last observation with a token. */
  readonly isWoken: boolean;
  /** With `pins`: the release that the task is pinned to. */
  readonly release?: string;
  /** For a suspended task that cannot resume yet: the instance that has cached it. */
  readonly cachedBy?: string;
  /** `lost_attempts` is above 0. */
  readonly hasLostAgents?: true;
  /** For each of `tasks`. undefined: only taskTimes() and watch() can tell. */
  readonly tasks?: readonly (AwaitedTask | undefined)[];
  /** The JSON value of each requested key. */
  readonly values: readonly (string | undefined)[];
}
export type Observed = ObservedTask | { readonly outcome: 'unknown' | 'stale' };

/** A task that waits for others, and the instance that runs it. */
export interface TaskReader {
  readonly id: string;
  readonly instance: string;
}
/** Times are Unix ms on the store's clock. */
export interface TaskTimes {
  readonly submittedAt: number;
  readonly finishedAt?: number;
}

/** A task that is unfinished, or has completed. */
export interface AwaitedTask extends TaskTimes {
  readonly outcome?: TaskOutcome;
}

export interface FollowRequest {
  /** The id of the task that waits. */
  readonly reader: string;
  /** Task ids, and the reader's own targets `#approval:<key>`, `#lock:<ticket>` and `#vote:<id>`. */
  readonly ids: readonly string[];
  /** From the previous call. */
  readonly cursor?: string | undefined;
}
/** The end is in Unix ms on the store's clock. */
export type FollowedEnd = readonly [id: string, end: number | 'pending' | 'unknown'];
export interface FollowedEnds {
  readonly cursor: string;
  /** false: ends since the given cursor may be missing, so the unfinished tasks of earlier calls must be passed again. */
  readonly isComplete: boolean;
  /** The tasks that have ended since the given cursor, and those of `ids`. The last item for a task is current. */
  readonly ends: readonly FollowedEnd[];
}

/** The request and answer are JSON text. */
export interface StoredHandoff {
  readonly request: string;
  readonly answer?: string;
  /** The handoff was not answered, and the task is no longer waiting for it. */
  readonly isExpired?: true;
}

/**
 * The stored result of an effect. kept: recorded earlier; none: not recorded yet; recorded: recorded by this call;
 * full: the task has reached its key limit; stale: a newer attempt has started.
 */
export type OnceAnswer =
  /** `result` is JSON text. */
  { readonly outcome: 'kept'; readonly result: string } | { readonly outcome: 'none' | 'recorded' | 'full' | 'stale' };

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

/** A ready task that a relay must dispatch or check. */
export interface DueTask {
  readonly task: ReadyTask;
  /** RabbitMQ has confirmed its message. */
  readonly confirmed: boolean;
  /** The value passed to dispatched(). */
  readonly checks: number;
  /** Set if its queue has delivered a message that was published at least this much later than its own. */
  readonly overtakenByMs?: number;
  /** It is unconfirmed, but has been ready for less than LATE_CONFIRM_MS (due.lua). */
  readonly isRecent?: true;
  /** Its message was sent over REORDER_MS after it became ready, so it is queued behind younger tasks. */
  readonly isRequeued?: true;
  /** The `publishedIn` of a task that still has only the message of its publisher. */
  readonly queuedIn?: PriorityClass;
}

export interface RunningAttempt
  extends Pick<
    Overdue,
    'id' | 'capability' | 'attempt' | 'token' | 'holder' | 'failedAttempts' | 'maxAttempts' | 'body'
  > {
  readonly startedAt?: string | undefined;
  readonly root?: string | undefined;
  /** The limits of the task. An agent without Redis may be untrusted, so it can pause no others. */
  readonly pausable?: readonly string[];
}

/**
 * `code` is the error code and defaults to the reason. With `onlyReady`, a task in any other state is unchanged and the
 * result is 'already_final'.
 */
export type CancelOptions = AsSelected & {
  readonly state: 'cancelled' | 'dead';
  readonly reason: TaskReason;
  readonly code?: string;
  readonly note?: string;
  readonly onlyReady?: boolean;
  /** Like `onlyReady`, for the state 'limited'. */
  readonly onlyLimited?: boolean;
  /** Like `onlyReady`, for a task with `startBy` that has neither started nor been replayed. */
  readonly onlyExpiring?: boolean;
  /** With `onlyExpiring`: the task must also have been stored from this message. */
  readonly fingerprint?: string | undefined;
  /** Unless the task needs an approval in order to start, it is unchanged and the result is 'already_final'. */
  readonly onlyUnapproved?: boolean;
  /** Recorded for the journal if this call ends the task. */
  readonly decision?: Decision | undefined;
  /** Also stores a mark for its descendants, unless the task has never run. */
  readonly descendants?: { readonly by: string };
};
export type CancelAnswer = {
  /** Set if a mark was stored. The caller should sweep it. */
  readonly marked?: Marked;
  readonly outcome: 'cancelled' | 'already_final' | 'unknown';
  readonly state: string;
  /** The instance that was running the task. It is notified. */
  readonly holder?: string;
  readonly capability?: string;
  readonly released: SettleAnswer;
};

export type PriorityAnswer =
  /** The caller must dispatch `ready`, and publish `delayed`, the new message of a retry, for when it is due. */
  | ({ readonly outcome: 'set'; readonly previous: PriorityClass; readonly capability: string } & Pick<
      SettleAnswer,
      'ready' | 'delayed'
    >)
  /** The task is running or has ended. */
  | { readonly outcome: 'refused'; readonly state: string }
  | { readonly outcome: 'unknown' };

/** A dead task to make ready again, with optional edits. */
export interface Redrive {
  readonly id: string;
  /** The death to redrive, starting at 1. Default: the last. If it was already redriven, the result is 'superseded'. */
  readonly death?: number;
  /** Replaces the message body. JSON with the same id. */
  readonly body?: string;
  readonly capability?: string;
  /** The task waits for an approval before it starts, and loses its risk. */
  readonly needsApproval?: boolean | undefined;
  /** The only agent that may run the task from now on, or null for any agent. */
  readonly assignedTo?: string | null;
  /** The unique key that the task must acquire. Default: the one that it held until it started or finished. */
  readonly unique?: Omit<UniqueClaim, 'debounce'>;
  /** The redrive takes place only if those of these tasks that are stored are still as described. */
  readonly premises?: readonly Premise[] | undefined;
}
/** What the decision to replay has assumed about a task above the dead one. */
export interface Premise {
  readonly id: string;
  readonly attempt: number;
  readonly isRetired: boolean;
  /** Values that are stored with the task, by key. '': none. */
  readonly values: Readonly<Record<string, string>>;
}
export type RedriveAnswer =
  /** A premise no longer holds. */
  | { readonly outcome: 'changed' }
  | { readonly outcome: 'redriven'; readonly ready: readonly ReadyTask[] }
  /** Some dependents that ended with the task are not yet revived: call redrive() again. */
  | { readonly outcome: 'more' }
  /** This death was already redriven. `state` is the task's current state. */
  | { readonly outcome: 'superseded'; readonly state: string; readonly deaths: number }
  /** This workflow has retried the step with a new task; see TaskStore.retire(). */
  | { readonly outcome: 'retired'; readonly workflow: string }
  /** The task ended because of a dependency. Redrive the dependency instead, which revives this task. */
  | { readonly outcome: 'fell' }
  /** The task `id` holds the unique key. */
  | { readonly outcome: 'deduplicated'; readonly id: string }
  /** The order key has too many unfinished tasks. */
  | { readonly outcome: 'order_full' }
  /** The task is in its grace period: it keeps slots, locks or its order key for a handler that may still be running. */
  | { readonly outcome: 'stopping' }
  | { readonly outcome: 'not_dead'; readonly state: string }
  | { readonly outcome: 'unknown' };

export type RetireAnswer =
  | { readonly outcome: 'retired' | 'unknown' }
  | { readonly outcome: 'not_dead'; readonly state: string };

/** One death of a task, numbered from 1. Each death has a dead letter. */
export interface TaskDeath {
  readonly id: string;
  readonly death: number;
  /** The task is retired, so its dead letter must be settled instead of published. */
  readonly isRetired?: true;
}

/** A notice to an instance about its tasks. Notices may be lost, so their receivers also poll. */
export type StoreNotice =
  /** `fetch`: the output was omitted because of its size; read it from the store. */
  | ({ readonly kind: 'ended'; readonly fetch?: true } & TaskOutcome)
  /** `ms` is the time since submission, for clients of the previous version, which emit run.finished themselves. */
  | { readonly kind: 'run_ended'; readonly run: string; readonly status: 'completed' | 'failed'; readonly ms: number }
  /** A pick list that the instance fits has tasks without a message. */
  | { readonly kind: 'picks' }
  | { readonly kind: 'cancel'; readonly id: string; readonly reason: string }
  /** A task running in the instance has a new history entry or an answered approval. */
  | { readonly kind: 'wake'; readonly id: string }
  /** A task that the instance has cached can resume, or is no longer cached. */
  | { readonly kind: 'recall'; readonly id: string };

export interface RunOutcome {
  /** The id of the run. */
  readonly run: string;
  /** How the run ended. */
  readonly status: 'completed' | 'failed';
}

/** A finished run whose run.finished event must still be emitted. */
export interface EndedRun extends RunOutcome {
  /** The time since its submission. */
  readonly ms: number;
  /** Its label `workflow_type`, or ''. */
  readonly type: string;
}

export interface ApprovalAnswer {
  /** The key of one approval that the handler is waiting for. Default: all pending approvals. */
  readonly key?: string | undefined;
  /**
   * If true, context.approval() resolves to false. For a task that needs approval to start, the result is
   * 'not_waiting': cancel it instead.
   */
  readonly refuse?: boolean;
  /** A comment, stored with the task if its handler requested the approval. */
  readonly note?: string | undefined;
  /** The approver. */
  readonly by?: string | undefined;
  /** An agent cannot answer the approval that admits an untrusted task. */
  readonly isByAgent?: boolean | undefined;
  /** JSON data for the handler. */
  readonly data?: unknown;
  /** What the approver was shown. An approval with a different question or risk is left unanswered. */
  readonly question?: string | undefined;
  readonly risk?: number | undefined;
  /** Recorded for the journal, once for each approval that this call answers. */
  readonly decision?: Decision | undefined;
}
export interface ApprovalAnswered {
  /** The handler's approvals that were answered, each with its stored JSON. */
  readonly answers?: readonly { readonly key: string; readonly text: string }[];
  /** For 'ambiguous': the approvals that the decision could mean. */
  readonly open?: readonly { readonly key: string; readonly question?: string | undefined }[];
  readonly outcome: 'approved' | 'refused' | 'ambiguous' | 'not_waiting' | 'unknown';
  readonly ready: readonly ReadyTask[];
  /** The task's capability, or '' if the task is unknown. */
  readonly capability: string;
}

/** A task that is waiting only for an approval. */
export interface WaitingForApproval {
  readonly id: string;
  readonly tenant?: string;
  readonly capability: string;
  /** Unix ms. */
  readonly since: number;
  /** Labels of its run. */
  readonly labels: Readonly<Record<string, string>>;
  /** The keys of the approvals that the handler is waiting for. Empty if the task needs approval to start. */
  readonly approvals: readonly string[];
  /** The risk of each approval from 0 to 1, if known. The key '' denotes the approval required to start. */
  readonly risks?: Readonly<Record<string, number>>;
  /** The handler's questions for the approver, by key. */
  readonly questions?: Readonly<Record<string, string>>;
}

export interface QueuedTask {
  readonly id: string;
  readonly capability: string;
  readonly priority: PriorityClass;
  /** The broker has confirmed its message. */
  readonly dispatched: boolean;
  readonly readyAt: number;
}

export interface TaskFilter {
  /** The tasks in one of these states. */
  readonly states?: readonly string[];
  /** The tasks of this capability. */
  readonly capability?: string;
  /** The tasks of this run. */
  readonly run?: string;
  /** The maximum number of tasks. */
  readonly limit: number;
}

export interface PageFilter extends TaskFilter {
  /** If true, returns the tasks in the form of outlines(). */
  readonly outline?: boolean;
  /** With `outline`: adds the fields of PagedTask. */
  readonly forRepair?: boolean;
  /** Inclusive bounds on the submission time, in Unix ms. Tasks added to an older run are not found. */
  readonly since?: number | undefined;
  readonly until?: number | undefined;
  /** The agent or instance that runs the task, or ran it last. */
  readonly agent?: string | undefined;
  /** The agent that the task is addressed to. */
  readonly assignedTo?: string | undefined;
  /** The task is one of these. Has no index. */
  readonly ids?: readonly string[] | undefined;
  /** See source-id.ts. */
  readonly sourceId?: string | undefined;
  /** The release that the task is pinned to. */
  readonly pinnedTo?: string | undefined;
  /** Tags that the task requires, possibly among others. */
  readonly requires?: readonly string[] | undefined;
  /** A case-insensitive substring of the id, capability, step name, label values or error message. */
  readonly text?: string | undefined;
  /** If true, excludes the tasks that handlers submitted. */
  readonly roots?: boolean;
  /** The root of the task. The tasks of the root run itself also match. */
  readonly root?: string | undefined;
  /** Has no index: also set `root`, if it is known. */
  readonly parent?: string | undefined;
  /** The task must have all of these labels. null matches any value, and has no index. */
  readonly labels?: Readonly<Record<string, string | null>> | undefined;
  /** Only the tasks of this tenant. The cursor then names only runs that have such a task. */
  readonly tenant?: string | undefined;
  /** The tenant does not see the cursor, so the search may stop at the run of another tenant. */
  readonly hidesCursor?: boolean;
  /** Only tasks of another tenant or of none. Has no index: also set `root` or `run`. */
  readonly exceptTenant?: string | undefined;
}

/** A member of a tree. Times are Unix ms. */
export interface TreeTask {
  readonly id: string;
  readonly capability: string;
  /** A dispatched task counts as 'ready'. */
  readonly status: TaskState;
  /** The ids from the top of the tree down to its parent, including deleted tasks. Empty if it has no parent. */
  readonly path: readonly string[];
  readonly parent?: string;
  readonly step?: string;
  readonly tenant?: string;
  readonly detached?: boolean;
  /** The nearest detached task in `path`. */
  readonly detachedAncestor?: string;
  readonly attempt: number;
  readonly suspensions?: number;
  readonly reason?: string;
  readonly submittedAt: number;
  /** The start of its latest attempt. */
  readonly startedAt?: number;
  readonly finishedAt?: number;
  /** Set if the query has `withDetails`. */
  readonly details?: TreeTaskDetails;
}
/** What places a task on a timeline. */
export interface TreeTaskDetails {
  /** When it last became ready. */
  readonly readyAt: number | undefined;
  readonly suspendedAt: number | undefined;
  /** What may delay its first attempt, besides its dependencies. */
  readonly gate: 'approval' | 'schedule' | 'lock' | 'limit' | undefined;
  readonly awaitsBudget: boolean;
  /** The keys of its first 1,000 dependencies. */
  readonly after: readonly string[];
  /** The number of its failed and lost attempts. */
  readonly failures: number;
  /** The last 20 of them. */
  readonly past: readonly PastAttemptTimes[];
  /** Set if it is dead, cancelled or retrying. */
  readonly error: Task['error'];
}
export interface PastAttemptTimes {
  readonly attempt: number;
  readonly began?: number | undefined;
  readonly at: number;
}
export interface TreeQuery {
  readonly limit: number;
  readonly withDetails?: boolean | undefined;
  /** The previous page's `next`. */
  readonly from?: TreeCursor | undefined;
}
export type TreeCursor = TaskCursor & { readonly partition?: number };
export interface TreePage {
  readonly tasks: readonly TreeTask[];
  /** Unset on the last page. */
  readonly next?: TreeCursor;
}

export interface RunFilter {
  /** All tasks of the run must have this tenant. The cursor then names only runs that have a task of the tenant. */
  readonly tenant?: string | undefined;
  readonly states?: readonly string[];
  /** The run must have all of these labels. null matches any value. */
  readonly labels?: Readonly<Record<string, string | null>>;
  /** If false, excludes standalone tasks. By default each is listed as a run of one task. */
  readonly alone?: boolean;
  /** If true, excludes the runs and tasks that handlers submitted. */
  readonly roots?: boolean;
  /** Inclusive bounds on the submission time, in Unix ms. */
  readonly since?: number | undefined;
  readonly until?: number | undefined;
  readonly limit: number;
}
/** The position of a run in the list of all runs. */
export interface RunCursor {
  /** The submission time, in Unix ms. */
  readonly at: string;
  readonly run: string;
}
export interface ListedRun {
  readonly run: Run;
  /** Set only for a standalone task. */
  readonly capability?: string;
  /** Set if all its tasks have this tenant. */
  readonly tenant?: string;
}
export interface RunPage {
  readonly runs: readonly ListedRun[];
  /** Unset on the last page. If few runs matched, a page with `next` may be short or empty. */
  readonly next?: RunCursor;
}

/** How many tasks of a run have this capability and state. */
export interface TaskCount {
  readonly capability: string;
  readonly status: TaskState;
  readonly tasks: number;
}

/**
 * The maximum total size of the parameters, results and errors in a page. 1,000 large tasks would not fit in memory.
 */
export const PAGE_BYTES = 4_194_304;

/** The start of the next page of tasks. Stays valid while tasks are added, changed and deleted. */
export interface TaskCursor {
  /** The run's submission time in Unix ms, or '' when paging through a single run. */
  readonly at: string;
  readonly run: string;
  /** The position of the next task within the run. */
  readonly offset: number;
}
export interface PagedTask extends Task {
  /** Orders the standalone tasks of one ms. Unset if their ids do that, or if an earlier version stored them. */
  readonly arrival?: number | undefined;
  /** See NewTask. */
  readonly isHeld?: boolean | undefined;
  /** The size of its body and outcome. */
  readonly bytes?: number;
}
export interface TaskPage {
  readonly tasks: readonly PagedTask[];
  /** Unset on the last page. A page with `next` may be short or empty, if its tasks were large or few matched. */
  readonly next?: TaskCursor;
}

/** Nothing was changed, because `top` (a task id or `#run:<id>`) was cancelled with its descendants. */
export interface InCancelledTree {
  readonly outcome: 'tree_cancelled';
  readonly top: string;
}

/** The paused capabilities, and the fleet-wide breakers that are not closed. */
export interface ClosedGates {
  readonly paused: readonly string[];
  readonly breakers: readonly (readonly [name: string, state: BreakerState])[];
}
