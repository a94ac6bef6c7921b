// When a trigger fires, holds and stops.
import * as fc from 'fast-check';
import { triggerSpec } from '../../../../src/modules/automation/triggers/contract.js';
import {
  afterCheck,
  afterFiring,
  failing,
  stepOf,
  toTrigger,
  unhealthy,
  type WatchedTrigger,
  windowsOf,
} from '../../../../src/modules/automation/triggers/rules.js';
import { aTrigger } from './store.suite.js';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const ended = (trigger: WatchedTrigger, endedAt: number): WatchedTrigger => ({ ...trigger, endedAt });

it('fires again only after its task has ended, and stops at its hourly limit', () => {
  let trigger: WatchedTrigger = aTrigger('shop');
  for (let n = 1; n <= 3; n++) {
    expect(stepOf(trigger, n * MINUTE)).toBe('fire');
    trigger = afterFiring(trigger, n, `t${n}`, 'it failed', n * MINUTE);
    expect([stepOf(trigger, n * MINUTE), toTrigger(trigger).status]).toEqual(['hold', 'working']);
    trigger = ended(trigger, n * MINUTE);
  }
  expect(stepOf(trigger, 4 * MINUTE)).toBe('stop');
  // The first of the three firings was over an hour ago.
  expect(stepOf(trigger, HOUR + MINUTE)).toBe('fire');
  const stopped = { ...trigger, stoppedAt: 4 * MINUTE };
  expect([stepOf(stopped, 9 * HOUR), toTrigger(stopped).status]).toEqual(['hold', 'stopped']);
  expect(afterFiring(trigger, 4, 't4', 'it failed', HOUR + MINUTE).firings).toHaveLength(3);
});

it('records a task once if two managers submitted it', () => {
  const once = afterFiring(aTrigger('shop'), 1, 't1', 'it failed', 5);
  expect(afterFiring(once, 1, 't1', 'it failed', 6)).toBe(once);
});

it('requires consecutive failures', () => {
  let trigger: WatchedTrigger = aTrigger('shop', {}, { url: 'http://shop/health?token=secret', fails: 2 });
  trigger = afterCheck(afterCheck(trigger, 'away'), undefined);
  trigger = afterCheck(trigger, 'away');
  expect(unhealthy(trigger, 'away')).toBeUndefined();
  trigger = afterCheck(trigger, 'away');
  expect(unhealthy(trigger, 'away')).toBe('http://shop/health failed 2 times in a row: away');
});

it('requires a failure rate above the threshold and a minimum number of attempts', () => {
  const trigger = aTrigger('builds', {}, { capability: 'build' });
  expect(failing(trigger, { failed: 20, all: 100 })).toBeUndefined();
  expect(failing(trigger, { failed: 9, all: 9 })).toBeUndefined();
  expect(failing(trigger, { failed: 21, all: 100 })).toBe('21 % of 100 attempts of build failed in 5 min');
});

it('counts recent attempts, but none from before its last task ended', () => {
  const trigger = aTrigger('builds', {}, { capability: 'build' });
  expect(windowsOf(trigger, 100.5 * MINUTE)).toEqual([
    [96, 100],
    [95, 100],
  ]);
  expect(windowsOf(ended(trigger, 98.2 * MINUTE), 100.5 * MINUTE)).toEqual([[99, 100]]);
  expect(windowsOf(ended(trigger, 100.1 * MINUTE), 100.5 * MINUTE)).toEqual([]);
  expect(windowsOf(aTrigger('shop'), 0)).toEqual([]);
});

it('counts every attempt within its window, and none that is over a minute older', async () => {
  await fc.assert(
    fc.property(
      fc.integer({ min: MINUTE, max: HOUR }),
      fc.integer({ min: 2 * HOUR, max: 3 * HOUR }),
      (within_ms, now) => {
        const [first, last] = windowsOf(aTrigger('builds', {}, { capability: 'build', within_ms }), now).at(-1)!;
        expect(first * MINUTE).toBeLessThanOrEqual(now - within_ms);
        expect(first * MINUTE).toBeGreaterThan(now - within_ms - MINUTE);
        expect(last).toBe(Math.floor(now / MINUTE));
      },
    ),
  );
});

it.each([
  { url: 'http://shop', fails: 0 },
  { url: 'http://shop', every_ms: 10 },
  { url: 'http://shop', capability: 'build' },
  { capability: 'build', failed_percent: 100 },
  { capability: 'build', within_ms: 1000 },
  {},
])('rejects the watch target %j', (when) => {
  expect(triggerSpec.safeParse({ name: 'a', when, task: { capability: 'repair' } }).success).toBe(false);
});
