// Charts count each event once, in every range and grouping, and show what was not recorded as a gap.

import * as fc from 'fast-check';
import { MEMORY_KEYS } from '../../../../src/app/memory-stores.js';
import { systemNames } from '../../../../src/base/time/clock.js';
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { type ChartSeries, chartRange } from '../../../../src/modules/views/throughput/charts/contract.js';
import { RANGES } from '../../../../src/modules/views/throughput/charts/measures.js';
import { ChartRecorder, type FleetLoad } from '../../../../src/modules/views/throughput/charts/recorder.js';
import { type ChartQuery, chartsOf } from '../../../../src/modules/views/throughput/charts/report.js';
import {
  MAX_CAPABILITIES,
  MAX_LABEL_VALUES,
  MAX_LABELS,
} from '../../../../src/modules/views/throughput/charts/tally.js';
import { ThroughputStore } from '../../../../src/modules/views/throughput/redis-store.js';
import { embeddedRedis } from '../../../support/embedded.js';

const settled = () => new Promise(setImmediate);

function stage() {
  const clock = new ManualClock();
  const store = new ThroughputStore(embeddedRedis(clock), MEMORY_KEYS, clock);
  const recorder = (load?: FleetLoad) =>
    new ChartRecorder({
      store,
      clock,
      names: systemNames,
      emitter: { emit: () => undefined },
      readLoad: () => (load === undefined ? Promise.reject(new Error('unavailable')) : Promise.resolve(load)),
      findTask: async (task) => ({ labels: { team: `of ${task}` } }),
    });
  const event = (name: string, data: object, redelivered = false) => ({
    event: name,
    text: JSON.stringify({ capability: 'build', attempt: 1, at: new Date(clock.now()).toISOString(), ...data }),
    redelivered,
  });
  const read = async (query: ChartQuery) => {
    const { periodMs, periods } = RANGES[query.range];
    const last = Math.floor(clock.now() / periodMs);
    return chartsOf(last - periods + 1, await store.readPeriods(query.range, last - periods + 1, last), query);
  };
  return { clock, store, recorder, event, read };
}

const sum = (numbers: readonly number[]) => numbers.reduce((total, number) => total + number, 0);

it('agrees with the events, across processes, restarts and writes whose response is lost', async () => {
  const task = fc.record({
    capability: fc.constantFrom(...'abcdefgh'),
    team: fc.option(fc.constantFrom('x', 'y z', '__proto__', '"'), { nil: undefined }),
    ms: fc.integer({ min: 10, max: 1e7 }),
    cents: fc.integer({ min: 1, max: 500 }),
    waitMs: fc.constantFrom(0, 0, 1000, 70_000),
    process: fc.constantFrom(0, 1),
    after: fc.constantFrom('nothing', 'restart', 'lost response', 'redelivery'),
  });
  await fc.assert(
    fc.property(fc.array(task, { minLength: 1, maxLength: 30 }), async (tasks) => {
      const { clock, store, recorder, event, read } = stage();
      const processes = [recorder(), recorder()];
      for (const each of processes) each.start();
      for (const { capability, team, ms, cents, waitMs, process, after } of tasks) {
        const of = { capability, labels: { team } };
        const completed = event('task.completed', { ...of, duration_ms: ms });
        processes[process]!.count([completed, event('cost.recorded', { ...of, used: { usd: cents / 100 } })]);
        if (after === 'redelivery') processes[1 - process]!.count([{ ...completed, redelivered: true }]);
        if (after === 'lost response') {
          const put = jest.spyOn(store, 'putPeriod').mockImplementation(async (counted) => {
            await ThroughputStore.prototype.putPeriod.call(store, counted);
            throw new Error('lost');
          });
          clock.advance(1000);
          await settled();
          put.mockRestore();
        }
        if (after === 'restart') {
          await processes[process]!.stop();
          processes[process] = recorder();
          processes[process].start();
        }
        clock.advance(waitMs);
        await settled();
      }
      for (const each of processes) await each.stop();

      const check = ({ overall, points }: ChartSeries, own: typeof tasks) => {
        expect([overall.completed, sum(points.map((point) => point?.completed ?? 0))]).toEqual([
          own.length,
          own.length,
        ]);
        expect(overall.cost.usd).toBeCloseTo(sum(own.map(({ cents }) => cents)) / 100, 6);
        const sorted = own.map(({ ms }) => ms).sort((a, b) => a - b);
        for (const percent of [50, 95, 99] as const) {
          const exact = sorted[Math.ceil((sorted.length * percent) / 100) - 1]!;
          // The figure is rounded to a whole millisecond.
          expect(Math.abs(overall.run_ms![`p${percent}`] - exact)).toBeLessThanOrEqual(exact * 0.1 + 0.5);
        }
      };
      for (const range of chartRange.options)
        for (const [by, field] of [
          ['capability', 'capability'],
          ['label:team', 'team'],
        ] as const) {
          const { total, groups, other } = await read({ range, by });
          const rest = tasks.filter((each) => !groups.some(({ name }) => name === each[field]));
          check(total, tasks);
          for (const group of groups)
            check(
              group,
              tasks.filter((each) => each[field] === group.name),
            );
          if (rest.length === 0) expect(other).toBeUndefined();
          else check(other!, rest);
        }
    }),
    { numRuns: 25 },
  );
});

it('averages the samples of all processes, and tells an idle period from an unrecorded one', async () => {
  const { clock, recorder, read } = stage();
  const sample = async (queued: number, busy: number) => {
    const load = { queued, busy, slots: 4 };
    const process = recorder({ total: { ...load, slots: 8 }, capabilities: new Map([['build', load]]) });
    process.start();
    await settled();
    await process.stop();
  };
  await sample(10, 4);
  await sample(20, 2);
  clock.advance(120_000);
  await sample(0, 0);
  const { total, groups } = await read({ range: 'hour', by: 'capability' });
  expect(total.points.slice(-3)).toMatchObject([{ queued: 15, utilization: 0.375 }, null, { queued: 0, completed: 0 }]);
  expect(groups[0]!.points.slice(-3)).toMatchObject([{ queued: 15, utilization: 0.75 }, null, { utilization: 0 }]);
  expect(total.overall.queued).toBe(10);
});

it('bounds its series, keeps the total exact, and does not show an unlisted series as 0', async () => {
  const { clock, store, recorder, event, read } = stage();
  const process = recorder();
  process.count([event('task.retrying', { capability: 'c999', labels: { id: '999', n999: 'x' } })]);
  clock.advance(60_000);
  process.count(
    Array.from({ length: 1000 }, (_, i) =>
      event('task.retrying', { capability: `c${i}`, labels: { id: `${i}`, [`n${i}`]: 'x' } }),
    ),
  );
  await process.stop();
  const minute = Math.floor(clock.now() / 60_000);
  const [period] = await store.readPeriods('hour', minute, minute);
  // Also the total, and an overflow mark each for capabilities, ids and label names.
  expect(period!.size).toBe(MAX_CAPABILITIES + MAX_LABEL_VALUES + (MAX_LABELS - 1) + 4);
  for (const [by, name] of [
    ['capability', 'c999'],
    ['label:id', '999'],
    ['label:n999', 'x'],
  ] as const) {
    const { groups, other } = await read({ range: 'hour', by, only: [name] });
    expect(groups[0]!.points.slice(-2)).toMatchObject([{ retried: 1 }, null]);
    expect(other!.overall.retried).toBe(1000);
  }
});

it('shows a rare group that causes most of the cost', async () => {
  const { recorder, event, read } = stage();
  const process = recorder();
  process.count([...'abcdefgh'].map((capability) => event('task.completed', { capability })));
  process.count([event('cost.recorded', { capability: 'rare', used: { usd: 9 } })]);
  await process.stop();
  expect((await read({ range: 'day', by: 'capability' })).groups.map(({ name }) => name)).toContain('rare');
});

it('replaces an estimate with the usage that is reported later', async () => {
  const { recorder, event, read } = stage();
  const process = recorder();
  process.count([
    event('cost.recorded', { capability: 'ask', used: { usd: 5 }, estimated: true }),
    event('cost.recorded', { capability: 'ask', used: { usd: 1 }, replaces: { usd: 5 } }),
  ]);
  await process.stop();
  expect((await read({ range: 'day', by: 'capability' })).groups[0]!.overall.cost).toEqual({ usd: 1 });
});

it('looks up the labels of a task that died outside an attempt, and ignores failed dependencies', async () => {
  const { recorder, event, read } = stage();
  const process = recorder();
  process.count([
    event('task.dead', { task: 'a', attempt: 0, reason: 'deadline' }),
    event('task.dead', { task: 'b', attempt: 0, reason: 'dependency_failed' }),
  ]);
  await process.stop();
  const { total, groups } = await read({ range: 'hour', by: 'label:team' });
  expect([total.overall.dead, groups]).toMatchObject([1, [{ name: 'of a', overall: { dead: 1, queued: null } }]]);
});
