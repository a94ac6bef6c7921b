// Wakes the readers of a process: by one subscription for all of them, and by a poll in case a notice is lost.
import { onAbort } from '../../../base/async/on-abort.js';
import { reportFailure } from '../../../base/async/service.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';
import type { OutputStore } from './store.js';

const POLL_MS = 2000;

type Listener = (isPoll: boolean) => void;

export class Wakeups {
  readonly #store: Pick<OutputStore, 'onChange'>;
  readonly #clock: Clock;
  readonly #emitter: Emitter;
  readonly #listeners = new Map<string, Set<Listener>>();
  #subscribed: Promise<Cancel | undefined> | undefined;
  #cancelPoll: Cancel | undefined;

  constructor(store: Pick<OutputStore, 'onChange'>, clock: Clock, emitter: Emitter) {
    this.#store = store;
    this.#clock = clock;
    this.#emitter = emitter;
  }

  /** Never rejects: without a subscription, the poll remains. */
  async listen(topic: string, listener: Listener): Promise<Cancel> {
    if (this.#listeners.size === 0) this.#schedulePoll();
    const listeners = this.#listeners.getOrInsert(topic, new Set()).add(listener);
    await this.#subscribe();
    return () => {
      if (!listeners.delete(listener) || listeners.size > 0) return;
      this.#listeners.delete(topic);
      if (this.#listeners.size > 0) return;
      this.#cancelPoll?.();
      void this.#subscribed?.then((off) => off?.());
      this.#subscribed = undefined;
    };
  }

  #subscribe(): Promise<unknown> {
    this.#subscribed ??= this.#store
      .onChange((topic) => {
        for (const listener of this.#listeners.get(topic) ?? []) listener(false);
      })
      .catch((error) => {
        reportFailure(this.#emitter, 'subscribe to output', error);
        this.#subscribed = undefined;
        return undefined;
      });
    return this.#subscribed;
  }

  #schedulePoll(): void {
    const poll = (): void => {
      this.#schedulePoll();
      void this.#subscribe();
      for (const listeners of this.#listeners.values()) for (const listener of listeners) listener(true);
    };
    this.#cancelPoll = this.#clock.after(POLL_MS, poll, 'poll');
  }
}

/** What has happened since one reader last read. At first, anything may have. */
export class News {
  hasAny = true;
  #mayHaveEnded = true;
  #resume: (() => void) | undefined;

  add(mayHaveEnded: boolean): void {
    this.hasAny = true;
    this.#mayHaveEnded ||= mayHaveEnded;
    this.#resume?.();
  }

  /** Clears the news. Returns whether the task may have ended. */
  take(): boolean {
    const mayHaveEnded = this.#mayHaveEnded;
    this.hasAny = false;
    this.#mayHaveEnded = false;
    this.#resume = undefined;
    return mayHaveEnded;
  }

  /** Resolves when there is news. Rejects with the reason of the signal. */
  async next(signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    if (this.hasAny) return;
    const off = onAbort(signal, () => this.#resume?.());
    await new Promise<void>((resolve) => {
      this.#resume = resolve;
    });
    off();
    signal?.throwIfAborted();
  }
}
