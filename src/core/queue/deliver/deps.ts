// What the dispatcher and its relay share.

import type { Bus } from '../../../base/bus/port.js';
import type { Clock } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';
import type { QueueStore } from '../task/store.js';
import type { ReadyTask } from '../task/store-types.js';
import type { Assignments } from './assignments.js';

export interface DispatcherDeps {
  readonly bus: Bus;
  readonly tasks: QueueStore;
  readonly clock: Clock;
  readonly prefix: string;
  /** Whether task messages carry CloudEvents binary-mode headers. */
  readonly cloudEvents: boolean;
  readonly emitter: Emitter;
  /** Ends a task whose message the broker will never accept. */
  readonly giveUp: (id: string, error: unknown) => Promise<void>;
  /** Sends tasks that are already assigned to an agent. */
  readonly assigned: Assignments;
}

/** `checks`: how many times the task was checked for a lost message before this copy (rules/outbox.ts). */
export type Sending = ReadyTask & { readonly checks?: number };
