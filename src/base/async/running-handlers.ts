// Counts the running calls of a program's handlers, so that a shutdown can wait for them. A handler that is itself
// waiting for a shutdown does not count meanwhile, since the two would deadlock.

import { AsyncLocalStorage } from 'node:async_hooks';
import type { Cancel, Clock } from '../time/clock.js';

interface Call {
  /** The shutdowns that it waits for. */
  excuses: number;
  readonly onChange: () => void;
}

const current = new AsyncLocalStorage<Call>();

/** Wrap every promise of a shutdown that a program receives, since the program may be in one of the handlers. */
export function excusingCaller(shutdown: Promise<void>): Promise<void> {
  const call = current.getStore();
  if (call === undefined) return shutdown;
  call.excuses += 1;
  call.onChange();
  return shutdown.finally(() => {
    call.excuses -= 1;
  });
}

export class RunningHandlers {
  /** Called when the last call has ended. */
  onEnded: (() => void) | undefined;
  readonly #calls = new Set<Call>();
  readonly #waiters = new Set<() => void>();
  readonly #onChange = (): void => {
    if (this.#waiters.size > 0 && this.isIdle) for (const wake of this.#waiters) wake();
  };

  get count(): number {
    return this.#calls.size;
  }

  /** Whether a shutdown has nothing to wait for. */
  get isIdle(): boolean {
    for (const { excuses } of this.#calls) if (excuses === 0) return false;
    return true;
  }

  /** `next` may start further calls. It runs before this one has ended, so that a backlog never looks idle. */
  async run(handler: () => void | Promise<void>, next?: () => void): Promise<void> {
    const call: Call = { excuses: 0, onChange: this.#onChange };
    this.#calls.add(call);
    try {
      await current.run(call, handler);
    } finally {
      this.#calls.delete(call);
      next?.();
      this.#onChange();
      if (this.#calls.size === 0) this.onEnded?.();
    }
  }

  /** Resolves to true once no handler runs, or to false after `ms`. */
  idle(clock: Clock, ms: number): Promise<boolean> {
    if (this.isIdle) return Promise.resolve(true);
    return new Promise((resolve) => {
      let cancel: Cancel | undefined;
      const wake = (): void => {
        cancel?.();
        this.#waiters.delete(wake);
        resolve(this.isIdle);
      };
      if (Number.isFinite(ms)) cancel = clock.after(Math.max(0, ms), wake);
      this.#waiters.add(wake);
    });
  }
}
