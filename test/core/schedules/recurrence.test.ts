// When schedules fire: intervals, cron with time zones, daylight saving transitions, and their invariants.
import * as fc from 'fast-check';
import {
  momentAfter,
  momentsAfter,
  momentsUpTo,
  type Recurrence,
  recurrenceProblem,
} from '../../../src/core/schedules/recurrence.js';

const at = (text: string): number => Date.parse(text);
const cron = (expression: string, timeZone = 'Europe/Berlin'): Recurrence => ({
  cron: expression,
  timeZone,
  anchorAt: 0,
});
const every = (everyMs: number, anchorAt = at('2026-01-01T00:00:00Z')): Recurrence => ({
  everyMs,
  timeZone: 'UTC',
  anchorAt,
});
const shown = (moments: readonly number[]): string[] =>
  moments.map((moment) => new Date(moment).toISOString().slice(0, 16));

describe('a cron expression', () => {
  it('is evaluated in its time zone, in summer and winter', () => {
    const weekdays = cron('0 9 * * 1-5');
    // 27 March 2026 is a Friday; daylight saving time starts early on Sunday.
    expect(shown(momentsAfter(weekdays, at('2026-03-26T12:00:00Z'), 3))).toEqual([
      '2026-03-27T08:00',
      '2026-03-30T07:00',
      '2026-03-31T07:00',
    ]);
  });

  it.each([
    [
      'a time that does not exist that night comes when the gap ends, once',
      '30 2 * * *',
      '2026-03-28T12:00:00Z',
      ['2026-03-29T01:00', '2026-03-30T00:30'],
    ],
    [
      'a time that comes twice that night is taken the first time, once',
      '30 2 * * *',
      '2026-10-24T12:00:00Z',
      ['2026-10-25T00:30', '2026-10-26T01:30'],
    ],
    [
      'half hours are half hours of real time in the night with a gap',
      '*/30 * * * *',
      '2026-03-29T00:10:00Z',
      ['2026-03-29T00:30', '2026-03-29T01:00', '2026-03-29T01:30'],
    ],
    [
      'half hours are half hours of real time in the night with an hour twice',
      '*/30 * * * *',
      '2026-10-24T23:50:00Z',
      ['2026-10-25T00:00', '2026-10-25T00:30', '2026-10-25T01:00', '2026-10-25T01:30', '2026-10-25T02:00'],
    ],
  ])('across a daylight saving transition in Berlin: %s', (_, expression, from, expected) => {
    expect(shown(momentsAfter(cron(expression), at(from), expected.length))).toEqual(expected);
  });

  it('returns the same next occurrence from any earlier instant, including across transitions', async () => {
    const zones = ['Europe/Berlin', 'America/New_York', 'Australia/Lord_Howe', 'Asia/Kathmandu', 'UTC'];
    const expressions = ['30 2 * * *', '*/30 * * * *', '15 1,2,3 * * *', '0 0 * * *', '45 1 * * 0'];
    const nights = ['2026-03-29T00:00:00Z', '2026-10-25T00:00:00Z', '2026-03-08T07:00:00Z', '2026-11-01T06:00:00Z'];
    const instant = fc.tuple(
      fc.constantFrom(...nights),
      fc.integer({ min: -8, max: 8 }),
      fc.integer({ min: 0, max: 3599 }),
    );
    await fc.assert(
      fc.property(
        fc.constantFrom(...zones),
        fc.constantFrom(...expressions),
        instant,
        fc.double({ min: 0, max: 1, noNaN: true }),
        (zone, expression, [night, hours, seconds], share) => {
          const rhythm = cron(expression, zone);
          const from = at(night) + hours * 3_600_000 + seconds * 1000;
          const next = momentAfter(rhythm, from)!;
          expect(next).toBeGreaterThan(from);
          const between = from + Math.floor((next - 1 - from) * share);
          expect(momentAfter(rhythm, between)).toBe(next);
          // In reverse: the occurrence before the following one is this occurrence.
          expect(momentsUpTo(rhythm, momentAfter(rhythm, next)! - 1, 0, 1)).toEqual([next]);
          expect(momentsUpTo(rhythm, next, from, 5)).toEqual([next, ...momentsUpTo(rhythm, from, from, 5)]);
        },
      ),
      { numRuns: 150 },
    );
  });

  it.each([
    ['61 * * * *', 'is invalid'],
    ['bad', 'must have five fields'],
    ['* * * * * * *', 'must have five fields'],
    ['2027-01-01T00:00:00', 'must have five fields'],
    ['0 0 30 2 *', 'never fires'],
    ['@sometimes', 'is invalid'],
    ['', 'must have five fields'],
  ])('rejects %j because it %s', (expression, problem) => {
    expect(recurrenceProblem(cron(expression), 0)).toContain(problem);
  });

  it.each(['0 9 * * 1-5', '*/10 * * * * *', '@daily', '0 0 L * *', '0 9 * * MON'])('accepts %j', (expression) => {
    expect(recurrenceProblem(cron(expression), 0)).toBeUndefined();
  });

  it('requires a valid time zone, and cannot be combined with an interval', () => {
    expect(recurrenceProblem(cron('0 9 * * *', 'Mars/Olympus'), 0)).toContain("'Mars/Olympus' is not a time zone");
    expect(recurrenceProblem({ ...cron('0 9 * * *'), everyMs: 1000 }, 0)).toContain('either');
    expect(recurrenceProblem({ timeZone: 'UTC', anchorAt: 0 }, 0)).toContain('either');
  });
});

describe('an interval', () => {
  it('is counted from its anchor', () => {
    const rhythm = every(90_000);
    expect(shown(momentsAfter(rhythm, at('2026-01-01T00:00:00Z'), 3))).toEqual([
      '2026-01-01T00:01',
      '2026-01-01T00:03',
      '2026-01-01T00:04',
    ]);
    expect(momentsUpTo(rhythm, rhythm.anchorAt, 0, 5)).toEqual([]);
  });

  it('has the same occurrences forwards and backwards', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1000, max: 1e9 }), fc.integer({ min: 0, max: 1e11 }), (everyMs, since) => {
        const rhythm = every(everyMs);
        const from = rhythm.anchorAt + since;
        const next = momentAfter(rhythm, from)!;
        expect(next).toBeGreaterThan(from);
        expect(next - from).toBeLessThanOrEqual(everyMs);
        expect((next - rhythm.anchorAt) % everyMs).toBe(0);
        expect(momentsUpTo(rhythm, next, 0, 1)).toEqual([next]);
      }),
    );
  });
});
