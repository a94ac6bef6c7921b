// The part of the task store that brings tasks to agents without a queue.

import type { PriorityClass } from '../../../base/priority.js';
import type { Grant, ReadyTask } from '../../queue/task/store-types.js';
import type { PickCounts, PickKind } from './pick-lists.js';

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

/** The pick lists of an agent: its own, and those of these capabilities. */
export interface PickScope {
  /** '' leaves out the agent's own list. */
  readonly agent: string;
  /** The agent's instance, which decides the routes that it fits. Default: an agent without tags and release. */
  readonly holder?: string;
  readonly capabilities: readonly string[];
}

export interface PickRequest extends PickScope {
  readonly holder: string;
  readonly kind: PickKind;
  readonly priority: PriorityClass;
  /** The capabilities whose tasks are skipped, unless they have a route. */
  readonly failing?: readonly string[];
}

export interface Picked {
  readonly task: ReadyTask;
  readonly grant: Grant;
  /** The tasks for which its start made room. The caller must dispatch them. */
  readonly ready: readonly ReadyTask[];
}

/** Lets agents take tasks ahead of their messages. */
export interface RoutingStore {
  /** Records how many directly assigned tasks an agent accepts. Returns false if the instance is no longer an agent. */
  setOpenings(openings: Openings): Promise<boolean>;
  /** Counts the listed tasks that are due. The counts may include tasks that pick() finds unable to start. */
  countPicks(scope: PickScope): Promise<PickCounts>;
  /** Grants the listed task of a class that has been due for longest, ahead of its message. */
  pick(request: PickRequest): Promise<Picked | undefined>;
}
