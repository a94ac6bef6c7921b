// The part of the task store that keeps what a handler needs across its attempts.

import type { PriorityClass } from '../../../base/priority.js';
import type { ReadyTask } from '../../queue/task/store-types.js';
import type { TaskTimes } from '../../queue/waits/store.js';
import type { TaskOutcome, TaskState } from '../contract.js';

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
  { readonly outcome: 'noted'; readonly number: number } | { readonly outcome: 'stale' | 'full' };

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

/**
 * The stored result of an effect. kept: recorded earlier; none: not recorded yet; recorded: recorded by this call;
 * full: the task has reached its key limit; stale: a newer attempt has started.
 */
export type OnceAnswer =
  /** `result` is JSON text. */
  { readonly outcome: 'kept'; readonly result: string } | { readonly outcome: 'none' | 'recorded' | 'full' | 'stale' };

/** A suspended task whose plain handler waits in the memory of `holder`. */
export interface ResidentTask {
  readonly id: string;
  readonly holder: string;
  /** Not needed for 'drop'. */
  readonly token?: number;
  /** end: the handler has ended, and needs no slots. drop: the holder does not have it, so any agent may run it again. */
  readonly action: 'continue' | 'end' | 'drop';
}

export interface ResidentAnswer {
  /**
   * resumed: the task runs in `attempt`, under the same token. busy: a limit is full, so the holder must ask again within
   * a second. ended: the task was cancelled or has died. gone: it continues without this handler.
   */
  readonly outcome: 'resumed' | 'busy' | 'ended' | 'gone';
  readonly attempt: number;
  /** An operator may have changed it during the wait. */
  readonly priority: PriorityClass;
  /** The caller must dispatch these. */
  readonly ready: readonly ReadyTask[];
}

/** Keeps what a handler needs across attempts: recorded results, answers and handoffs. */
export interface EffectStore {
  /** Reads the ends of these tasks, and of those from the reader's earlier calls that have ended since its cursor. */
  follow(request: FollowRequest): Promise<FollowedEnds>;
  /**
   * Returns the recorded result of an effect, from any attempt. With `result` (JSON text), records it if there is none
   * yet.
   */
  once(id: string, token: number, key: string, result?: string): Promise<OnceAnswer>;
  /** Safe to repeat. */
  resumeResident(task: ResidentTask): Promise<ResidentAnswer>;
  /** Deletes the handler's stored values under these keys, such as '#event:paid'. */
  forget(id: string, keys: readonly string[]): Promise<void>;
  /** Atomically reads the store's time and the answers to a task's handler. */
  observe(observation: Observation): Promise<Observed>;
  /** All that once() and the answers to its handler have stored with a task: JSON by key. Not atomic. */
  effects(id: string): Promise<ReadonlyMap<string, string>>;
  /**
   * The effect keys of the answers to a task's handler, sorted, for observe(). Some may be missing if the task has
   * thousands of effects.
   */
  answerKeys(id: string): Promise<readonly string[]>;
  /** The handler's question for this approval. */
  question(id: string, approval: string): Promise<string | undefined>;
  /**
   * Hands off a running task, or records a handoff request. The attempt must then end with the verdict 'suspend' for
   * `#handoff:<number>`.
   */
  handOff(request: HandoffRequest): Promise<HandoffRecorded>;
  /** Accepts or declines a handoff. The task resumes either way. */
  answerHandoff(answer: HandoffAnswer): Promise<HandoffAnswered>;
}
