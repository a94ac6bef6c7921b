// The time axis of an execution: compression, zoom and ticks.
import * as fc from 'fast-check';
import { scaleOf } from '../../../src/interfaces/dashboard/execution/scale.js';
import { fitted, panned, ticksOf, viewportOf, zoomed } from '../../../src/interfaces/dashboard/execution/viewport.js';

describe('the time axis', () => {
  it('is linear while tasks run', () => {
    const { at, idle } = scaleOf([{ from: 0, to: 100 }], 100);
    expect([0, 25, 100].map(at)).toEqual([0, 0.25, 1]);
    expect(idle).toEqual([]);
  });

  it('compresses an idle night to an eighth of the width', () => {
    const { at, idle } = scaleOf(
      [
        { from: 0, to: 1000 },
        { from: 60_000_000, to: 60_001_000 },
      ],
      60_001_000,
    );
    expect(idle).toEqual([{ from: 1000, to: 60_000_000 }]);
    expect(at(60_000_000) - at(1000)).toBeCloseTo(1 / 8);
    expect(at(1000)).toBeCloseTo(7 / 16);
  });

  it('is monotonic, and ends at the right edge', async () => {
    const stretch = fc.tuple(fc.nat(100_000), fc.nat(10_000)).map(([from, ms]) => ({ from, to: from + ms }));
    await fc.assert(
      fc.property(
        fc.array(stretch, { maxLength: 30 }),
        fc.array(fc.nat(120_000), { maxLength: 20 }),
        (busy, moments) => {
          const { at } = scaleOf(busy, 110_000);
          const places = moments.sort((a, b) => a - b).map(at);
          expect(places.every((x, i) => x >= (places[i - 1] ?? 0) - 1e-9 && x <= 1)).toBe(true);
          expect(at(110_000)).toBeCloseTo(1);
        },
      ),
      { numRuns: 200 },
    );
  });
});

describe('the viewport', () => {
  const TOTAL = 1_000_000;
  const period = fc.tuple(fc.nat(TOTAL - 10_000), fc.nat(10_000)).map(([from, ms]) => ({ from, to: from + ms }));
  const anyScale = fc.array(period, { maxLength: 8 }).map((busy) => scaleOf(busy, TOTAL));
  const position = fc.nat(100).map((n) => n / 100);

  it('keeps the time under the pointer in place while zooming in', async () => {
    await fc.assert(
      fc.property(anyScale, position, (scale, around) => {
        const { x } = viewportOf(scale, zoomed(viewportOf(scale, undefined), 2, around));
        expect(x(scale.timeAt(around))).toBeCloseTo(around);
      }),
    );
  });

  it('stays within the execution, with ticks that are apart, after any gestures', async () => {
    const gesture = fc.tuple(fc.constantFrom(0.5, 2, 50), position, fc.constantFrom(-3, 0, 0.25));
    await fc.assert(
      fc.property(anyScale, fc.array(gesture, { maxLength: 12 }), (scale, gestures) => {
        let viewport = viewportOf(scale, undefined);
        for (const [factor, around, by] of gestures) {
          viewport = viewportOf(scale, zoomed(viewport, factor, around));
          viewport = viewportOf(scale, panned(viewport, by));
        }
        expect(viewport.x(0)).toBeLessThanOrEqual(1e-6);
        expect(viewport.x(TOTAL)).toBeGreaterThanOrEqual(1 - 1e-6);
        const xs = ticksOf(viewport, 0.1).map(({ x }) => x);
        expect(xs.filter((x, i) => x < -1e-6 || x > 1 || x - (xs[i - 1] ?? -1) < 0.099)).toEqual([]);
      }),
    );
  });

  it('shows the same times after the execution has grown', () => {
    const shown = fitted(scaleOf([{ from: 0, to: 1000 }], 1000), { from: 200, to: 300 });
    const xs = [1000, 5000].map((to) => viewportOf(scaleOf([{ from: 0, to }], to), shown).x(200));
    expect(xs[1]).toBeCloseTo(xs[0]!);
  });

  it('labels ticks exactly, and counts from the end of a compressed period', () => {
    const labels = (...given: Parameters<typeof viewportOf>) =>
      ticksOf(viewportOf(...given), 0.2).map(({ label }) => label);
    const hour = scaleOf([{ from: 0, to: 3_600_000 }], 3_600_000);
    expect(labels(hour, { from: 61_000, to: 62_100 })).toEqual(['1 min 1 s', '1 min 1.5 s']);
    const night = [0, 60_000_000].map((from) => ({ from, to: from + 1000 }));
    expect(labels(scaleOf(night, 60_001_000), undefined)).toEqual(['0', '500 ms', '+500 ms']);
  });
});
