// How many tasks an agent prefetches beyond its slots.

import { ManualClock } from '../../../src/base/time/manual-clock.js';
import { Prefetch } from '../../../src/core/worker/intake/prefetch.js';

let clock: ManualClock;
let told: number[];
let prefetch: Prefetch;
beforeEach(() => {
  clock = new ManualClock();
  told = [];
  prefetch = new Prefetch({ clock, capacity: 10, onChange: () => told.push(prefetch.assigned) });
});

it('is the number of tasks that the agent starts in half a second, up to 1,000', () => {
  prefetch.ended(50);
  expect(prefetch.count).toBe(100);
  prefetch.ended(0.1);
  expect(prefetch.count).toBe(1000);
});

it('is 0 while tasks are not short', () => {
  prefetch.ended(50);
  prefetch.ended(undefined);
  expect(prefetch.count).toBe(0);
});

it('changes only when it doubles or halves, since each change is written to the store', () => {
  for (const meanMs of [50, 40, 60, 26, 98, 25, 30, 50]) prefetch.ended(meanMs);
  expect(told).toEqual([100, 200, 100]);
});

it.each([
  ['here', 0],
  ['queue', 100],
] as const)('is 0 for a second after a task has waited for a second: %s', (where, count) => {
  prefetch.ended(50);
  prefetch.waited(999, where);
  expect([prefetch.count, prefetch.assigned]).toEqual([100, 100]);
  prefetch.waited(1000, where);
  clock.advance(999);
  prefetch.ended(50);
  // Queued tasks can then be claimed instead of being overtaken.
  expect([prefetch.count, prefetch.assigned]).toEqual([count, 0]);
  clock.advance(1);
  prefetch.ended(50);
  expect([prefetch.count, prefetch.assigned]).toEqual([100, 100]);
});
