// Discards the chunks of earlier attempts for an agent without the SDK. Such an agent starts from the beginning.
import type { Author, OutputStore, Segment } from './store.js';

/** The batch of the attempt that does this. The agent's own batches follow it. */
export const DISCARDING_BATCH = 1;

/**
 * Repeating it has no effect. Finished steps, suspended code and the handlers before a handoff keep their chunks.
 * Resolves to the segments that are kept.
 */
export async function discardUnfinished(store: OutputStore, { id, token, attempt }: Author): Promise<Segment[]> {
  const stored = await store.segments(id);
  const discard = stored.flatMap(({ segment, note }) => (note?.done ? [] : segment));
  if (discard.length > 0)
    await store.write({ id, token, attempt, channel: 'chunks', batch: DISCARDING_BATCH, changes: [{ discard }] });
  return stored.filter(({ note }) => note?.done);
}
