// Types for waiting on a task, run or vote.

import type { Duration } from './time/temporal.js';

export interface WaitOptions {
  /** Rejects with WAIT_TIMEOUT after this time, with a message that describes the task's state. Default: no limit. */
  readonly timeoutMs?: Duration;
  /** When it aborts, the wait rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

/** Runs a wait for a task, a run or a vote; `signal` ends it. */
export type Await = <T>(
  id: string,
  wait: (signal: AbortSignal | undefined) => Promise<T>,
  signal?: AbortSignal,
) => Promise<T>;

/** Like Await, with the caller's options. `stateOf` returns a sentence for the timeout error. */
export type LimitedAwait = <T>(
  id: string,
  options: WaitOptions | AbortSignal | undefined,
  wait: (signal: AbortSignal | undefined) => Promise<T>,
  stateOf: () => Promise<string>,
) => Promise<T>;
