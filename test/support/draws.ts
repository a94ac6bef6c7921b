// Generated cases for it.each(), which needs its rows before fast-check can produce them.
import * as fc from 'fast-check';

/** One function for each of `count` values, which resolves to that value. */
export const draws = <Value>(arbitrary: fc.Arbitrary<Value>, count: number): (() => Promise<Value>)[] =>
  Array.from({ length: count }, (_, i) => async () => (await fc.sample(arbitrary, { numRuns: count }))[i]!);
