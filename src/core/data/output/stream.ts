// The stream of a task or tree: its chunks, resets and end.
import type { ChunkEntry, StreamEntry } from './contract.js';
import { type OutputItem, type OutputSource, type ReadOptions, readOutput } from './reader.js';

/** Yields pages of entries, none of them empty. Rejects like readOutput(). */
export async function* readStreamPages(
  instance: OutputSource,
  id: string,
  options: ReadOptions = {},
): AsyncGenerator<readonly StreamEntry[], void> {
  // A reader from the start needs no reset for segments that it never received.
  const received = options.after === undefined ? new Set<string>() : undefined;
  let last: OutputItem | undefined;
  let segment = '';
  for await (const page of readOutput(instance, 'chunks', id, options)) {
    await options.onRead?.(page.map(({ task }) => task));
    const entries: StreamEntry[] = [];
    for (const entry of page) {
      const { cursor, task } = entry;
      if (entry.type === 'end') entries.push(entry);
      else if (entry.type === 'discard') {
        const discard = entry.segments
          .map((each) => `${task}/${each}`)
          .filter((each) => received?.delete(each) ?? true);
        if (discard.length > 0) entries.push({ type: 'reset', cursor, task, discard });
      } else {
        const { data, step, attempt } = entry;
        if (entry.segment !== last?.segment || task !== last?.task) {
          segment = `${task}/${entry.segment}`;
          received?.add(segment);
        }
        last = entry;
        const chunk: ChunkEntry = { type: 'chunk', cursor, task, data, segment, attempt, at: isoOf(entry.at) };
        if (step !== undefined) chunk.step = step;
        entries.push(chunk);
      }
    }
    if (entries.length > 0) yield entries;
  }
}

export async function* readStream(
  instance: OutputSource,
  id: string,
  options: ReadOptions = {},
): AsyncGenerator<StreamEntry, void> {
  for await (const page of readStreamPages(instance, id, options))
    for (const entry of page) {
      options.signal?.throwIfAborted();
      yield entry;
    }
}

let latest = { ms: -1, iso: '' };

/** Formatting a time costs as much as the rest of an entry, and the records of one script call share theirs. */
function isoOf(ms: number): string {
  if (ms !== latest.ms) latest = { ms, iso: new Date(ms).toISOString() };
  return latest.iso;
}
