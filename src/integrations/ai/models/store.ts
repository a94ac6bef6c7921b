// The interface of the cache of model answers.

export const MAX_CACHE_BYTES = 64 * 1024 * 1024;
export const MAX_ANSWER_BYTES = 256 * 1024;
/** Every answer counts as at least this large. That bounds the number of entries, and the evictions of one put(). */
const MIN_ANSWER_BYTES = 2048;

export const sizeOf = (answer: string): number => Math.max(MIN_ANSWER_BYTES, Buffer.byteLength(answer));

/**
 * One cache for the whole fleet, in partition 0. Each method is atomic. Any entry may be lost at any time.
 *
 * Invariant: the sizes of all entries add up to at most the capacity.
 */
export interface AnswerCache {
  get(key: string): Promise<string | undefined>;
  /**
   * Stores or replaces an answer. To make room, it evicts the answers that expire first. An answer above
   * MAX_ANSWER_BYTES is ignored.
   */
  put(key: string, answer: string, ttlMs: number): Promise<void>;
}
