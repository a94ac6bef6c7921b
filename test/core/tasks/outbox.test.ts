// When the message of a ready task is checked, and when it is republished.
import { MAX_CHECKS, RECHECK_MS, recheck } from '../../../src/core/queue/deliver/rules/outbox.js';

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
