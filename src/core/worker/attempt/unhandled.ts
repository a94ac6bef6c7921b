// Rejections that nothing handles, in an attempt whose code has received the failure of an operation. The loser of a
// race has a handler for its rejection, whereas an async function that the code has forgotten to await has none.
//
// Invariant: such an attempt does not complete, and the rejection does not end the process. Node treats every other
// rejection as it would without this module.

import { nextTurn } from '../../../base/async/event-loop.js';
import { type Clock, sleep } from '../../../base/time/clock.js';
import { currentWork } from '../../context/running-work.js';

const byAttempt = new WeakMap<object, UnhandledRejections>();
const byPromise = new WeakMap<Promise<unknown>, UnhandledRejections>();

export class UnhandledRejections {
  readonly #errors = new Map<Promise<unknown>, unknown>();
  readonly #reportLate: (error: unknown) => void;
  #isClosed = false;

  /** `reportLate` gets the errors that arrive after close(). */
  constructor(attempt: object, reportLate: (error: unknown) => void) {
    this.#reportLate = reportLate;
    byAttempt.set(attempt, this);
    listen();
  }

  add(promise: Promise<unknown>, error: unknown): void {
    if (this.#isClosed) return void this.#reportLate(error);
    this.#errors.set(promise, error);
    byPromise.set(promise, this);
  }

  delete(promise: Promise<unknown>): void {
    this.#errors.delete(promise);
  }

  /** Rejects with the first error that is still unhandled. */
  async check(clock: Clock): Promise<void> {
    // Node reports rejections only between macrotasks. A simulation has almost none, and passes its time instead.
    await Promise.race([nextTurn(), sleep(clock, 1)]);
    for (const error of this.#errors.values()) throw error;
  }

  close(): void {
    this.#isClosed = true;
    this.#errors.clear();
  }
}

/** Node calls it in the asynchronous context of the promise. */
function onUnhandled(error: unknown, promise: Promise<unknown>): void {
  const attempt = currentWork()?.context;
  const rejections = attempt && byAttempt.get(attempt);
  if (rejections !== undefined) return void rejections.add(promise, error);
  if (process.listenerCount('unhandledRejection') > 1) return;
  // Any listener disables Node's own treatment, which depends on --unhandled-rejections.
  process.off('unhandledRejection', onUnhandled);
  void Promise.reject(error);
  void nextTurn().then(listen);
}

const onHandled = (promise: Promise<unknown>): void => byPromise.get(promise)?.delete(promise);

function listen(): void {
  process.off('unhandledRejection', onUnhandled).on('unhandledRejection', onUnhandled);
  process.off('rejectionHandled', onHandled).on('rejectionHandled', onHandled);
}
