// Discards the chunks of earlier attempts for an agent without the SDK. Such an agent starts from the beginning.
import type { Author, OutputStore } from './store.js';

/** The batch of the attempt that does this. The agent's own batches follow it. */
export const DISCARDING_BATCH = 1;

/** Repeating it has no effect. Finished steps and the handlers before a handoff keep their chunks. */
export async function discardUnfinished(store: OutputStore, { id, token, attempt }: Author): Promise<void> {
  const discard = (await store.segments(id)).flatMap(({ segment, note }) => (note?.done ? [] : segment));
  if (discard.length === 0) return;
  await store.write({ id, token, attempt, channel: 'chunks', batch: DISCARDING_BATCH, changes: [{ discard }] });
}
