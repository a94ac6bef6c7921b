// The outbox of replies to publishers. Requests are opaque strings here, and sender.ts decides who receives what.
//
// A task or run keeps the request of the message from which it was stored. Each time it ends, that request becomes due
// in the same step. A request leaves the outbox only through settleReplies(), and until then neither retention, a purge
// nor the archive removes its task. The exception is a purge of a task whose reply has failed to reach the queue of a
// single process (timers/review.lua).

/** How long a manager has to publish a reserved reply. */
export const RESERVED_MS = 10_000;
/** When the request of an unfinished task is first checked, in case a debounced input has replaced its own. */
export const FIRST_CHECK_MS = 10_000;
/** The store counts no further reservations of a request. */
export const MAX_TRIES = 1000;
/** A batch ends with the outcome that reaches this size. */
export const MAX_BATCH_BYTES = 8 * 1024 * 1024;
export const MAX_FAILED = 1000;
/** Stands for the task id of a request that contains its own reply. */
export const NO_TASK = '';

export interface ReservedReply {
  readonly id: string;
  readonly request: string;
  /** The end of the reservation, in epoch ms. */
  readonly until: number;
  /** The number of reservations since the request last became due, including this one. */
  readonly tries: number;
  /** The request that the task keeps, if it has one. */
  readonly ofTask?: string | undefined;
  /** The JSON of the task's outcome, if it has ended. */
  readonly outcome?: string | undefined;
  /** That of the task. */
  readonly traceparent?: string | undefined;
  /** The id is that of a run, which keeps `ofTask`. A run has no stored outcome. */
  readonly isRun?: true;
}

export interface SettledReply extends Pick<ReservedReply, 'id' | 'request' | 'until' | 'tries'> {
  /** The request is due again after this time. Default: it is removed. */
  readonly retryInMs?: number | undefined;
  /** Why the reply was not delivered. Only with `retryInMs`. */
  readonly problem?: string | undefined;
}

export interface FailedReply {
  readonly request: string;
  readonly problem: string;
}

export interface ReplyStore {
  /** Adds a request to the outbox, or makes it due again. 'unknown': there is no such task, and nothing was added. */
  oweReply(id: string, request: string): Promise<{ readonly outcome: 'owed' | 'unknown' }>;
  /** Adds an event to the outbox if a durable queue receives it, and resolves to whether one does. See owed-events.ts. */
  oweEvent(id: string, event: string, entry: string): Promise<boolean>;
  /** The requests that are due, oldest first, each reserved for the caller. */
  reserveReplies(limit: number): Promise<readonly ReservedReply[]>;
  /** Ends reservations. A request that has become due or been reserved again in the meantime is unchanged. */
  settleReplies(replies: readonly SettledReply[]): Promise<void>;
  /** The replies whose latest delivery failed. If it returns MAX_FAILED or more, there may be others. */
  failedReplies(): Promise<readonly FailedReply[]>;
  /** The reply to the request that this task keeps, if its latest delivery failed. */
  failedReply(id: string): Promise<FailedReply | undefined>;
}
