// The counter counts each event once, in its minute, for its capability and for the total.
import { MEMORY_KEYS } from '../../../../src/app/memory-stores.js';
import { systemNames } from '../../../../src/base/time/clock.js';
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { ThroughputCounter } from '../../../../src/modules/views/throughput/counter.js';
import { ThroughputStore } from '../../../../src/modules/views/throughput/redis-store.js';
import { throughputOf, typicalMs } from '../../../../src/modules/views/throughput/rules.js';
import { ALL, MINUTE_MS } from '../../../../src/modules/views/throughput/store.js';
import { embeddedRedis } from '../../../support/embedded.js';
import { counts } from './store.suite.js';

const clock = new ManualClock();
let store: ThroughputStore;
let counter: ThroughputCounter;
beforeEach(() => {
  store = new ThroughputStore(embeddedRedis(clock), MEMORY_KEYS, clock);
  counter = new ThroughputCounter({ store, clock, names: systemNames, emitter: { emit: () => undefined } });
});
const minute = () => Math.floor(clock.now() / MINUTE_MS);
const ended = (event: string, capability: string, more: object = {}, redelivered = false) => ({
  event,
  text: JSON.stringify({ event, capability, at: new Date(clock.now()).toISOString(), ...more }),
  redelivered,
});

it('counts only finished tasks and the errors of tools', async () => {
  counter.count([
    ended('task.completed', 'build', { duration_ms: 100 }),
    ended('task.completed', 'deploy', { duration_ms: 7 }),
    ended('task.retrying', 'build'),
    ended('task.dead', 'build'),
    ended('task.dead', 'docs', { reason: 'dependency_failed' }),
    ended('task.started', 'build'),
    ended('task.tool_failed', 'build'),
    ended('task.tool_failed', 'build'),
    ended('task.completed', 'build', { duration_ms: 100 }, true),
  ]);
  await counter.stop();
  const [now] = await store.read(minute(), minute());
  expect(now).toEqual(
    new Map([
      [ALL, counts(2, 2, 1, [100, 7], 1)],
      ['build', counts(1, 1, 1, [100])],
      ['docs', counts(0, 1, 0, [], 1)],
      ['deploy', counts(1, 0, 0, [7])],
    ]),
  );
});

it('stores a total for an idle minute, and none for a minute in which it did not run', async () => {
  await counter.stop();
  const minutes = await store.read(minute() - 1, minute());
  expect(minutes.map((counted) => counted.get(ALL)?.completed)).toEqual([undefined, 0]);
});

it('counts an event in the minute in which it happened, unless its timestamp is implausible', async () => {
  const at = (ms: number) => ({ at: new Date(clock.now() + ms).toISOString() });
  counter.count([
    ended('task.dead', 'build', at(-3 * MINUTE_MS)),
    ended('task.dead', 'build', at(MINUTE_MS)),
    ended('task.dead', 'build', { at: 'yesterday' }),
  ]);
  await counter.stop();
  const { total } = throughputOf(minute() - 3, await store.read(minute() - 3, minute()));
  expect(total.dead).toEqual([1, 0, 0, 2]);
});

it('adds late events to a minute that it has evicted', async () => {
  const late = ended('task.dead', 'build');
  const then = minute();
  counter.start();
  counter.count([late]);
  for (let s = 0; s < 300; s++) {
    clock.advance(1000);
    await new Promise(setImmediate);
  }
  counter.count([late]);
  await counter.stop();
  expect((await store.read(then, then))[0]!.get('build')).toEqual(counts(0, 2));
});

it('retries counts that the store rejected', async () => {
  const put = jest.spyOn(store, 'put').mockRejectedValueOnce(new Error('away'));
  counter.start();
  counter.count([ended('task.dead', 'build')]);
  clock.advance(1000);
  await new Promise(setImmediate);
  expect(put).toHaveBeenCalledTimes(1);
  await counter.stop();
  expect((await store.read(minute(), minute()))[0]!.get('build')).toEqual(counts(0, 1));
});

it('counts any number of capabilities in the total, and lists a bounded number', async () => {
  counter.count(Array.from({ length: 1000 }, (_, i) => ended('task.dead', `c${i}`)));
  await counter.stop();
  const seen = throughputOf(minute(), await store.read(minute(), minute()));
  expect([seen.total.dead, seen.capabilities.length]).toEqual([[1000], 200]);
});

it('finds the median to within 10 %', () => {
  const durations = [3, 40, 41, 1000, 60_000];
  const typical = typicalMs(counts(5, 0, 0, durations))!;
  expect(Math.abs(typical - 41) / 41).toBeLessThan(0.1);
  expect(typicalMs(counts(0))).toBeUndefined();
});
