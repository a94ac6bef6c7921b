// Reads one page of what a task has logged or emitted, without waiting.
import type { StreamEntry } from './contract.js';
import type { LogLine, LogOptions } from './logs/contract.js';
import { readLogs } from './logs/read.js';
import type { OutputSource, ReadOptions } from './reader.js';
import { readStream } from './stream.js';

/** A page of chunks ends after the entry that takes it past this many characters. */
const PAGE_SIZE = 1_048_576;

export interface OutputPage<Item> {
  readonly items: Item[];
  readonly next: string | undefined;
  readonly more: boolean;
}

const pageOf = <Item extends { readonly cursor: string }>(
  items: Item[],
  after: string | undefined,
  more: boolean,
): OutputPage<Item> => ({ items, next: items.at(-1)?.cursor ?? after, more });

/** `tail`: the last lines instead of the first. */
export async function readLogPage(
  source: OutputSource,
  id: string,
  {
    limit,
    tail,
    ...options
  }: Omit<LogOptions, 'follow'> & { readonly limit: number; readonly tail?: boolean | undefined },
): Promise<OutputPage<LogLine>> {
  const items: LogLine[] = [];
  for await (const line of readLogs(source, id, options)) {
    if (items.length === limit && tail !== true) return pageOf(items, options.after, true);
    if (items.push(line) > limit) items.shift();
  }
  return pageOf(items, options.after, false);
}

export async function readChunkPage(
  source: OutputSource,
  id: string,
  { limit, after, tree }: Pick<ReadOptions, 'after' | 'tree'> & { readonly limit: number },
): Promise<OutputPage<StreamEntry>> {
  const items: StreamEntry[] = [];
  let size = 0;
  for await (const entry of readStream(source, id, { after, tree, follow: false })) {
    if (items.length === limit || size > PAGE_SIZE) return pageOf(items, after, true);
    items.push(entry);
    size += JSON.stringify(entry).length;
  }
  return pageOf(items, after, false);
}
