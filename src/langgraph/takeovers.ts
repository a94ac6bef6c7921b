// Remembers which tasks this code ran last.
//
// Invariant: a decision applies only to the question that the person saw. LangGraph matches stored answers by position,
// and interrupt() reveals its question only if it has no answer. So code that takes over a task from another process,
// which may be another version, discards the stored answers. Its nodes then ask again, and `Questions` answers from
// the task's history those questions that are unchanged. With defaults 0.3 every attempt does so, since a question may
// also change with the data that its node reads.
import type { Attempt } from '../agent/attempt/attempt.js';
import { Cache } from '../base/cache.js';
import { errorRecord } from '../base/errors/record.js';
import { QuestionOrder } from './question-order.js';

/** The namespaces of a graph whose stored answers have been discarded since the takeover. */
export type Takeover = Set<string>;

/** What this process knows about the questions of a task. */
export interface Custody {
  /** Undefined if this code has run every attempt. */
  readonly takeover: Takeover | undefined;
  readonly order: QuestionOrder;
}

const LIMITS = { maxBytes: 4_000_000, maxAgeMs: 30 * 86_400_000 };
const NAMESPACE_BYTES = 256;

export class Takeovers {
  #latest: Cache<Custody & { readonly attempt: number }> | undefined;

  /** Runs an attempt. A forgotten task counts as taken over. */
  async during<T>({ id, attempt, client }: Attempt, run: (custody: Custody) => Promise<T>): Promise<T> {
    const { exactQuestions } = client.marks.defaults;
    this.#latest ??= new Cache(client.instance.ports.clock, LIMITS);
    const found = this.#latest.get(id);
    const latest = found?.attempt === attempt - 1 ? found : undefined;
    const order = latest?.order ?? new QuestionOrder(exactQuestions);
    const takeover = attempt === 1 ? undefined : latest && !exactQuestions ? latest.takeover : new Set<string>();
    const custody = { attempt, takeover, order };
    this.#latest.set(id, custody, ((takeover?.size ?? 0) + order.size) * NAMESPACE_BYTES);
    try {
      return await run(custody);
    } catch (error) {
      // A replay then asks every question from the start.
      if (errorRecord(error).code === 'NOT_SUPPORTED') this.#latest.take(id);
      throw error;
    }
  }
}
