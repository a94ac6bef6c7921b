// Retries Muster's own calls to Redis, RabbitMQ and PostgreSQL during an outage. retry.ts has the backoff of tasks.
import { isStoreOutage } from '../errors/store-outage.js';
import { type Clock, sleep } from '../time/clock.js';
import { type FailureEmitter, reportFailure } from './service.js';

/** The delay before a failed call to a server is retried. */
export const RETRY_DELAY_MS = 500;

export interface RetryCallOptions {
  readonly clock: Pick<Clock, 'after'>;
  /** false: the call rejects with this error. */
  readonly shouldRetry: (error: unknown) => boolean;
  /** Called before each delay. */
  readonly onRetry?: (error: unknown) => void;
  /** Called when the call has succeeded, or has failed for the last time. */
  readonly onEnd?: () => void;
  /** Once it has aborted, no retry starts and the call rejects with its last error. */
  readonly signal?: AbortSignal;
  /** Default: RETRY_DELAY_MS. */
  readonly delayMs?: number | ((error: unknown) => number);
}

/** Repeats `call` until it succeeds or the options rule out a retry. */
export async function retryCall<T>(
  { clock, shouldRetry, onRetry, onEnd, signal, delayMs = RETRY_DELAY_MS }: RetryCallOptions,
  call: () => T | Promise<T>,
): Promise<T> {
  try {
    for (;;) {
      try {
        return await call();
      } catch (error) {
        if (!shouldRetry(error) || signal?.aborted) throw error;
        onRetry?.(error);
        await sleep(clock, typeof delayMs === 'number' ? delayMs : delayMs(error));
        if (signal?.aborted) throw error;
      }
    }
  } finally {
    onEnd?.();
  }
}

export interface UntilStoredOptions {
  /** The name of the call in the event `loop.failed`. */
  readonly what: string;
  readonly clock: Clock;
  readonly emitter: FailureEmitter;
  /** true: the result is no longer needed, and the call rejects with STORE_UNAVAILABLE. */
  readonly isOver: () => boolean;
}

/** Retries while the store is unavailable. For results that must not be lost, because their effect has happened. */
export function untilStored<T>(
  { what, clock, emitter, isOver }: UntilStoredOptions,
  call: () => Promise<T>,
): Promise<T> {
  const shouldRetry = (error: unknown) => isStoreOutage(error) && !isOver();
  return retryCall({ clock, shouldRetry, onRetry: (error) => reportFailure(emitter, what, error) }, call);
}

/** Reports a failure and waits for the retry delay. For loops that do more than repeat one call, such as consumers. */
export function reportAndWait(
  clock: Pick<Clock, 'after'>,
  emitter: FailureEmitter,
  what: string,
  error: unknown,
): Promise<void> {
  reportFailure(emitter, what, error);
  return sleep(clock, RETRY_DELAY_MS);
}
