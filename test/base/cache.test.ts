// The cache that is bounded by bytes and age.
import * as fc from 'fast-check';
import { Cache, stringBytes } from '../../src/base/cache.js';

function aCache(maxBytes: number) {
  const clock = { time: 0, monotonic: () => clock.time };
  return { clock, cache: new Cache<string>(clock, { maxBytes, maxAgeMs: 1000 }) };
}

it('never holds more than its bytes, nor a value that was replaced', async () => {
  const writes = fc.array(fc.tuple(fc.constantFrom(...'abcdefgh'), fc.nat(7000)), { maxLength: 40 });
  await fc.assert(
    fc.property(writes, (all) => {
      const { cache } = aCache(10_000);
      const latest = new Map<string, string>();
      for (const [key, length] of all) {
        const value = '’'.repeat(length);
        cache.set(key, value, stringBytes(value));
        latest.set(key, value);
        if (length < 4000) expect(cache.get(key)).toBe(value);
        const held = [...latest.keys()].filter((each) => cache.get(each) !== undefined);
        for (const each of held) expect(cache.get(each)).toBe(latest.get(each));
        expect(held.reduce((sum, each) => sum + 2 * latest.get(each)!.length, 0)).toBeLessThanOrEqual(10_000);
      }
    }),
    { seed: 1, numRuns: 50 },
  );
});

it('forgets a value at its maximum age on the given clock, however often it is read', () => {
  const { cache, clock } = aCache(10_000);
  cache.set('a', 'one', 6);
  clock.time = 999;
  expect(cache.get('a')).toBe('one');
  clock.time = 1001;
  expect(cache.get('a')).toBeUndefined();
});

it('gives a value to only one taker', () => {
  const { cache } = aCache(10_000);
  cache.set('a', 'one', 6);
  expect([cache.take('a'), cache.take('a')]).toEqual(['one', undefined]);
});
