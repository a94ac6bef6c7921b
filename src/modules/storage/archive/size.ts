// Decides whether this process can archive a tree without exhausting its heap. The text is outside the heap
// (off-heap.ts), so the heap limits only the number of parts, and the size of the one that is being converted.
import { getHeapStatistics } from 'node:v8';

/** A process that reads any part of a record holds all of its text. */
const MAX_RECORD_BYTES = 128 * 1024 * 1024;
const USABLE_HEAP_BYTES = getHeapStatistics().heap_size_limit / 2;

export interface TreeSize {
  /** Characters in all keys of its tasks. */
  text: number;
  runs: number;
  tasks: number;
  /** Batches of chunks and log lines. */
  records: number;
  /** Characters in error messages, which become the text of a search. */
  errors: number;
  /** Characters in the largest reply of Redis. */
  largest: number;
}

/** Bytes of heap for each unit. A character may take two, and is copied while it is converted. */
const HEAP_BYTES = { runs: 3072, tasks: 512, records: 256, errors: 8, largest: 4 } as const;

/** The keys of one task, run or tree are read in one reply. */
export const MAX_LINE_BYTES = Math.floor(USABLE_HEAP_BYTES / HEAP_BYTES.largest);

/** undefined: it fits. */
export function whyTooLarge(size: TreeSize): string | undefined {
  if (size.text > MAX_RECORD_BYTES) return `it has more than ${MAX_RECORD_BYTES / 2 ** 20} MiB`;
  const heap = Object.entries(HEAP_BYTES).reduce((sum, [unit, bytes]) => sum + size[unit as keyof TreeSize] * bytes, 0);
  return heap > USABLE_HEAP_BYTES ? "it has too many parts, or too large a task, for the manager's heap" : undefined;
}
