// Recognizes the events that a subscriber receives twice because a connection was lost: the broker redelivers what was
// not acknowledged, and a publisher resends what was not confirmed. Other processes cannot know, and handle them again.
import { COPY_HEADER } from '../../../base/bus/names.js';
import type { IncomingMessage } from '../../../base/bus/port.js';
import { Cache } from '../../../base/cache.js';
import type { Clock } from '../../../base/time/clock.js';
import { ATTEMPT_HEADER, REPLAY_HEADER } from './held-event.js';

/** About 4,000 events. A publisher has at most 500 unconfirmed ones. */
const LIMITS = { maxBytes: 1024 * 1024, maxAgeMs: 3_600_000 };
const SETTLED = Promise.resolve(true);

/** Only Muster's ids are known to be unique. */
export const keyOf = ({ appId, messageId, headers }: IncomingMessage): string | undefined =>
  appId === 'muster' && messageId !== undefined
    ? `${messageId} ${headers[ATTEMPT_HEADER] ?? ''} ${headers[REPLAY_HEADER] ?? ''}`
    : undefined;

/** Two operators may replay one dead letter concurrently. */
export const mayRepeat = ({ redelivered, headers }: IncomingMessage): boolean =>
  redelivered || COPY_HEADER in headers || REPLAY_HEADER in headers;

export class Repeats {
  readonly #outcomes: Cache<Promise<boolean>>;

  constructor(clock: Clock) {
    this.#outcomes = new Cache(clock, LIMITS);
  }

  /**
   * Calls `handle`, unless an earlier call for the same message has settled it. `handle` resolves to whether it did, and
   * never rejects. Resolves to false for a repeat.
   */
  async once(message: IncomingMessage, handle: () => Promise<boolean>): Promise<boolean> {
    const key = keyOf(message);
    const earlier = key !== undefined && mayRepeat(message) ? this.#outcomes.get(key) : undefined;
    if (earlier !== undefined && (await earlier)) return false;
    const outcome = handle();
    if (key !== undefined) this.#outcomes.set(key, outcome, 0);
    // A handler that ran for long must not have been forgotten.
    if ((await outcome) && key !== undefined && this.#outcomes.get(key) === undefined)
      this.#outcomes.set(key, SETTLED, 0);
    return true;
  }
}
