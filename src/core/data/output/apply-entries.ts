// Applies the resets of a stream to its chunks.
import type { ChunkEntry, StreamEntry } from './contract.js';

/** The chunks that remain after these entries, in order. `before`: the result for the entries before them. */
export function applyEntries<Chunk>(
  entries: Iterable<StreamEntry<Chunk>>,
  before: readonly ChunkEntry<Chunk>[] = [],
): ChunkEntry<Chunk>[] {
  let chunks = [...before];
  for (const entry of entries) {
    if (entry.type === 'chunk') chunks.push(entry);
    if (entry.type === 'reset') chunks = chunks.filter(({ segment }) => !entry.discard.includes(segment));
  }
  return chunks;
}
