// Merged pages from several partitions yield the whole list in order.
import * as fc from 'fast-check';
import { mergePages, type PartitionPage } from '../../../../src/modules/storage/partitions/pages.js';

/** A page of a list of numbers. Scans up to `most` of them and skips odd ones, like a filter. */
function page(list: readonly number[], limit: number, from: number, most: number): PartitionPage<number, number> {
  const rest = list.filter((number) => number >= from);
  const items: number[] = [];
  for (const [i, number] of rest.entries()) {
    if (i === most) return { items, next: number };
    if (number % 2 === 1) continue;
    items.push(number);
    if (items.length === limit) return rest[i + 1] === undefined ? { items } : { items, next: rest[i + 1] };
  }
  return { items };
}

it('neither loses nor repeats items', async () => {
  const lists = fc.uniqueArray(fc.nat(300), { maxLength: 120 }).chain((numbers) =>
    fc.record({
      numbers: fc.constant([...numbers].sort((a, b) => a - b)),
      parts: fc.array(fc.nat(3), { minLength: numbers.length, maxLength: numbers.length }),
    }),
  );
  await fc.assert(
    fc.property(
      lists,
      fc.integer({ min: 1, max: 7 }),
      fc.integer({ min: 1, max: 9 }),
      ({ numbers, parts }, limit, most) => {
        const partitions = [0, 1, 2, 3].map((partition) => numbers.filter((_, i) => parts[i] === partition));
        const read: number[] = [];
        for (let from: number | undefined = 0; from !== undefined;) {
          const pages = partitions.map((list) => page(list, limit, from!, most));
          const { items, next, isFull } = mergePages(
            pages,
            limit,
            (item) => item,
            (a, b) => a < b,
          );
          expect(items.length).toBeLessThanOrEqual(limit);
          read.push(...items);
          from = isFull ? items.at(-1)! + 1 : next;
        }
        expect(read).toEqual(numbers.filter((number) => number % 2 === 0));
      },
    ),
  );
});
