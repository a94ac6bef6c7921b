// Reads the ids of dead letters from sorted sets in pages, ordered by time of death and then by id.

import type { Redis } from 'ioredis';
import { pairs } from '../../../base/redis/fields.js';
import type { LetterRange } from './store.js';

const MAX_IDS = 1000;

export type Place = readonly [diedAt: number, id: string];

/** Sorts the places, and drops those outside the range. */
export function idsInRange(places: readonly Place[], range: LetterRange): string[] {
  const { since = Number.NEGATIVE_INFINITY, until = Number.POSITIVE_INFINITY, before, oldestFirst } = range;
  const compare = (a: Place, b: Place): number => a[0] - b[0] || Number(a[1] > b[1]) - Number(a[1] < b[1]);
  const isInRange = (place: Place): boolean =>
    place[0] >= since && place[0] <= until && (before === undefined || compare(place, before) < 0);
  const ids = places
    .filter(isInRange)
    .sort(compare)
    .map(([, id]) => id);
  return oldestFirst === true ? ids : ids.reverse();
}

/**
 * A page ends with all ids of its last millisecond, so that the next can begin after that time. Ranks would shift when
 * dead letters are removed.
 */
export async function* idPages(
  redis: Redis,
  indexes: readonly string[],
  range: LetterRange,
  firstSize: number,
): AsyncGenerator<readonly string[]> {
  const { since = '-inf', before, oldestFirst } = range;
  const read = async (from: number | string, to: number | string, count: number, isAscending = oldestFirst) => {
    const readOne = (index: string) =>
      redis[isAscending ? 'zrangebyscore' : 'zrevrangebyscore'](index, from, to, 'WITHSCORES', 'LIMIT', 0, count);
    const entries = (await Promise.all(indexes.map(readOne))).flat();
    const places = Array.from(pairs(entries), ([id, score]): Place => [Number(score), id]);
    return places.sort((a, b) => (isAscending ? a[0] - b[0] : b[0] - a[0]));
  };
  // Fixed at the start, so that a reader does not follow new dead letters indefinitely.
  const [newest] = await read(
    Math.min(range.until ?? Number.MAX_SAFE_INTEGER, before?.[0] ?? Infinity),
    since,
    1,
    false,
  );
  if (newest === undefined) return;
  const end = oldestFirst ? newest[0] : since;
  let from = oldestFirst ? since : newest[0];
  for (let size = firstSize; ; size = MAX_IDS) {
    const places = (await read(from, end, size)).slice(0, size);
    if (places.length < size) return yield idsInRange(places, range);
    const [last] = places.at(-1)!;
    yield idsInRange([...places.filter(([diedAt]) => diedAt !== last), ...(await read(last, last, -1))], range);
    from = `(${last}`;
  }
}
