// Carries a loop's total timeout across a suspension. The replay starts a new timer, and a signal does not reveal its
// duration. The agent that suspended the task therefore keeps listening to the old signal, and notifies the fleet.

import { answerCacheOf } from '../../app/integrations.js';
import { onAbort } from '../../base/async/on-abort.js';
import { inBackground, reportFailure } from '../../base/async/service.js';
import { errorMessage, propertyOf } from '../../base/errors/record.js';
import { digestOf } from '../../base/json/digest.js';
import { type Context, servicesOf } from '../../core/adapter/index.js';
import { isTimeout } from './timeout.js';

const TTL_MS = 30 * 86_400_000;
/** The SDK's timeouts for a part of a loop. They measure activity, so a resumed loop starts them again. */
const PARTIAL = /^(step|chunk|first chunk|tool) timeout/i;

/** Stores the number of the last attempt whose timer has `expired`, and of the last that has `failed` of a timeout. */
export class Expiry {
  readonly #context: Context;
  readonly #signal: AbortSignal;
  readonly #loop: string;

  /** `loop`: the same in every attempt. */
  constructor(context: Context, signal: AbortSignal, loop: string) {
    this.#context = context;
    this.#signal = signal;
    this.#loop = loop;
  }

  /** Runs a call of the loop, during which the task may be suspended. */
  async during<T>(call: () => Promise<T>): Promise<T> {
    const { signal: attempt } = this.#context;
    let offAttempt: (() => void) | undefined;
    const off = onAbort(this.#signal, (reason) => {
      if (!isTimeout(reason) || PARTIAL.test(errorMessage(reason))) return;
      offAttempt = onAbort(attempt, (why) => propertyOf(why, 'code') === 'SUSPENDED' && this.note('expired'));
    });
    try {
      return await call();
    } finally {
      if (!attempt.aborted) {
        off();
        offAttempt?.();
      }
    }
  }

  /** Whether the timer of an earlier attempt has expired. After the loop has failed of that, its retry starts afresh. */
  async hasExpired(): Promise<boolean> {
    const { attempt, client } = this.#context;
    if (attempt === 1) return false;
    const { emitter } = servicesOf(client);
    const answers = answerCacheOf(client);
    try {
      const expired = await answers.get(this.#keyOf('expired'));
      return expired !== undefined && Number(expired) > Number((await answers.get(this.#keyOf('failed'))) ?? 0);
    } catch (error) {
      reportFailure(emitter, 'read the timeout of a tool loop', error);
      return false;
    }
  }

  note(what: 'expired' | 'failed'): void {
    const { attempt, client } = this.#context;
    const { emitter, isClosed } = servicesOf(client);
    if (isClosed() || (what === 'failed' && attempt === 1)) return;
    inBackground(
      emitter,
      'store the timeout of a tool loop',
      answerCacheOf(client).put(this.#keyOf(what), `${attempt}`, TTL_MS),
    );
  }

  #keyOf(what: string): string {
    return digestOf(['timeout', what, this.#context.run, this.#context.id, this.#loop]);
  }
}
