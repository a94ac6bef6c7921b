// The part of the task store that knows which ready tasks have a message.

import type { PriorityClass } from '../../../base/priority.js';
import type { ReadyTask } from '../task/store-types.js';

/** A task message that RabbitMQ confirmed. */
export interface ConfirmedMessage {
  readonly id: string;
  readonly priority: PriorityClass;
  /** The attempt that the message is for. Default: the next one. */
  readonly attempt?: number;
  /** The task's number of deaths when the message was published. Default: 0. */
  readonly deaths?: number;
  /** The message has just been published. Otherwise an earlier one is presumed to be queued still. */
  readonly isNew?: boolean;
  /** How many times the dispatcher found the task unclaimed. Default: 0. */
  readonly checks?: number;
}

/** A ready task that a relay must dispatch or check. */
export interface DueTask {
  readonly task: ReadyTask;
  /** RabbitMQ has confirmed its message, or it is listed. */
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

/** Tracks the way of ready tasks to the agents. */
export interface DispatchStore {
  /**
   * Records that RabbitMQ confirmed these messages, so that due() returns the tasks again only after `recheckMs`.
   * Ignores outdated messages.
   */
  dispatched(messages: readonly ConfirmedMessage[], recheckMs: number): Promise<void>;
  /**
   * Records that the message of a task has left its queue without a claim, or has found no queue. If the task is still
   * ready, it moves to its pick list.
   */
  messageGone(id: string): Promise<void>;
  /**
   * Ready tasks that are due for dispatch, or for a recheck because no agent claimed them, P0 first. Each is reserved
   * for the caller for 2 s. They begin with the listed tasks that bus-only agents get.
   */
  due(limit: number): Promise<readonly DueTask[]>;
}
