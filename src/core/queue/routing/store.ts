// The part of the task store that brings tasks to agents without a queue.

import type { PriorityClass } from '../../../base/priority.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { ClaimedTask } from '../attempt/claimed.js';
import type { AssignedTask, ReadyTask } from '../task/store-types.js';
import type { PickCounts, PickKind } from './pick-lists.js';

/** The number of directly assigned tasks that an agent accepts, per capability. */
export interface Openings {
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

/** The pick lists of an agent: its own, and those of these capabilities. */
export interface PickScope {
  readonly agent: string;
  /** The agent's instance, which decides the routes that it fits. Default: an agent without tags and release. */
  readonly holder?: string;
  readonly capabilities: readonly string[];
}

export interface PickRequest extends PickScope {
  readonly holder: string;
  readonly kind: PickKind;
  readonly priority: PriorityClass;
  /** The capabilities whose latest attempts on this agent have failed. Their retries overtake no older task. */
  readonly failing?: readonly string[];
}

export interface Counted {
  /** They may include tasks that pick() leaves to other agents, or finds unable to start. */
  readonly counts: PickCounts;
  /** How many tasks the store has granted or assigned to the instance. */
  readonly held: number;
  readonly hasOverdueTimers: boolean;
}

export interface Picked {
  /** Unset if the agent may start none. */
  readonly task: AssignedTask | undefined;
  /** The tasks for which the picks made room. The caller must dispatch them. */
  readonly ready: readonly ReadyTask[];
}

/** Lets agents take tasks that have no message. */
export interface RoutingStore {
  /** Records how many directly assigned tasks an agent accepts. Returns false if the instance is no longer an agent. */
  setOpenings(openings: Openings): Promise<boolean>;
  /** Passes on the tasks that the calls of other instances assign to this one. `onMissed`: some may have been lost. */
  onAssigned(instance: string, listener: (task: ClaimedTask) => void, onMissed: () => void): Promise<Cancel>;
  /** Replaces the connection of those listeners if it does not respond. */
  probeAssignments(): Promise<void>;
  countPicks(scope: PickScope): Promise<Counted>;
  /** Grants the listed task of a kind and class that has waited longest. */
  pick(request: PickRequest): Promise<Picked>;
}
