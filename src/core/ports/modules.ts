// What the core asks of the modules and integrations, which it may not import.

import type { Cancel } from '../../base/time/clock.js';
import type { TaskMessage } from '../tasks/contract.js';
import type { ReadOutbox } from './outbox.js';
import type { Vote } from './votes/contract.js';

export interface Modules {
  /** Of the core and of every module. Applications may not publish under these names. */
  readonly eventNames: readonly string[];
  readonly stepNames: StepNames;
  readonly readOutbox: ReadOutbox;
  readonly votes: VoteWaits;
  /** Throws if a workflow is part of something that would not know its fork. */
  checkFork(id: string, message: TaskMessage): void;
  /** Closes the threads of a task's expired handoffs. */
  closeHandoffs(task: string): Promise<void>;
  /** Replays the dead letter of a task, in the name of `by`. */
  replayDeadTask(id: string, by: string): Promise<{ redriven: number; refused: readonly { why: string }[] }>;
  /** Stores the approval that an event asks for. */
  openApproval(data: unknown, from: ApprovalAsker): Promise<void>;
  isTenantLimited(tenant: string): Promise<boolean>;
}

export interface ApprovalAsker extends Pick<TaskMessage, 'root' | 'tenant' | 'untrusted' | 'traceparent'> {
  /** Of an event that may be published again. */
  readonly id?: string | undefined;
  readonly traceExtras?: TaskMessage['trace_extras'];
}

/** Interprets the steps that libraries record. The names of other steps are returned unchanged. */
export interface StepNames {
  /** The name that the CLI and the dashboard show. */
  readableName(this: void, name: string, label?: string): string;
  /** The same, without the prefix of a plain handler's step. */
  shownStep(this: void, name: string): string;
  /** The request by which a replay recognizes the step, if it has one. */
  promptOf(this: void, name: string, output: unknown): unknown;
}

export interface VoteWaits {
  /** In Unix ms. undefined: there is no such vote. */
  openedAt(id: string): Promise<number | undefined>;
  read(id: string): Promise<Vote | undefined>;
  notFound(id: string): Error;
  /** Notifications can be lost. */
  onEnded(listener: (id: string) => void): Promise<Cancel>;
  /** A vote outlives its retention while a task still needs its result. */
  keep(id: string, reader: string, isNeeded: boolean): Promise<void>;
}

export interface Turns {
  /** Why a conversation no longer wants the tree of a task. undefined: it does. */
  whyClosed(conversation: string, task: string, isDead: boolean): Promise<string | undefined>;
}
