// Remembers which tasks this code ran last. With defaults 0.2, questions are compared only if the code may have changed,
// which is when it takes a task over from another process.

import { Cache } from '../../../base/cache.js';
import { errorRecord } from '../../../base/errors/record.js';
import { type Context, servicesOf } from '../../../core/runtime/adapter/index.js';
import type { Owners } from '../concurrent-questions.js';
import { strategiesOf } from '../strategies.js';

/** The namespaces of a graph whose stored answers have been discarded since the takeover. */
export type Takeover = Set<string>;

/** What this process knows about the questions of a task. */
export interface Custody {
  /** Undefined if this code has run every attempt. */
  readonly takeover: Takeover | undefined;
  readonly owners: Owners;
}

const LIMITS = { maxBytes: 4_000_000, maxAgeMs: 30 * 86_400_000 };
const NAMESPACE_BYTES = 256;

export class Takeovers {
  #latest: Cache<Custody & { readonly attempt: number }> | undefined;

  /** Runs an attempt, without a custody if it compares after every answer. A forgotten task counts as taken over. */
  async during<T>({ id, attempt, client }: Context, run: (custody?: Custody) => Promise<T>): Promise<T> {
    if (strategiesOf({ client }).questions === 'exact') return run();
    this.#latest ??= new Cache(servicesOf(client).clock, LIMITS);
    const latest = this.#latest.get(id);
    const custody: Custody =
      latest?.attempt === attempt - 1 ? latest : { takeover: attempt === 1 ? undefined : new Set(), owners: new Map() };
    const bytes = ((custody.takeover?.size ?? 0) + custody.owners.size) * NAMESPACE_BYTES;
    this.#latest.set(id, { ...custody, attempt }, bytes);
    try {
      return await run(custody);
    } catch (error) {
      // A replay then asks every question from the start.
      if (errorRecord(error).code === 'NOT_SUPPORTED') this.#latest.take(id);
      throw error;
    }
  }
}
