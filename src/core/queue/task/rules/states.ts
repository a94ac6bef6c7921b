// Task states and their allowed transitions.

import type { ErrorRecord } from '../../../../base/errors/record.js';
import type { FinalState, TaskReason, TaskState } from '../../../tasks/contract.js';

/** The stored states. 'dispatched' is derived: a ready task whose message the broker confirmed. */
export type StoredState = Exclude<TaskState, 'dispatched'>;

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

export function isFinalState(state: TaskState): state is FinalState {
  return TRANSITIONS[state].length === 0;
}

/** The error that is stored with a cancelled task. */
export function cancelError(
  id: string,
  how: { readonly reason: TaskReason; readonly code?: string; readonly note?: string },
): ErrorRecord {
  return {
    code: how.code ?? how.reason.toUpperCase(),
    message: how.note ?? `Task ${id}: ${how.reason.replaceAll('_', ' ')}.`,
  };
}

/** The error code of a task whose published message expired. RabbitMQ's own dead letter has the same. */
export const MESSAGE_EXPIRED = 'EXPIRED';
