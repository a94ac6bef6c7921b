// Redis Pub/Sub with several listeners per channel. A channel stays subscribed while it has listeners.
import type { Redis } from 'ioredis';
import type { Cancel } from '../time/clock.js';
import { storeError } from './store-errors.js';

/** The delay between resubscribe attempts, if Redis responds with an error or not at all. */
const AGAIN_MS = 1000;
/** Emitted on the connection, with the error, if resubscribing fails. Notifications are missed until it succeeds. */
export const UNSUBSCRIBED = 'unsubscribed';

export class Channels<T> {
  readonly #subscriber: Redis;
  readonly #listeners = new Map<string, Set<(message: T) => void>>();
  readonly #missed = new Set<() => void>();
  #retry: NodeJS.Timeout | undefined;

  /**
   * `subscriber`: a connection in subscribe mode, which may be shared. `read`: parses a message, once for all its
   * listeners.
   */
  constructor(subscriber: Redis, read: (text: string) => readonly T[]) {
    this.#subscriber = subscriber;
    // Each store that shares the connection adds one listener of each kind. 0 means unlimited.
    if (subscriber.getMaxListeners() > 0) subscriber.setMaxListeners(subscriber.getMaxListeners() + 1);
    subscriber.on('message', (channel: string, text: string) => {
      const listeners = this.#listeners.get(channel);
      if (listeners === undefined) return;
      for (const message of read(text)) for (const listener of listeners) listener(message);
    });
    subscriber.on('ready', () => void this.#resubscribe());
  }

  /**
   * Resolves once Redis has accepted the subscription. Rejects with STORE_UNAVAILABLE, leaving the listener
   * unregistered. `missed` is called after resubscribing on a reconnect, since messages may have been lost.
   *
   * A full Redis may refuse subscriptions, although only running processes can free its memory. The call then resolves,
   * and the subscription is repeated as after a reconnect.
   */
  async listen(channel: string, listener: (message: T) => void, missed?: () => void): Promise<Cancel> {
    // Wrapped, so that the same function can be registered twice, each with its own Cancel.
    const entry = (message: T): void => listener(message);
    const listeners = this.#listeners.get(channel) ?? new Set();
    this.#listeners.set(channel, listeners.add(entry));
    const notifyMissed = (): void => missed?.();
    const off = (): void => {
      this.#missed.delete(notifyMissed);
      if (!listeners.delete(entry) || listeners.size > 0) return;
      this.#listeners.delete(channel);
      // If the connection is gone, there is nothing to unsubscribe.
      this.#subscriber.unsubscribe(channel).catch(() => undefined);
    };
    try {
      await this.#subscriber.subscribe(channel);
    } catch (error) {
      const failure = storeError(error);
      if (failure.details.refusal !== 'OOM') {
        off();
        throw failure;
      }
      this.#retryLater(error);
    }
    // Registered only now: a subscription that Redis has accepted cannot have missed anything.
    this.#missed.add(notifyMissed);
    return off;
  }

  /**
   * Runs after a reconnect. ioredis can resubscribe too, but if the connection broke again before the response, it
   * would forget the channels and terminate the process with an unhandled error.
   */
  async #resubscribe(): Promise<void> {
    try {
      if (this.#listeners.size > 0) await this.#subscriber.subscribe(...this.#listeners.keys());
      clearTimeout(this.#retry);
      this.#retry = undefined;
      // Iterate over a copy, since a listener may subscribe again.
      for (const notifyMissed of [...this.#missed]) notifyMissed();
    } catch (error) {
      // If the connection broke, this method is called again after the next reconnect.
      if (this.#subscriber.status === 'ready') this.#retryLater(error);
    }
  }

  /** Reports only the first of consecutive failures. */
  #retryLater(error: unknown): void {
    if (this.#retry === undefined) this.#subscriber.emit(UNSUBSCRIBED, error);
    clearTimeout(this.#retry);
    this.#retry = setTimeout(() => void this.#resubscribe(), AGAIN_MS).unref();
  }

  /** Reconnects unless Redis responds. A connection that only listens would not notice that it has died silently. */
  async probe(): Promise<void> {
    // An embedded connection has no socket.
    const { status, stream } = this.#subscriber as Pick<Redis, 'status'> & Partial<Redis>;
    if (status === 'ready') await this.#subscriber.ping().catch((error) => stream?.destroy(error));
  }

  /**
   * Resolves once the listeners have received everything published before this call. Redis responds in order on a
   * connection, so the reply to a PING arrives after those messages.
   */
  async caughtUp(): Promise<void> {
    if (this.#listeners.size === 0 || this.#subscriber.status !== 'ready') return;
    // If the connection breaks, the messages are lost too. Callers that keep a view read it again every few seconds.
    await this.#subscriber.ping().catch(() => undefined);
  }
}
