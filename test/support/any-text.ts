import * as fc from 'fast-check';

/**
 * Arbitrary characters, like fc.string({ unit: 'binary' }), which takes a second of CPU time and 100 MB to initialize.
 */
export const anyText = (maxLength: number): fc.Arbitrary<string> =>
  fc
    .array(
      fc.integer({ min: 0, max: 0x10_ff_ff }).filter((point) => point < 0xd8_00 || point > 0xdf_ff),
      { maxLength },
    )
    .map((points) => String.fromCodePoint(...points));
