// Background services: running them periodically, reporting their failures, and starting and stopping them.

import { errorMessage, propertyOf } from '../errors/record.js';
import type { Cancel, Clock } from '../time/clock.js';
import { waitForAll } from './wait-for-all.js';

/** Runs in the background from start() until stop(). */
export interface Service {
  /** Resolves once the service is running. If it rejects, stop() is still called and must undo a partial start. */
  start(): void | Promise<void>;
  stop(): void | Promise<void>;
}

/** A service that runs periodically. */
export interface Loop extends Service {
  /** Starts the next iteration now. Does nothing during an iteration, or while the loop is stopped. */
  runNow(): void;
}

/** Receives failures that have no caller to report to. Logs and metrics subscribe to it. */
export interface FailureEmitter {
  emit(event: 'loop.failed', data: { readonly loop: string; readonly error: string }): void;
}

export function reportFailure(emitter: FailureEmitter, loop: string, error: unknown): void {
  emitter.emit('loop.failed', { loop, error: errorMessage(error) });
}

/** Reports the failure of work that nothing awaits, unless this process has closed its connections meanwhile. */
export function inBackground(emitter: FailureEmitter, name: string, work: Promise<unknown>): void {
  work.catch((error) => {
    if (propertyOf(error, 'code') !== 'CLOSED') reportFailure(emitter, name, error);
  });
}

export interface RepeatOptions {
  readonly clock: Pick<Clock, 'after'>;
  readonly emitter: FailureEmitter;
  /** The delay between iterations. */
  readonly everyMs: number;
  /** Delay the first iteration too, instead of running it immediately. */
  readonly startsWithWait?: boolean;
  /**
   * stop() waits for the running iteration. Do not set it if an iteration may wait for the broker, or a broker outage
   * would block shutdown.
   */
  readonly stopWaits?: boolean;
  /** Report only the first of consecutive failures. */
  readonly reportsOnce?: boolean;
}

/**
 * One iteration. It may resolve to the delay before the next, in ms. `signal` aborts on stop(), and a long iteration
 * should check it between steps.
 */
// biome-ignore lint/suspicious/noConfusingVoidType: most iterations return nothing.
export type Iteration = (signal: AbortSignal) => Promise<number | undefined | void>;

/** Runs `iteration` repeatedly, never concurrently. A failure is reported as `loop.failed`, and the loop continues. */
export function repeat(name: string, iteration: Iteration, options: RepeatOptions): Loop {
  const { clock, emitter, everyMs, startsWithWait = false, stopWaits = false, reportsOnce = false } = options;
  let running: AbortController | undefined;
  /** Set between iterations. */
  let cancel: Cancel | undefined;
  let current: Promise<void> | undefined;
  let hasFailed = false;

  const wait = (ms: number, signal: AbortSignal): void => {
    cancel = clock.after(ms, () => begin(signal), 'poll');
  };
  const begin = (signal: AbortSignal): void => {
    cancel = undefined;
    current = run(signal);
  };
  const run = async (signal: AbortSignal): Promise<void> => {
    let waitMs = everyMs;
    try {
      waitMs = (await iteration(signal)) ?? everyMs;
      hasFailed = false;
    } catch (error) {
      // Failures after stop() are expected: the connections may be closed, and another process does the work.
      if (!signal.aborted && !(reportsOnce && hasFailed)) reportFailure(emitter, name, error);
      hasFailed = true;
    }
    if (!signal.aborted) wait(waitMs, signal);
  };
  return {
    start() {
      if (running !== undefined) return;
      running = new AbortController();
      if (startsWithWait) wait(everyMs, running.signal);
      else begin(running.signal);
    },
    runNow() {
      if (running === undefined || cancel === undefined) return;
      cancel();
      begin(running.signal);
    },
    async stop() {
      running?.abort();
      running = undefined;
      cancel?.();
      cancel = undefined;
      if (stopWaits) await current;
    },
  };
}

/** A service that holds a subscription. `subscribe` returns the function that cancels it. */
export function listener(subscribe: () => Cancel | Promise<Cancel>): Service {
  let off: Cancel | undefined;
  return {
    async start() {
      off = await subscribe();
    },
    stop: () => off?.(),
  };
}

/**
 * Starts services in order, and resolves to a function that stops them all. If one fails to start, stops it and the
 * earlier ones, then rejects.
 */
export async function startAll(services: readonly Service[]): Promise<() => Promise<void>> {
  const started: Service[] = [];
  const stop = async (): Promise<void> => {
    await waitForAll(started.reverse().map(async (service) => service.stop()));
  };
  try {
    for (const service of services) {
      started.push(service);
      await service.start();
    }
  } catch (error) {
    // The startup error matters more than any error during cleanup.
    await Promise.allSettled([stop()]);
    throw error;
  }
  return stop;
}
