// Outbox entries encode a time, the broker's confirmation and a check count. Also covers when a message is republished.
import fc from 'fast-check';
import {
  checksOf,
  confirmedPart,
  isConfirmed,
  MAX_CHECKS,
  RECHECK_MS,
  recheck,
} from '../../../../src/core/queue/tasks/rules/outbox.js';

const looks = fc.integer({ min: 0, max: MAX_CHECKS });
/** Until the year 2100. */
const time = fc.integer({ min: 0, max: Date.UTC(2100, 0) });

it('an entry encodes its time, confirmation and check count, also in Redis number format', () => {
  fc.assert(
    fc.property(time, looks, (ms, count) => {
      const entry = Number((ms + confirmedPart(count)).toPrecision(17));
      expect([Math.floor(entry), isConfirmed(entry), checksOf(entry)]).toEqual([ms, true, count]);
      expect([isConfirmed(ms), checksOf(ms)]).toEqual([false, 0]);
    }),
  );
});

it('rechecks an unclaimed task indefinitely, but republishes it rarely while its queue is missing', () => {
  const copiesAt: number[] = [];
  let atMs = RECHECK_MS;
  let seen = 0;
  const DAY = 86_400_000;
  while (atMs < 30 * DAY) {
    const { checks: next, copy, nextInMs } = recheck(seen);
    if (copy) copiesAt.push(atMs);
    expect(next).toBeLessThanOrEqual(MAX_CHECKS);
    seen = next;
    atMs += nextInMs;
  }
  // The first copy follows after twenty minutes, then another by the time the total wait has doubled.
  expect(copiesAt[0]).toBe(2 * RECHECK_MS + 6000);
  const gaps = copiesAt.slice(1).map((ms, i) => ms - copiesAt[i]!);
  gaps.forEach((gap, i) => {
    expect(gap).toBeLessThanOrEqual(Math.min(copiesAt[i]!, 3.6 * DAY));
  });
  expect(copiesAt.length).toBeLessThanOrEqual(20);
});

it("the second check follows soon, because the broker's counts lag", () => {
  expect(recheck(0)).toEqual({ checks: 1, copy: false, nextInMs: 6000 });
  expect(recheck(1)).toEqual({ checks: 2, copy: false, nextInMs: RECHECK_MS });
  expect(recheck(2)).toEqual({ checks: 3, copy: true, nextInMs: RECHECK_MS });
});
