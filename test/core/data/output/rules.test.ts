// The pure rules of streams.
import * as fc from 'fast-check';
import { fromCursor, toCursor } from '../../../../src/core/data/output/rules.js';

it('reads back the positions of any cursor', async () => {
  const position = fc.oneof(
    fc.maxSafeNat(),
    fc.nat(),
    fc.nat({ max: 2 ** 26 }).chain((high) => fc.constantFrom(high * 36 ** 5, high * 36 ** 5 + 36 ** 5 - 1)),
  );
  await fc.assert(
    fc.property(fc.array(position, { minLength: 1, maxLength: 64 }), (positions) => {
      expect(fromCursor(toCursor(positions), positions.length)).toEqual(positions);
    }),
  );
});

it('continues a cursor from before partitions were added', () => {
  expect(fromCursor(toCursor([5]), 3)).toEqual([5, 0, 0]);
});
