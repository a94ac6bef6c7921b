// An InFlightMap behaves like a Map, but garbage collection frees its deleted values soon.
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import * as fc from 'fast-check';
import { InFlightMap } from '../../src/base/async/in-flight-map.js';

const key = fc.integer({ min: 0, max: 5 });
const step = fc.oneof(
  fc.record({ do: fc.constant('set' as const), key, value: fc.nat() }),
  fc.record({ do: fc.constantFrom('delete' as const, 'iterate' as const), key }),
  fc.record({ do: fc.constantFrom('clear' as const, 'deleteOldest' as const) }),
);

const contentOf = (map: Map<number, number> | InFlightMap<number, number>): unknown[] => [
  [...map],
  [...map.values()],
  [...map.keys()],
  map.size,
  map.has(3),
  map.get(3),
];

describe('InFlightMap', () => {
  it('matches a Map in content and order, even if entries are deleted during iteration', async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
        const map = new InFlightMap<number, number>();
        const expected = new Map<number, number>();
        for (const next of steps) {
          if (next.do === 'set') {
            map.set(next.key, next.value);
            expected.set(next.key, next.value);
          } else if (next.do === 'delete') {
            expect(map.delete(next.key)).toBe(expected.get(next.key));
            expected.delete(next.key);
          } else if (next.do === 'iterate') {
            const visited: [unknown[], unknown[]] = [[], []];
            for (const entry of map) {
              visited[0].push([...entry]);
              if (entry[0] <= next.key) map.delete(entry[0] + 1);
            }
            for (const entry of expected) {
              visited[1].push(entry);
              if (entry[0] <= next.key) expected.delete(entry[0] + 1);
            }
            expect(visited[0]).toEqual(visited[1]);
          } else if (next.do === 'clear') {
            map.clear();
            expected.clear();
          } else {
            map.deleteOldest();
            for (const first of [...expected.keys()].slice(0, 1)) expected.delete(first);
          }
          expect(contentOf(map)).toEqual(contentOf(expected));
        }
      }),
      { numRuns: 300 },
    );
  });

  it('frees deleted values without a full garbage collection', () => {
    setFlagsFromString('--expose-gc');
    const gc = runInNewContext('gc') as (options?: { type: 'minor' }) => void;
    const map = new InFlightMap<string, number[]>();
    const pass = (from: number, to: number): void => {
      for (let i = from; i < to; i++) {
        map.set(`id-${i}`, new Array(1000).fill(i));
        map.delete(`id-${i - 100}`);
        if (i % 200 === 0) gc({ type: 'minor' });
      }
    };
    pass(0, 2000);
    gc();
    const before = process.memoryUsage().heapUsed;
    // 80 MB of values.
    pass(2000, 12_000);
    gc({ type: 'minor' });
    expect(process.memoryUsage().heapUsed - before).toBeLessThan(20_000_000);
  });
});
