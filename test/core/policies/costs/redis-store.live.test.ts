// Runs the CostStore contract tests on Redis, and checks that every key expires.

import { RedisBudgetStore } from '../../../../src/core/policies/budgets/redis-store.js';
import { RedisCostStore } from '../../../../src/core/policies/costs/redis-store.js';
import { CostSums } from '../../../../src/core/policies/costs/report.js';
import { DAY_MS, KEPT_DAYS, REPEAT_WINDOW_MS } from '../../../../src/core/policies/costs/rules.js';
import { bucketOf } from '../../../../src/core/policies/costs/splits.js';
import { liveTasks } from '../../../support/live-tasks.js';
import { ROWS_PER_STAGE, VALUES_PER_BUCKET } from '../../../support/script-constants.js';
import { aCharge, testCostStore } from './store.suite.js';

testCostStore(async () => {
  const { keys, redis, close } = await liveTasks();
  return { budgets: new RedisBudgetStore(redis, keys), costs: new RedisCostStore(redis, keys), close };
});

it('every key expires after its stated time', async () => {
  const { keys, redis, storedKeys, close } = await liveTasks();
  await new RedisBudgetStore(redis, keys).spend(aCharge({ step: 'plan' }));
  const minutes = (ms: number): number => Math.round(ms / 60_000);
  const left = await Promise.all((await storedKeys()).map(async (key) => [key, minutes(await redis.pttl(key))]));
  await close();
  expect(Object.fromEntries(left)).toEqual({
    [keys.budget('r')]: minutes(30 * DAY_MS),
    [keys.taskCosts('r')]: minutes(30 * DAY_MS),
    [keys.spenders('r')]: minutes(30 * DAY_MS),
    [keys.dayCosts('2026-03-01')]: minutes((KEPT_DAYS + 1) * DAY_MS),
    [keys.dayValues('2026-03-01')]: minutes(2 * DAY_MS),
    [keys.charge('r:first')]: minutes(REPEAT_WINDOW_MS),
  });
});

it('a full split omits further values, and leaves the other dimensions exact', async () => {
  const { keys, redis, close } = await liveTasks();
  const [day, budgets] = ['2026-03-01', new RedisBudgetStore(redis, keys)];
  const filler = (count: number) =>
    Array.from({ length: count }, (_, n) => [`["other",[["step","${n}"]]]`, '{}']).flat();
  await redis.hset(keys.dayCosts(day), ...filler(2 * ROWS_PER_STAGE));
  const bucket = keys.daySplitBucket(day, bucketOf('late'), 'label:request');
  await redis.hset(bucket, ...filler(VALUES_PER_BUCKET));
  for (const request of ['late', 'other'])
    await budgets.spend(aCharge({ id: request, labels: { customer: 'Acme', request } }));
  const report = async (by: string) => {
    const sums = new CostSums(by, {});
    sums.add(await new RedisCostStore(redis, keys).ofDay(day, { by, labels: {} }));
    return sums.report(1);
  };
  const [byRequest, byCustomer, size] = [
    await report('label:request'),
    await report('label:customer'),
    await redis.hlen(bucket),
  ];
  await close();
  expect(size).toBe(VALUES_PER_BUCKET);
  expect(byRequest).toMatchObject({
    total: { usd: 2 },
    items: [{ key: 'other', cost: { usd: 1 } }],
    omitted: { usd: 1 },
  });
  expect(byCustomer.items).toEqual([{ key: 'Acme', cost: { usd: 2 } }]);
});

it('keeps the mark of an open charge for 30 days, until it is closed', async () => {
  const { keys, redis, close } = await liveTasks();
  const budgets = new RedisBudgetStore(redis, keys);
  const minutes = async () => Math.round((await redis.pttl(keys.charge('r:first'))) / 60_000);
  await budgets.spend(aCharge({ isOpen: true }));
  const open = await minutes();
  await budgets.closeCharges('r', 'r', ['first']);
  const closed = await minutes();
  await close();
  expect([open, closed]).toEqual([30 * 24 * 60, 15]);
});
