// The stream of a task or tree: its chunks, resets and end.
import type { Instance } from '../instance.js';
import type { StreamEntry } from './contract.js';
import { type ReadOptions, readOutput } from './reader.js';

/** Yields pages of entries, none of them empty. Rejects like readOutput(). */
export async function* readStreamPages(
  instance: Instance,
  id: string,
  options: ReadOptions = {},
): AsyncGenerator<readonly StreamEntry[], void> {
  // A reader from the start needs no reset for segments that it never received.
  const received = options.after === undefined ? new Set<string>() : undefined;
  for await (const page of readOutput(instance, 'chunks', id, options)) {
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
        const segment = `${task}/${entry.segment}`;
        received?.add(segment);
        const at = new Date(entry.at).toISOString();
        entries.push({ type: 'chunk', cursor, task, data, segment, ...(step !== undefined && { step }), attempt, at });
      }
    }
    if (entries.length > 0) yield entries;
  }
}

export async function* readStream(
  instance: Instance,
  id: string,
  options: ReadOptions = {},
): AsyncGenerator<StreamEntry, void> {
  for await (const page of readStreamPages(instance, id, options))
    for (const entry of page) {
      options.signal?.throwIfAborted();
      yield entry;
    }
}
