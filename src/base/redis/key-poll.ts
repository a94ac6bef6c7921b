// Waits for keys to exist. One command per interval serves all waiters, until it finds a key.
import type { Redis } from 'ioredis';
import type { Cancel, Clock } from '../time/clock.js';

interface Waiter {
  readonly keys: readonly string[];
  wake(): void;
}

export class KeyPoll {
  readonly #redis: Redis;
  readonly #clock: Clock;
  readonly #everyMs: number;
  readonly #waiters = new Set<Waiter>();
  #cancelTimer: Cancel | undefined;

  constructor(redis: Redis, clock: Clock, everyMs: number) {
    this.#redis = redis;
    this.#clock = clock;
    this.#everyMs = everyMs;
  }

  /** Resolves once one of the keys may exist, or `signal` aborts. Never rejects. */
  async untilAny(keys: readonly string[], signal: AbortSignal): Promise<void> {
    if ((await this.#mayExist(keys)) || signal.aborted) return;
    await new Promise<void>((resolve) => {
      const wake = (): void => {
        signal.removeEventListener('abort', wake);
        this.#waiters.delete(waiter);
        this.#updateTimer();
        resolve();
      };
      const waiter = { keys, wake };
      signal.addEventListener('abort', wake);
      this.#waiters.add(waiter);
      this.#updateTimer();
    });
  }

  #updateTimer(): void {
    if (this.#waiters.size > 0) {
      this.#cancelTimer ??= this.#clock.after(this.#everyMs, () => void this.#poll(), 'poll');
    } else {
      this.#cancelTimer?.();
      this.#cancelTimer = undefined;
    }
  }

  async #poll(): Promise<void> {
    const waiters = [...this.#waiters];
    if (await this.#mayExist(waiters.flatMap(({ keys }) => keys)))
      await Promise.all(waiters.map(async ({ keys, wake }) => (await this.#mayExist(keys)) && wake()));
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#updateTimer();
  }

  /** A failure wakes the waiters, whose own commands then report it. */
  #mayExist(keys: readonly string[]): Promise<boolean> {
    return this.#redis.exists(...keys).then(
      (count) => count > 0,
      () => true,
    );
  }
}
