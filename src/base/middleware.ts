// Runs the application's middleware around a handler of any kind. See docs/guides/application.md.
//
// Invariant: the handler runs at most once, and its result or error passes through unchanged unless a middleware throws.
import { onAbort } from './async/on-abort.js';
import { InvalidInput } from './errors/errors.js';
import { propertyOf } from './errors/record.js';

/** The call of a handler that a middleware wraps. */
export interface HandlerCall {
  /** The kind of handler. 'request' includes broadcasts, and 'message' is a message in a thread. */
  readonly kind: 'task' | 'workflow' | 'request' | 'event' | 'message' | 'vote';
  /** The capability, the topic of the event, the thread of the message, or the vote's question. */
  readonly name: string;
  /** The id of the task, request, event, message or vote. */
  readonly id: string;
  /** Starts at 1. A task that resumes after a suspension has the next number. Always 1 for messages and votes. */
  readonly attempt: number;
  /** The tenant that the work belongs to. */
  readonly tenant: string | undefined;
  /** What the handler is called with, before any schema has read it. For a task or request, it is a copy. */
  readonly input: unknown;
}

/** How the call of a handler ended. */
export type HandlerOutcome =
  | {
      /** The handler returned. */
      readonly status: 'completed';
      /** What it returned. Do not modify it. */
      readonly output: unknown;
    }
  | {
      /** The handler threw or timed out, or a schema refused its input or result. It may be retried. */
      readonly status: 'failed';
      /** What was thrown. */
      readonly error: unknown;
    }
  | {
      /** The task waits, and its handler runs again later. */
      readonly status: 'suspended';
    }
  | {
      /** Muster stopped the handler: its task was cancelled, its process is stopping, or a lease was lost. */
      readonly status: 'aborted';
      /** The reason of the handler's signal. */
      readonly reason: unknown;
    };

/**
 * Wraps every call of a handler. `next()` runs the handler, and never rejects. The middleware's return value is ignored.
 * If it throws, the call fails with that error.
 */
export type Middleware = (call: HandlerCall, next: () => Promise<HandlerOutcome>) => unknown;

/** How Muster ends a call before its handler has returned. */
export interface Interruption {
  readonly signal: AbortSignal;
  /** Calls the listener when Muster no longer waits for the handler. */
  onEnd(listener: () => void): void;
}

/** For a call that ends as soon as its own signal aborts. */
export const interruptionBy = (signal: AbortSignal): Interruption => ({
  signal,
  onEnd: (listener) => onAbort(signal, listener),
});

/** The first middleware is the outermost. Settles like the handler, and never before it. */
export function throughMiddleware<T>(
  chain: readonly Middleware[] | undefined,
  describe: () => HandlerCall,
  handler: () => T | Promise<T>,
  interruption?: Interruption,
): T | Promise<T> {
  if (chain === undefined) return handler();
  const call = describe();
  const runFrom = async (index: number): Promise<T> => {
    const middleware = chain[index];
    if (middleware === undefined) return handler();
    let inner: Promise<T> | undefined;
    let outcome: Promise<HandlerOutcome> | undefined;
    const next = (): Promise<HandlerOutcome> => {
      // A middleware may have waited until after a timeout or cancellation.
      inner ??= interruption?.signal.aborted ? Promise.reject(interruption.signal.reason) : runFrom(index + 1);
      outcome ??= outcomeOf(inner, interruption);
      return outcome;
    };
    try {
      await middleware(call, next);
    } finally {
      await Promise.allSettled([inner]);
    }
    if (inner !== undefined) return inner;
    throw InvalidInput('The middleware', 'it returned without calling next(). To refuse a call, throw an error');
  };
  return runFrom(0);
}

function outcomeOf(handled: Promise<unknown>, interruption: Interruption | undefined): Promise<HandlerOutcome> {
  return new Promise((resolve) => {
    const signal = interruption?.signal;
    // The handler may have caught the reason of its signal, and then returned or thrown something else.
    const end = (own: HandlerOutcome): void => resolve(signal?.aborted ? interrupted(signal.reason) : own);
    handled.then(
      (output) => end({ status: 'completed', output }),
      (error) => end({ status: 'failed', error }),
    );
    interruption?.onEnd(() => signal?.aborted && resolve(interrupted(signal.reason)));
  });
}

function interrupted(reason: unknown): HandlerOutcome {
  const code = propertyOf(reason, 'code');
  if (code === 'SUSPENDED') return { status: 'suspended' };
  return code === 'TIMED_OUT' ? { status: 'failed', error: reason } : { status: 'aborted', reason };
}
