// Remembers which tasks this code ran last.
//
// Invariant: a decision applies only to the question that the person saw. LangGraph matches stored answers by position,
// and interrupt() reveals its question only if it has no answer. So code that takes over a task from another process,
// which may be another version, discards the stored answers. Its nodes then ask again, and `Questions` answers from
// the task's history those questions that are unchanged. With defaults 0.3 every attempt does so, since a question may
// also change with the data that its node reads.
import type { Attempt } from '../agent/attempt/attempt.js';
import { Cache } from '../base/cache.js';

/** The namespaces of a graph whose stored answers have been discarded since the takeover. */
export type Takeover = Set<string>;

const LIMITS = { maxBytes: 4_000_000, maxAgeMs: 30 * 86_400_000 };
const NAMESPACE_BYTES = 256;

export class Takeovers {
  #latest: Cache<{ readonly attempt: number; readonly takeover: Takeover | undefined }> | undefined;

  /** Call it once per attempt. Undefined if this code has run every attempt. A forgotten task counts as taken over. */
  of({ id, attempt, client }: Attempt): Takeover | undefined {
    if (client.marks.defaults.exactQuestions) return attempt === 1 ? undefined : new Set();
    this.#latest ??= new Cache(client.instance.ports.clock, LIMITS);
    const latest = this.#latest.get(id);
    const takeover = latest?.attempt === attempt - 1 ? latest.takeover : attempt === 1 ? undefined : new Set<string>();
    this.#latest.set(id, { attempt, takeover }, (takeover?.size ?? 0) * NAMESPACE_BYTES);
    return takeover;
  }
}
