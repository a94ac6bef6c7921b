// The part of the task store that accepts new work.

import type { StoredLevel } from '../../../base/defaults.js';
import type { PriorityClass } from '../../../base/priority.js';
import type { MemoryUse } from '../../../base/redis/memory.js';
import type { FailureRule } from '../../tasks/contract.js';
import type { Lineage } from '../task/lineage.js';
import type { ReadyTask } from '../task/store-types.js';

export interface FromWaitlist {
  /** The task counts as submitted at this time. */
  readonly since: number;
  /** No cap refuses it. */
  readonly isUncapped?: boolean;
  /** It is delayed until this time, so that no agent starts it before a repair has changed it. */
  readonly heldUntil?: number | undefined;
}

/** A position among the published tasks whose order matters. See deliver/arrival-order.ts. */
export interface Turn {
  readonly number: number;
  /** The task is stored only in the same script call as these turns, and after them. */
  readonly after: readonly number[];
}

/** The message from which a task is stored. */
export interface SourceMessage {
  /** Its attempt and, after a move, its number of deaths. */
  readonly name: string;
  /** It is the managers' copy of a publication, which may use the id of a deleted task again. */
  readonly isNewCopy?: true | undefined;
  readonly turn?: Turn | undefined;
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
  /** See task/expiration.lua. */
  readonly expirationMs?: number | undefined;
  readonly assignedTo?: string;
  /** A result of writeTags(). */
  readonly requires?: string;
  readonly leastConnections?: boolean;
  readonly unique?: UniqueClaim;
  /** Tasks with the same order key run one at a time, in the order in which they were stored. */
  readonly orderKey?: string;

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
  readonly source?: SourceMessage | undefined;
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
  /** Set for `unique.replace`. See asNewest(). */
  readonly replaces?: 'holder' | 'nothing';
}

export interface Debounce {
  /** The time from the latest submission to the start. */
  readonly ms: number;
  /** The maximum time from the first submission to the start. */
  readonly maxWaitMs?: number;
  /** The number of bytes of the body after its parameters, so that a script can replace them without parsing JSON. */
  readonly tail: number;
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
  /** The instance that holds the published message of a standalone task. The task starts there if nothing is in its way. */
  readonly claimer?: string | undefined;
}

/** Nothing was stored, because Redis has reached the watermark. */
export interface AboveWatermark {
  readonly outcome: 'full';
  readonly memory: MemoryUse;
}

/** Nothing was stored, because work with this id was erased. */
export interface Erased {
  readonly outcome: 'erased';
}

export type SubmitAnswer =
  | { readonly outcome: 'accepted'; readonly ready?: ReadyTask }
  /** The same task is already stored under this id. `traceparent`: its trace, if it has the same fingerprint. */
  | { readonly outcome: 'duplicate'; readonly traceparent?: string }
  /** A different task is already stored under this id. */
  | { readonly outcome: 'conflict' }
  /** Nothing was stored, because the task of this message has ended and was deleted. */
  | { readonly outcome: 'ended' }
  | Erased
  /** Nothing was stored, because it is not this task's turn. */
  | { readonly outcome: 'early' }
  /** Nothing was stored, because the root would exceed `maxDescendants`. */
  | { readonly outcome: 'too_many' }
  /** Nothing was stored, because its order key has too many unfinished tasks. */
  | { readonly outcome: 'order_full' }
  | AboveWatermark
  | Refused
  | InCancelledTree
  /**
   * Nothing was stored, because the task with this id holds the same unique key. `isRepeat`: the submission was merged
   * earlier, and this call changed nothing.
   */
  | { readonly outcome: 'deduplicated'; readonly id: string; readonly isRepeat?: true };

/** The options that a new run keeps. Times are Unix ms. */
export interface RunTerms {
  readonly name?: string | undefined;
  readonly priority?: PriorityClass | undefined;
  readonly deadlineAt?: number | undefined;
  /** The digest of its unique key. */
  readonly unique?: string | undefined;
  readonly replaces?: boolean | undefined;
  /** See replies/store.ts. */
  readonly reply?: string | undefined;
  /** Another caller must store the run, and this one only learns whether it has (deliver/arrival-order.ts). */
  readonly isEarly?: boolean | undefined;
}

export interface NewRun extends RunTerms {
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
  | Erased
  | InCancelledTree
  /** `more`: only with `leaveRest`; call release() until nothing is left. */
  | { readonly outcome: 'accepted'; readonly ready: readonly ReadyTask[]; readonly more?: boolean }
  | { readonly outcome: 'duplicate' }
  | { readonly outcome: 'conflict' }
  | { readonly outcome: 'busy' }
  | { readonly outcome: 'early' }
  /** Nothing was stored, because the run with this id holds the same unique key, or did at an earlier try. */
  | { readonly outcome: 'deduplicated'; readonly id: string }
  | { readonly outcome: 'no_run' }
  /** `id` has replaced the run to append to. */
  | { readonly outcome: 'replaced'; readonly id: string }
  /** `key`: the order key that would have too many unfinished tasks. */
  | { readonly outcome: 'order_full'; readonly key: string }
  | AboveWatermark
  | Refused
  | { readonly outcome: 'task_exists'; readonly key: string }
  | { readonly outcome: 'unknown_dependency'; readonly task: string; readonly dependency: string };

/** Nothing was changed, because `top` (a task id or `#run:<id>`) was cancelled with its descendants. */
export interface InCancelledTree {
  readonly outcome: 'tree_cancelled';
  readonly top: string;
}

/** Accepts new tasks and runs. */
export interface NewTaskStore {
  /**
   * Stores a standalone task. `digest` identifies a repeated submission. With `assigns`, the task may be assigned to an
   * agent with a free slot.
   */
  submit(task: NewTask, context: SubmitContext, digest: string, assigns?: boolean): Promise<SubmitAnswer>;
  /** For each id, the fingerprint of the published message from which its task was stored, or '' if there is none. */
  fingerprints(ids: readonly string[]): Promise<readonly string[]>;
  /** Records that an agent has deferred a published task until a manager stores it. */
  addOutOfTurn(id: string): Promise<void>;
  /** The number of tasks that were deferred so in the last ten seconds. */
  countOutOfTurn(): Promise<number>;
  submitRun(run: NewRun, context: SubmitContext): Promise<SubmitRunAnswer>;
  /** The other task that holds the unique key with this digest, if the task `id` claimed it now. */
  uniqueHolder(id: string, digest: string): Promise<string | undefined>;
  /** Whether an unfinished task has this order key, so that the task `id` would wait for its turn. */
  hasOrderKey(id: string, key: string): Promise<boolean>;
  /** Takes the order key from a compensation task, and from no other. Returns the next task, if it is ready now. */
  giveUpOrder(id: string): Promise<readonly ReadyTask[]>;
}

/** Nothing was stored, because a policy has refused the work. refusalError() gives the error. */
export interface Refused {
  readonly outcome: 'refused';
  readonly policy: string;
  readonly details: readonly (string | number)[];
}
