// Merges consecutive records of a segment into one, and restores them. Invariant: split(merge(records)) equals
// `records`, with their positions and times, so a reader cannot tell whether it reads before or after a merge.
import { crc32 } from 'node:zlib';
import type { ItemsRecord, Merged, MergedRecord, ResultRef } from './store.js';

/** The chunks of the AI SDK that are pieces of a text, with the field that holds the piece. */
const PIECES = new Map([
  ['text-delta', 'delta'],
  ['reasoning-delta', 'delta'],
  ['tool-input-delta', 'inputTextDelta'],
]);
/** A shorter result is not worth a read of the history. In characters of JSON. */
const MIN_RESULT = 512;
/** What a version that knows no merged records shows. */
const IN_HISTORY = "[in the task's history; a newer version of Muster shows it here]";

type Chunk = Readonly<Record<string, unknown>>;
const fieldOf = (item: unknown): string | undefined => PIECES.get((item as Chunk | null)?.type as string);

/** The JSON of the large tool result in a chunk. */
export function resultOf(item: unknown): string | undefined {
  if ((item as Chunk | null)?.type !== 'tool-output-available') return undefined;
  const json = JSON.stringify((item as Chunk).output ?? null);
  return json.length >= MIN_RESULT ? json : undefined;
}

/** Undefined if the entry does not contain that JSON. */
export function refer(json: string, { number, text }: { number: number; text: string }): ResultRef | undefined {
  const start = text.indexOf(json);
  return start === -1 ? undefined : { entry: number, start, length: json.length, crc: crc32(json) };
}

/** `refs`: by the JSON of a result. Undefined if nothing would be saved. */
export function merge(records: readonly ItemsRecord[], refs: ReadonlyMap<string, ResultRef>): MergedRecord | undefined {
  const items: unknown[] = [];
  const pieces: Record<number, number[]> = {};
  const results: Record<number, ResultRef> = {};
  /** What the next piece must equal, apart from its text, to join the last item. */
  let open: string | undefined;
  for (const item of records.flatMap((record) => record.items)) {
    const chunk = item as Chunk;
    const field = fieldOf(item);
    const text = field === undefined ? undefined : chunk[field];
    if (typeof text !== 'string') {
      open = undefined;
      const ref = refs.get(resultOf(item) ?? '');
      if (ref !== undefined) results[items.length] = ref;
      items.push(ref === undefined ? item : { ...chunk, output: IN_HISTORY });
      continue;
    }
    const shape = JSON.stringify({ ...chunk, [field!]: '' });
    if (shape !== open) pieces[items.push({ ...chunk, [field!]: '' }) - 1] = [];
    open = shape;
    (items.at(-1) as Record<string, string>)[field!] += text;
    pieces[items.length - 1]!.push(text.length);
  }
  if (records.length === 1 && items.length === records[0]!.items.length && Object.keys(results).length === 0)
    return undefined;
  const parts = records.flatMap(({ last, at, items: own }, i) => {
    const next = records[i + 1] ?? { last, at };
    return [next.last - last, next.at - at, own.length];
  });
  return { ...records.at(-1)!, items, merged: { parts, pieces, results } };
}

/** The records that were merged, without their items. */
function partsOf({ last, at, merged: { parts } }: MergedRecord): { last: number; at: number; count: number }[] {
  const found = [];
  for (let i = parts.length - 3; i >= 0; i -= 3) {
    last -= parts[i]!;
    at -= parts[i + 1]!;
    found.push({ last, at, count: parts[i + 2]! });
  }
  return found.reverse();
}

/** `entries`: the text of each history entry that it refers to, by number. Undefined if one is missing or differs. */
export function split(record: MergedRecord, entries: ReadonlyMap<number, string>): ItemsRecord[] | undefined {
  const { merged, ...plain } = record;
  const items: unknown[] = [];
  for (const [i, item] of record.items.entries()) {
    const [ref, lengths] = [merged.results[i], merged.pieces[i]];
    if (ref !== undefined) {
      const json = entries.get(ref.entry)?.slice(ref.start, ref.start + ref.length);
      if (json === undefined || crc32(json) !== ref.crc) return undefined;
      items.push({ ...(item as Chunk), output: JSON.parse(json) });
    } else if (lengths === undefined) items.push(item);
    else for (const piece of piecesOf(item as Chunk, lengths)) items.push(piece);
  }
  let end = 0;
  return partsOf(record).map(({ last, at, count }) => {
    end += count;
    return { ...plain, last, at, items: items.slice(end - count, end) };
  });
}

function piecesOf(chunk: Chunk, lengths: Merged['pieces'][number]): Chunk[] {
  const field = fieldOf(chunk)!;
  let end = 0;
  return lengths.map((length) => {
    end += length;
    return { ...chunk, [field]: (chunk[field] as string).slice(end - length, end) };
  });
}
