// Limits how long one try waits for a provider that sends nothing.
import { markHandled } from '../../base/async/mark-handled.js';
import { onAbort } from '../../base/async/on-abort.js';
import { propertyOf } from '../../base/errors/record.js';
import type { Cancel, Clock } from '../../base/time/clock.js';
import type { Model, ModelRequest, Part } from './protocol.js';

/** A model may reason or run the provider's tools for this long without a sign of life. */
const DEFAULT_MS = 3_600_000;
/** The longest pause within a text part. */
const DEFAULT_TEXT_MS = 600_000;

/** For the first sign of life of a stream, in the first try. */
const FIRST_PART_MS = 60_000;

/** Each timeout extends the limit, because a local model may load for minutes before it responds. */
export const firstPartMs = (timeouts: number): number => Math.min(DEFAULT_MS, FIRST_PART_MS * 4 ** timeouts);

/** The reason with which AbortSignal.timeout() and the SDK's `timeout` abort. */
export const isTimeout = (reason: unknown): boolean => propertyOf(reason, 'name') === 'TimeoutError';

/**
 * The same model, whose request fails with a TimeoutError if the response, or the next part of its stream, takes longer
 * than `timeoutMs`. A timeout also ends the wait for a model that ignores its signal. Its stream is only async
 * iterable: each web stream in between would cost a token as much as storing it. `firstMs`: the default until a
 * stream has begun.
 */
export function withTimeout(model: Model, clock: Clock, timeoutMs: number | undefined, firstMs = DEFAULT_MS): Model {
  return {
    specificationVersion: model.specificationVersion,
    provider: model.provider,
    modelId: model.modelId,
    get supportedUrls() {
      return model.supportedUrls;
    },
    async doGenerate(given: ModelRequest) {
      const watchdog = new Watchdog(clock, given);
      try {
        return await watchdog.within(Promise.resolve(model.doGenerate(watchdog.request)), timeoutMs ?? DEFAULT_MS);
      } finally {
        watchdog.stop();
      }
    },
    async doStream(given: ModelRequest) {
      const watchdog = new Watchdog(clock, given);
      async function* parts(stream: AsyncIterable<Part>): AsyncGenerator<Part> {
        const source = stream[Symbol.asyncIterator]();
        try {
          for (let ms = firstMs; ;) {
            const { done, value } = await watchdog.within(source.next(), timeoutMs ?? ms);
            if (done) return;
            // The provider's package adds this part without hearing from the provider.
            if (value.type !== 'stream-start') ms = value.type === 'text-delta' ? DEFAULT_TEXT_MS : DEFAULT_MS;
            yield value;
          }
        } finally {
          watchdog.stop();
          // A stream that is silent may never confirm this, and its error adds nothing to the one that ended the loop.
          markHandled(Promise.resolve(source.return?.()));
        }
      }
      try {
        const opened = Promise.resolve(model.doStream(watchdog.request));
        const result = (await watchdog.within(opened, timeoutMs ?? firstMs)) as { stream: AsyncIterable<Part> };
        return { ...result, stream: parts(result.stream) };
      } catch (error) {
        watchdog.stop();
        throw error;
      }
    },
  };
}

interface Wait {
  readonly ms: number;
  /** By the monotonic clock. */
  readonly until: number;
  readonly reject: (why: unknown) => void;
}

/** Times one wait after another. A timer for each token would cost more than reading it, so one timer serves many. */
class Watchdog {
  /** The request, with a signal that a timeout aborts. */
  readonly request: never;
  readonly #clock: Clock;
  readonly #own = new AbortController();
  readonly #signal: AbortSignal;
  readonly #off: Cancel;
  #wait: Wait | undefined;
  #timer: { readonly at: number; readonly cancel: Cancel } | undefined;

  constructor(clock: Clock, given: ModelRequest) {
    this.#clock = clock;
    this.#signal = AbortSignal.any([this.#own.signal, given.abortSignal ?? []].flat());
    this.request = { ...given, abortSignal: this.#signal } as never;
    this.#off = onAbort(this.#signal, (reason) => isTimeout(reason) && this.#wait?.reject(reason));
  }

  within<T>(next: PromiseLike<T>, ms: number): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      const until = this.#clock.monotonic() + ms;
      this.#wait = { ms, until, reject };
      if (this.#signal.aborted && isTimeout(this.#signal.reason)) reject(this.#signal.reason);
      if (this.#timer === undefined || until < this.#timer.at) this.#checkIn(ms, until);
      next.then((value) => {
        this.#wait = undefined;
        resolve(value);
      }, reject);
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#off();
  }

  #checkIn(ms: number, at: number): void {
    this.#timer?.cancel();
    const check = (): void => {
      const wait = this.#wait;
      this.#timer = undefined;
      if (wait === undefined) return;
      if (wait.until > at) this.#checkIn(Math.max(1, wait.until - this.#clock.monotonic()), wait.until);
      else this.#expire(wait);
    };
    this.#timer = { at, cancel: this.#clock.after(ms, check) };
  }

  #expire({ ms, reject }: Wait): void {
    const why = `The provider sent nothing for ${ms} ms. If the model needs longer, raise timeoutMs of ai.model()`;
    this.#own.abort(new DOMException(why, 'TimeoutError'));
    reject(this.#own.signal.reason);
  }
}
