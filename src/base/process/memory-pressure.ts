// Tells a cache whose entries have no known size when to give memory back.

/** Below a half, because V8's limit includes the young generation, in which lasting values cannot stay. */
const MAX_SHARE = 0.4;

let containerBytes: number | undefined;

/** Counts buffers too, and garbage that is not collected yet. */
export function isMemoryShort(): boolean {
  // Loaded lazily, since most processes never ask.
  const { getHeapStatistics } = require('node:v8') as typeof import('node:v8');
  const heap = getHeapStatistics();
  containerBytes ??= process.constrainedMemory?.() || Number.POSITIVE_INFINITY;
  return heap.used_heap_size + heap.external_memory > MAX_SHARE * Math.min(heap.heap_size_limit, containerBytes);
}
