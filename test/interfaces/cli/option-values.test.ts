// Durations as people type them.
import * as fc from 'fast-check';
import { readDuration } from '../../../src/interfaces/cli/input/option-values.js';

const UNITS = { ms: 1, s: 1000, m: 60_000, min: 60_000, h: 3_600_000, d: 86_400_000 } as const;
const LONGEST = 365 * UNITS.d;

it('parses every number with a unit as whole milliseconds, up to a year', async () => {
  const unit = fc.constantFrom(...(Object.keys(UNITS) as (keyof typeof UNITS)[]));
  await fc.assert(
    fc.property(fc.nat(400_000), fc.nat(3), unit, fc.constantFrom('', ' '), (digits, places, name, blank) => {
      const written = (digits / 10 ** places).toFixed(places);
      const exact = (digits * UNITS[name]) / 10 ** places;
      const read = () => readDuration(`${blank}${written}${blank}${name}`, '--timeout');
      if (Math.round(exact) >= 1 && Math.round(exact) <= LONGEST) expect(read()).toBe(Math.round(exact));
      else expect(read).toThrow(expect.objectContaining({ code: 'INVALID_INPUT' }));
    }),
    { numRuns: 500, examples: [[7, 2, 'm', '']] },
  );
});

it('rejects all other text, and shows the expected format', async () => {
  const text = fc.oneof(
    fc.string(),
    fc.stringMatching(/^[-+]?[\d.,_e]{0,5} ?[smhdSMHD]?$/),
    fc.constantFrom('60', '1,5h', '-5s', '1h30m', 'PT5M', '1e3s', '٣s', ''),
  );
  await fc.assert(
    fc.property(text, (given) => {
      fc.pre(!/^\s*\d*\.?\d+\s*(ms|s|m|min|h|d|w|y)\s*$/.test(given));
      expect(() => readDuration(given, '--timeout')).toThrow(/write a number and ms, s, m, h or d, such as 60s/);
    }),
    { numRuns: 500 },
  );
});
