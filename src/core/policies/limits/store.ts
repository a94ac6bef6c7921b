// What the store of limits accepts and returns (docs/internals/adr/0009).
import type { PriorityClass } from '../../../base/priority.js';
import type { ReadyTask } from '../../queue/task/store-types.js';

/** The id of the `wake` notice that every instance with claimed tasks receives when a pause begins. */
export const PAUSE_NOTICE = '#limit-paused';

/** How many awaited tasks a loan considers. */
export const MAX_AWAITED = 100;

/** This many tokens per `perMs`. */
export interface Rate {
  readonly tokens: number;
  readonly perMs: number;
  /** How many tokens can accrue. Default and maximum: `tokens`. */
  readonly burst?: number | undefined;
}

/** At least one field is set. */
export interface LimitDefinition {
  /** The maximum number of running tasks with the key, across the fleet. */
  readonly concurrency?: number;
  /** The rate at which attempts may start. */
  readonly rate?: Rate;
}

export interface TenantWaiting {
  /** '' for tasks that name no tenant. */
  readonly tenant: string;
  readonly priority: PriorityClass;
  /** Includes the tasks behind the heads of lanes. */
  readonly tasks: number;
}

export interface LimitState {
  readonly key: string;
  /** Its own definition, or that of `pattern`. undefined if neither exists. */
  readonly definition?: LimitDefinition;
  readonly pattern?: string;
  /** The ms until its pause ends, if it is paused. */
  readonly pausedMs?: number;
  /** Number of its slots that tasks hold. */
  readonly inUse: number;
  /** Waiting tenants in admission order: by class, then by turn. At most 100 per class. */
  readonly waiting: readonly TenantWaiting[];
  /** The ms until the next token. 0 if one is available, or if there is no rate. */
  readonly tokenInMs: number;
}

/** A task's position in the wait queue of its limit. */
export interface LimitPlace {
  /** When it began to wait, ms since 1970. */
  readonly since: number;
  /** The number of tasks ahead of it with the same tenant and class. */
  readonly ahead: number;
  /** The number of waiting tenants in its class, including its own. */
  readonly tenants: number;
  /** The number of waiting tasks in more urgent classes. */
  readonly urgent: number;
  /** The ms until the task whose turn it is fits, by the rate or a pause. */
  readonly nextInMs?: number;
  /** Whether it waits only until the agents of its capability have taken earlier tasks. */
  readonly waitsForAgents: boolean;
  /** The number of ready tasks that precede it: for the same agents if it waits for them, otherwise for any. */
  readonly invited: number;
  readonly oldestInvited?: string | undefined;
}

/** Limited tasks that wait in the same way. */
export interface LimitedGroup {
  readonly capability: string;
  readonly priority: PriorityClass;
  /** The limit at which they wait. For the tasks behind the head of a lane, all their limits. */
  readonly keys: readonly string[];
  /** Whether they are in a side line. */
  readonly isAside: boolean;
  readonly tasks: number;
}

export interface LimitRoom extends Pick<LimitState, 'key' | 'pattern' | 'pausedMs'> {
  readonly concurrency?: number | undefined;
  /** The slots that tasks hold or are invited to. */
  readonly taken: number;
  /** Whether half of its burst is available, or it has no rate. */
  readonly hasSpareTokens: boolean;
}

export interface LimitBacklog {
  readonly groups: readonly LimitedGroup[];
  /** The limits that `groups` name. */
  readonly limits: readonly LimitRoom[];
  /** Some tasks were not counted. */
  readonly isMore: boolean;
}

export interface LoanAnswer {
  /** false: the limits are full, and the handler must ask for its slots again. */
  readonly isDone: boolean;
  /** The caller must dispatch these. */
  readonly ready: readonly ReadyTask[];
}
