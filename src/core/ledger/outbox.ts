// The outbox of charges and decisions. The script that applies one also adds it here, so neither exists without the
// other. Any process may then move entries to their store. An entry is removed only after it is stored, and the store
// ignores a repeated entry, so each is stored exactly once.

import type { z } from 'zod';
import { batched } from '../../base/async/batch.js';
import { clip } from '../../base/clip.js';
import { InvalidInput } from '../../base/errors/errors.js';
import { tryParse } from '../../base/json/text.js';

export type Topic = 'charges' | 'decisions';

export interface OutboxEntry {
  /** JSON, unique within its topic. */
  readonly text: string;
  /** When it was added, in µs since 1970 on the Redis clock. */
  readonly micros: number;
}

/** Each partition has one. Methods reject with STORE_UNAVAILABLE. */
export interface Outbox {
  add(topic: Topic, text: string): Promise<void>;
  oldest(topic: Topic, limit: number): Promise<readonly OutboxEntry[]>;
  remove(topic: Topic, entries: readonly OutboxEntry[]): Promise<void>;
}

export interface Applied<Value> {
  readonly value: Value;
  readonly micros: number;
}

const PAGE = 500;

/** Serializes calls to `work`. Calls that arrive while it runs share the next run. */
export function coalesced(work: () => Promise<void>): () => Promise<void> {
  const run = batched<void, void>(Number.MAX_SAFE_INTEGER, (calls) => work().then(() => calls), 1);
  return () => run();
}

/**
 * Returns a function that passes all current entries of a topic to `store`, oldest first. It removes an entry that does
 * not match `schema` and then rejects, so that the entry cannot block the others.
 */
export function drainer<Value>(
  outbox: Outbox,
  topic: Topic,
  schema: z.ZodType<Value>,
  store: (entries: readonly Applied<Value>[]) => Promise<void>,
): () => Promise<void> {
  return coalesced(async () => {
    let damaged: string | undefined;
    for (let isDrained = false; !isDrained;) {
      const page = await outbox.oldest(topic, PAGE);
      if (page.length === 0) break;
      const entries = page.flatMap(({ text, micros }) => {
        const parsed = schema.safeParse(tryParse(text));
        if (parsed.success) return [{ value: parsed.data, micros }];
        damaged = text;
        return [];
      });
      await store(entries);
      await outbox.remove(topic, page);
      isDrained = page.length < PAGE;
    }
    if (damaged !== undefined)
      throw InvalidInput(
        `An entry of the ${topic} outbox`,
        `Muster did not write it, so it was discarded: ${clip(damaged, 200)}`,
      );
  });
}
