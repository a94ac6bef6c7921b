// Maps a stream concurrently and in order, while it holds a bounded amount of data.
import { waitForAll } from './wait-for-all.js';

export interface Bounds<T> {
  readonly maxItems: number;
  /** An item above this size is mapped alone. */
  readonly maxBytes: number;
  /** The memory that mapping an item takes. */
  readonly bytesOf: (item: T) => number;
}

/** Omits the results that are undefined. It maps one group at a time, so no work continues while the caller is busy. */
export async function* mapBounded<T, R>(
  items: AsyncIterable<T>,
  { maxItems, maxBytes, bytesOf }: Bounds<T>,
  map: (item: T) => Promise<R | undefined>,
): AsyncGenerator<R> {
  const group: T[] = [];
  let bytes = 0;
  async function* flush(): AsyncGenerator<R> {
    bytes = 0;
    for (const result of await waitForAll(group.splice(0).map(map))) if (result !== undefined) yield result;
  }
  for await (const item of items) {
    const size = bytesOf(item);
    if (bytes + size > maxBytes) yield* flush();
    group.push(item);
    bytes += size;
    if (group.length >= maxItems || bytes >= maxBytes) yield* flush();
  }
  yield* flush();
}
