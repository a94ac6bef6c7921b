// What a due schedule does: the catch-up policies and their invariants.
import * as fc from 'fast-check';
import type { ScheduleSpec } from '../../../src/core/schedules/contract.js';
import { decideSchedule, GRACE_MS, scheduledTaskId } from '../../../src/core/schedules/rules.js';

const HOUR = 3_600_000;
const nine = Date.parse('2026-01-01T09:00:00Z');
const anchor = nine - 100 * HOUR;
const hourly = (over: Partial<ScheduleSpec> = {}): ScheduleSpec => ({
  name: 'hourly',
  every_ms: HOUR,
  task: { capability: 'report' },
  ...over,
});

describe('a due schedule', () => {
  it.each(['none', 'last', 'all'] as const)('fires when on time, with catch-up %s', (catch_up) => {
    const turn = decideSchedule(hourly({ catch_up }), anchor, nine, nine + 400);
    expect(turn).toEqual({ moment: nine, skipped: 0, nextAt: nine + HOUR });
  });

  it('follows its catch-up policy after hours without a manager', () => {
    const owed = nine - 3 * HOUR;
    const now = nine - HOUR / 2;
    expect(decideSchedule(hourly({ catch_up: 'none' }), anchor, owed, now)).toEqual({ skipped: 3, nextAt: nine });
    expect(decideSchedule(hourly({ catch_up: 'last' }), anchor, owed, now)).toEqual({
      moment: nine - HOUR,
      skipped: 2,
      nextAt: nine,
    });
    expect(decideSchedule(hourly({ catch_up: 'all', catch_up_limit: 2 }), anchor, owed, now)).toEqual({
      moment: nine - 2 * HOUR,
      skipped: 1,
      nextAt: nine - HOUR,
    });
    expect(decideSchedule(hourly({ catch_up: 'all', catch_up_limit: 2 }), anchor, nine - HOUR, now)).toEqual({
      moment: nine - HOUR,
      skipped: 0,
      nextAt: nine,
    });
  });

  it('with catch-up none counts as on time for the duration of a manager failover', () => {
    const spec = hourly({ catch_up: 'none' });
    expect(decideSchedule(spec, anchor, nine, nine + GRACE_MS)).toHaveProperty('moment', nine);
    expect(decideSchedule(spec, anchor, nine, nine + GRACE_MS + 1)).not.toHaveProperty('moment');
  });

  it('behaves the same with cron and with an interval', () => {
    const owed = nine - 3 * HOUR;
    for (const catch_up of ['none', 'last', 'all'] as const) {
      const { every_ms: _, ...byCron } = { ...hourly({ catch_up, catch_up_limit: 2 }), cron: '0 * * * *' };
      const interval = decideSchedule(hourly({ catch_up, catch_up_limit: 2 }), anchor, owed, nine - HOUR / 2);
      expect(decideSchedule(byCron, anchor, owed, nine - HOUR / 2)).toEqual(interval);
    }
  });

  it('accounts for every occurrence as fired, skipped or pending', async () => {
    const policies = fc.constantFrom('none', 'last', 'all');
    await fc.assert(
      fc.property(
        policies,
        fc.integer({ min: 1, max: 20 }),
        fc.integer({ min: 0, max: 60 }),
        fc.integer({ min: 0, max: HOUR - 1 }),
        (catch_up, limit, hours, more) => {
          const spec = hourly({ catch_up: catch_up as 'all', catch_up_limit: limit });
          const now = nine + hours * HOUR + more;
          let [made, skipped] = [0, 0];
          let next: number | undefined = nine;
          while (next !== undefined && next <= now) {
            const turn = decideSchedule(spec, anchor, next, now);
            if (turn.moment !== undefined) made += 1;
            skipped += turn.skipped;
            expect(turn.nextAt).toBeGreaterThan(next);
            next = turn.nextAt;
          }
          expect(next).toBe(nine + (hours + 1) * HOUR);
          expect(made + skipped).toBe(hours + 1);
          expect(made).toBeLessThanOrEqual(catch_up === 'all' ? limit : 1);
          if (catch_up === 'last') expect(made).toBe(1);
        },
      ),
    );
  });

  it('gives the task of each occurrence a readable, unique name', () => {
    expect(scheduledTaskId('nightly', nine)).toBe('nightly-20260101t090000z');
    expect(scheduledTaskId('x'.repeat(47), nine)).toHaveLength(64);
  });
});
