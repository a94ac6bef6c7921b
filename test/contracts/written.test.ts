// User input for names, times and priorities is parsed as intended, or rejected with a suggestion.
import * as fc from 'fast-check';
import { priorityInput } from '../../src/base/priority.js';
import { timestamp } from '../../src/base/time/timestamp.js';
import { closest, unknownName } from '../../src/base/validation/closest.js';

it.each([
  ['requiresApproval', 'requires_approval'],
  ['prioritty', 'priority'],
  ['tiemout', 'timeout'],
  ['capabilty', 'capability'],
  ['on_fail', 'on_failure'],
  ['x', undefined],
  ['retries', undefined],
  ['p'.repeat(100_000), undefined],
])('the closest name to %.20s is %s', (word, meant) => {
  expect(closest(word, ['requires_approval', 'priority', 'timeout', 'capability', 'on_failure'])).toBe(meant);
});

it('lists the known names if none is close', () => {
  expect(unknownName('input', ['key', 'parameters'])).toBe("unknown 'input'; the known names are key, parameters");
});

describe('[describe] a timestamp', () => {
  const date = fc.date({ min: new Date('1971-01-01'), max: new Date('2999-12-31'), noInvalidDate: true });
  const pad = (number: number): string => String(number).padStart(2, '0');

  it('is parsed identically in every notation', async () => {
    const offset = fc.integer({ min: -14 * 60, max: 14 * 60 });
    await fc.assert(
      fc.property(date, offset, fc.constantFrom('T', 't', ' '), fc.constantFrom(':', ''), (at, minutes, t, colon) => {
        const whole = new Date(Math.floor(at.getTime() / 1000) * 1000);
        const local = new Date(whole.getTime() + minutes * 60_000).toISOString();
        const zone = `${minutes < 0 ? '-' : '+'}${pad(Math.floor(Math.abs(minutes) / 60))}${colon}${pad(Math.abs(minutes) % 60)}`;
        const written = `${local.slice(0, 10)}${t}${local.slice(11, 19)}${zone}`;
        expect(Date.parse(timestamp.parse(written))).toBe(whole.getTime());
      }),
      { numRuns: 300 },
    );
  });

  it('is rejected for a nonexistent day', async () => {
    const day = fc.record({
      year: fc.integer({ min: 1970, max: 2999 }),
      month: fc.integer({ min: 0, max: 13 }),
      day: fc.integer({ min: 0, max: 32 }),
    });
    await fc.assert(
      fc.property(day, ({ year, month, day }) => {
        const utc = new Date(Date.UTC(year, month - 1, day));
        const exists = utc.getUTCMonth() === month - 1 && utc.getUTCDate() === day;
        expect(timestamp.safeParse(`${year}-${pad(month)}-${pad(day)}T12:00:00Z`).success).toBe(exists);
      }),
      { numRuns: 1000 },
    );
  });
});

it.each([
  ['p0', 'P0'],
  ['HIGH', 'high'],
  [' low\r', 'low'],
  ['10', 10],
  ['11', undefined],
  ['p4', undefined],
  ['', undefined],
  [true, undefined],
])('the priority %j is %j', (written, read) => {
  expect(priorityInput.safeParse(written).data).toBe(read);
});
