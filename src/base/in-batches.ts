// Divides a list into consecutive batches, so that no call or statement has to handle all of it.

/** Only the last batch may be shorter than `size`, and none is empty. */
export function* inBatches<Item>(items: readonly Item[], size: number): Generator<Item[]> {
  for (let from = 0; from < items.length; from += size) yield items.slice(from, from + size);
}
