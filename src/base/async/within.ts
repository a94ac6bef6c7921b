// Waits with a timeout, for responses that may never come.
import type { Clock } from '../time/clock.js';
import { onAbort } from './on-abort.js';

/** Resolves when `promise` settles, either way, or after `ms`. Clears its timer, which would keep the process alive. */
export function within(clock: Clock, ms: number, promise: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const cancel = clock.after(ms, resolve);
    const settled = () => {
      cancel();
      resolve();
    };
    promise.then(settled, settled);
  });
}

/** Settles like `promise`, or after `ms` like `onLate()`. The work of `promise` continues. */
export function unlessLate<T, Late>(
  clock: Clock,
  ms: number,
  promise: Promise<T>,
  onLate: () => Late | Promise<Late>,
): Promise<T | Late> {
  return new Promise((resolve, reject) => {
    const cancel = clock.after(ms, () => resolve(onLate()));
    promise.finally(cancel).then(resolve, reject);
  });
}

/** Resolves after `ms`, or as soon as `signal` aborts. */
export function pause(clock: Clock, ms: number, signal: AbortSignal | undefined): Promise<void> {
  if (signal?.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const end = (): void => {
      for (const cancel of cancels) cancel();
      resolve();
    };
    const cancels = [clock.after(ms, end), onAbort(signal, end)];
  });
}
