// Adds up dead letters in the same way as the store.

import { addCount } from '../../../base/counts.js';
import type { DeadLetter } from '../../../core/queue/dead-letters/contract.js';
import { causeOf, countedMessage, countersOf } from '../../../core/queue/dead-letters/entries.js';
import type { Tally } from '../../../core/queue/dead-letters/store.js';

/** Bounds the memory for messages that each contain an id. */
const MAX_MESSAGES = 5000;

export class Tallies {
  readonly #byCause = new Map<string, Tally>();
  readonly #times: readonly number[];

  constructor(times: readonly number[] = []) {
    this.#times = times;
  }

  get all(): Tally[] {
    return [...this.#byCause.values()];
  }

  /** Call it for the oldest dead letter first. */
  add(letter: DeadLetter): void {
    const { id, fingerprint, capability, reason, error, died_at, tenant } = letter;
    const newest = {
      id,
      fingerprint,
      capability,
      reason,
      died_at,
      tenant,
      error: { code: error.code, message: error.message },
    };
    const diedAt = Date.parse(died_at);
    const tally = this.#byCause.getOrInsertComputed(causeOf(letter), () => ({
      count: 0,
      firstAt: diedAt,
      newest,
      counters: new Map(),
      messages: new Map(),
      recent: this.#times.map(() => 0),
    }));
    tally.count += 1;
    tally.newest = newest;
    for (const [field, amount] of countersOf(letter)) addCount(tally.counters, field, amount);
    const message = countedMessage(letter);
    if (tally.messages.size < MAX_MESSAGES || tally.messages.has(message)) addCount(tally.messages, message);
    for (const [i, time] of this.#times.entries()) if (diedAt >= time) tally.recent[i]! += 1;
  }
}
