// The options and results of the waiting steps of a context or a flow.
import type { z } from 'zod';
import type { Json } from '../../../base/json/value.js';
import type { Duration } from '../../../base/time/temporal.js';
import type { SubmitOptions } from '../../tasks/client.js';
import type { Uniqueness } from '../../tasks/contract.js';

export interface AskCallerOptions<Answer = unknown> {
  /** The type of the answer. Default: a string for a message of text, and otherwise its data. */
  readonly schema?: z.ZodType<Answer>;
  /** After this time the wait resolves to undefined. Default: no limit. */
  readonly expiresMs?: Duration;
}

export interface ResultOptions {
  /** After this time the step rejects with WAIT_TIMEOUT, and the awaited task keeps running. Default: no limit. */
  readonly timeoutMs?: Duration;
}

/** The options of context.handOff(). */
export interface HandOffOptions {
  /** The reason for the handoff, shown to the receiving agent. */
  readonly reason: string;
  /** The id of the receiving agent. Default: any agent that offers the capability. */
  readonly agent?: string;
  /** JSON context for the receiving agent. The results of once() and of steps always stay with the task. */
  readonly context?: Json;
  /** true: the receiver must accept the handoff. Default: the task is handed off immediately. */
  readonly ask?: boolean;
  /** With `ask`: how long to wait for a response. Default: 5 min. */
  readonly expiresMs?: Duration;
}

export interface ApprovalStepOptions {
  /** The approval expires after this time. Default: no limit. */
  readonly expiresMs?: Duration;
  /** The risk of the action, from 0 (harmless) to 1. */
  readonly risk?: number;
  /** The question for the approver. It is shown whole, with secrets redacted. At most 250,000 characters. */
  readonly question?: string;
}

/** How an approval ended. `at`: an ISO 8601 time. `comment`: the note of an approval, or the reason for a refusal. */
export type Decision<Data = unknown> = { readonly at: string; readonly by?: string; readonly comment?: string } & (
  | { readonly approved: true; readonly outcome: 'approved'; readonly data: Data }
  | { readonly approved: false; readonly outcome: 'refused' | 'expired'; readonly data?: undefined }
);

export interface DecisionOptions<Data = unknown> extends ApprovalStepOptions {
  /** The data that the approver must provide. An approval with invalid data is rejected. */
  readonly schema?: z.ZodType<Data>;
}

export type SubtaskOptions = Omit<
  SubmitOptions,
  'after' | 'budget' | 'idempotencyKey' | 'key' | 'onBudgetSpent' | 'onFailure' | 'parent' | 'unique'
> & {
  /** If another task holds this key, the step waits for that task instead. A step cannot be debounced. */
  readonly unique?: Uniqueness;
};
