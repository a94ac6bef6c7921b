// Readers for tests of streams.

import type { Client } from '../../../../src/app/client/client.js';
import { applyEntries } from '../../../../src/core/data/output/apply-entries.js';
import type { StreamEntry, StreamOptions } from '../../../../src/core/data/output/contract.js';
import { OutputWriter } from '../../../../src/core/data/output/writer.js';

export async function entriesOf(client: Client, task: unknown, options?: StreamOptions): Promise<StreamEntry[]> {
  const entries: StreamEntry[] = [];
  for await (const entry of client.stream(String(task), options)) entries.push(entry);
  return entries;
}

/** Starts a new reader after every entry, and after every outage. */
export async function entriesWithCuts(client: Client, task: unknown, options?: StreamOptions): Promise<StreamEntry[]> {
  const entries: StreamEntry[] = [];
  while (entries.at(-1)?.type !== 'end') {
    const reader = client.stream(String(task), { ...options, after: entries.at(-1)?.cursor });
    try {
      entries.push((await reader.next()).value!);
    } catch (error) {
      if ((error as { code?: string }).code !== 'STORE_UNAVAILABLE') throw error;
      await new Promise<void>((resolve) => client.instance.ports.clock.after(100, resolve));
    }
    await reader.return();
  }
  return entries;
}

export const chunksOf = (entries: readonly StreamEntry[]): unknown[] => applyEntries(entries).map(({ data }) => data);

/** Each chunk as its data, and the other entries as 'RESET' and 'END'. */
export const outline = (entries: readonly StreamEntry[]): unknown[] =>
  entries.map((entry) => (entry.type === 'chunk' ? entry.data : entry.type.toUpperCase()));

/** Returns a function that writes now what the process would write within 20 ms. */
export function recordEnder(): () => Promise<unknown> {
  const opened = jest.spyOn(OutputWriter.prototype, 'open').mock;
  return () => Promise.all(opened.results.map(({ value }) => value.flush()));
}
