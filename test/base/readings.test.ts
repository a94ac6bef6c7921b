// Only what the clock showed counts as a reading of the clock.
import * as fc from 'fast-check';
import { changedReadings } from '../../src/base/time/readings.js';

const FORMATS: ((date: Date) => unknown)[] = [
  (date) => date.toISOString(),
  (date) => date.toUTCString(),
  (date) => date.toLocaleString('en-US'),
  (date) => date.toLocaleString('de-DE'),
  (date) => date.toLocaleTimeString('en-US', { timeStyle: 'short' }),
  (date) => date.toLocaleString('en-US', { timeZone: 'Asia/Kolkata' }),
  (date) => date.getTime(),
  (date) => Math.floor(date.getTime() / 1000),
];
const time = fc.integer({ min: 1.7e12, max: 2.1e12 });

it('accepts the time in common formats, and neither another time nor another change', async () => {
  await fc.assert(
    fc.property(fc.constantFrom(...FORMATS), time, time, (format, then, now) => {
      const text = (at: number, usd = 5) => `Pay ${usd} at ${format(new Date(at))}?`;
      const isSame = (after: string) => changedReadings(text(then), after, { before: then, after: now }) !== undefined;
      expect([isSame(text(now)), isSame(text(now, 50))]).toEqual([true, false]);
      expect(isSame(text(now + 420_000))).toBe(text(now + 420_000) === text(then));
    }),
  );
});

it("does not take yesterday's date for a reading, and a deadline only on request", () => {
  const before = Date.parse('2025-03-04T10:10:00Z');
  const times = { before, after: before + 300_000 };
  expect(changedReadings('Settle 2025-03-03 at 10:10:00', 'Settle 2025-03-04 at 10:15:00', times)).toBeUndefined();
  expect(changedReadings('Until 10:20:00', 'Until 10:25:00', times)).toBeUndefined();
  expect(changedReadings('Until 10:20:00', 'Until 10:25:00', { ...times, atAnyDistance: true })).toHaveLength(1);
});
