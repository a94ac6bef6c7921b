// Pure rules of streamed output: cursors, sizes and retention.
import { InvalidInput } from '../../../base/errors/errors.js';
import { splitTaskId } from '../../../base/names.js';
import type { ItemsRecord, OutputRecord } from './store.js';

/** What an item counts towards the limit of its task besides its JSON, so that tiny chunks cannot fill the store. */
export const ITEM_OVERHEAD = 32;
/** Discarded chunks are deleted with the others. Until then, a task may store this multiple of its limit. */
export const DISCARDED_FACTOR = 4;
/** The log lines that are kept per task. Older ones are dropped. */
export const MAX_LOG_LINES = 1000;
/** How often a manager checks output that it cannot delete yet, at least. */
export const RECHECK_MS = 600_000;

export const sizeOf = (items: readonly string[]): number =>
  items.reduce((sum, item) => sum + Buffer.byteLength(item) + ITEM_OVERHEAD, 0);

/** See Unmerged.runs. `rank`: the index of the record among those of its tree. */
export function runsOf(records: readonly { readonly record: OutputRecord; readonly rank: number }[]): ItemsRecord[][] {
  const runs: ItemsRecord[][] = [];
  for (const [i, { record, rank }] of records.entries()) {
    if ('discard' in record) continue;
    const before = records[i - 1];
    const continues = before?.rank === rank - 1 && 'items' in before.record && before.record.segment === record.segment;
    if (continues) runs.at(-1)!.push(record);
    else runs.push([record]);
  }
  return runs;
}

/** Whether a task is `top` or descends from it. `top` may be a run. `path`: the tasks above the task. */
export const isUnder = (top: string, id: string, path: readonly string[]): boolean =>
  [...path, id].some((each) => each === top || splitTaskId(each).run === top);

/** A cursor holds one position per partition, since a tree can span several. 0: nothing was read there. */
export const toCursor = (positions: readonly number[]): string =>
  positions.length === 1 ? base36(positions[0]!) : positions.map(base36).join('-');

const LOW = 36 ** 5;
/** In two halves, because toString(36) is several times slower for a number above 2^31. */
function base36(position: number): string {
  const high = Math.floor(position / LOW);
  const low = ((position - high * LOW) | 0).toString(36);
  return high === 0 ? low : high.toString(36) + low.padStart(5, '0');
}

/** Throws INVALID_INPUT. */
export function fromCursor(cursor: string | undefined, partitions: number): number[] {
  if (cursor !== undefined && !/^[0-9a-z]{1,11}(-[0-9a-z]{1,11}){0,63}$/.test(cursor))
    throw InvalidInput('The cursor', 'it is not the cursor of an entry');
  const given = cursor?.split('-') ?? [];
  return Array.from({ length: partitions }, (_, i) => Number.parseInt(given[i] ?? '0', 36));
}
