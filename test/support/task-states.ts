// The allowed transitions of a task, against which the model and the manual's diagram are checked.

import type { StoredState } from '../../src/core/queue/task/rules/states.js';
import type { TaskState } from '../../src/core/tasks/contract.js';

/** The possible initial states. */
export const FIRST_STATES = ['blocked', 'scheduled', 'limited', 'ready'] as const satisfies readonly StoredState[];

export const TRANSITIONS = {
  /** Waits for dependencies, its turn or an approval. May end with a dependency, according to the failure rule. */
  blocked: ['scheduled', 'ready', 'limited', 'dead', 'cancelled'],
  /** Waits for `notBefore`. */
  scheduled: ['ready', 'limited', 'dead', 'cancelled'],
  /** Waits for its locks, or in its tenant's wait queue for a slot or token of its limit. */
  limited: ['ready', 'dead', 'cancelled'],
  /** In the outbox until an agent claims it; its message may be in transit. To limited: it lost its locks. */
  ready: ['dispatched', 'running', 'limited', 'dead', 'cancelled'],
  dispatched: ['running', 'limited', 'dead', 'cancelled'],
  /** An agent runs it. To ready: handed back or rescued. To running: another bus-only agent took over. */
  running: ['ready', 'limited', 'running', 'suspended', 'retrying', 'completed', 'dead', 'cancelled'],
  /**
   * Its handler waits for other tasks, an approval or a timer without holding a slot, and then reruns from the start.
   */
  suspended: ['ready', 'limited', 'dead', 'cancelled'],
  /**
   * Waits for its next attempt. To running: its message returned in time. To ready: the message was lost, and the store
   * released the task.
   */
  retrying: ['ready', 'limited', 'running', 'dead', 'cancelled'],
  completed: [],
  dead: [],
  cancelled: [],
} as const satisfies Record<TaskState, readonly TaskState[]>;
