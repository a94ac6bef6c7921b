// Merging results: examples, and what must hold for any results.
import { isDeepStrictEqual } from 'node:util';
import * as fc from 'fast-check';
import { merge } from '../../../../src/modules/automation/patterns/merge.js';

it.each([
  ['combine', [[1], [2, 1]], [1, 2, 1]],
  ['combine', [{ a: [1], b: 1 }, { a: [2], c: 2 }, { b: 3 }], { a: [1, 2], b: 3, c: 2 }],
  ['combine', [{ a: 1 }, { a: [2] }], { a: [1, 2] }],
  ['combine', [{ a: 1 }, { a: { b: 1 } }, { a: { c: 2 } }], { a: { b: 1, c: 2 } }],
  ['combine', [null, 'x'], 'x'],
  ['combine', [], null],
  ['union', [[{ a: 1, b: 2 }, 3], [{ b: 2, a: 1 }, 4], 3], [{ a: 1, b: 2 }, 3, 4]],
  [
    'intersection',
    [
      [1, 2, 3, 2],
      [2, 3],
      [3, 2, 9],
    ],
    [2, 3],
  ],
  [
    'intersection',
    [
      { a: 1, b: 2 },
      { a: 1, b: 3 },
    ],
    { a: 1 },
  ],
  ['majority', [{ a: 1, b: 2 }, 2, { b: 2, a: 1 }], { a: 1, b: 2 }],
  ['majority', [1, 2], undefined],
] as const)('%s of %j', (how, results, merged) => expect(merge(results, how)).toEqual(merged));

it('combine keeps every result, in order, unless all are objects', async () => {
  const notObject = fc.oneof(fc.string(), fc.nat(), fc.array(fc.nat()));
  const any = fc.oneof(notObject, fc.record({ id: fc.nat() }));
  await fc.assert(
    fc.property(fc.array(any), notObject, fc.array(any, { minLength: 1 }), (before, one, after) => {
      const results = [...before, one, ...after];
      expect(merge(results, 'combine')).toEqual(results.flat());
    }),
  );
});

it('majority agrees with counting by deep equality', async () => {
  const result = fc.constantFrom<unknown>(1, '1', null, [1], { a: 1, b: 2 }, { b: 2, a: 1 });
  await fc.assert(
    fc.property(fc.array(result, { maxLength: 5 }), (results) => {
      const votes = (value: unknown) => results.filter((other) => isDeepStrictEqual(other, value)).length;
      expect(merge(results, 'majority')).toEqual(results.find((value) => votes(value) * 2 > results.length));
    }),
  );
});

it.each(['combine', 'union', 'intersection', 'majority'] as const)('%s reads each result only a few times', (how) => {
  let reads = 0;
  const results = Array.from({ length: 500 }, (_, answer) => ({
    get answer() {
      reads += 1;
      return answer;
    },
  }));
  merge(results, how);
  expect(reads).toBeLessThanOrEqual(3 * results.length);
});
