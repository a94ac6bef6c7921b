// The counter counts each event once, in its minute, for its capability and for the total.
import { MEMORY_KEYS } from '../../../../src/app/memory-stores.js';
import { systemNames } from '../../../../src/base/time/clock.js';
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { agent, capability, connect } from '../../../../src/index.js';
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
const ended = (event: string, capability: string, more: object = {}) => ({ event, capability, ...more }) as never;

it('counts finished tasks and the errors of tools', async () => {
  const events = [
    ended('task.completed', 'build', { duration_ms: 100 }),
    ended('task.completed', 'deploy', { duration_ms: 7 }),
    ended('task.retrying', 'build'),
    ended('task.dead', 'build'),
    ended('task.dead', 'docs', { reason: 'dependency_failed' }),
    ended('task.tool_failed', 'build'),
    ended('task.tool_failed', 'build'),
  ];
  for (const event of events) counter.count(event);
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

it('counts an event in the minute in which it happens', async () => {
  counter.count(ended('task.dead', 'build'));
  clock.advance(2 * MINUTE_MS);
  counter.count(ended('task.dead', 'build'));
  await counter.stop();
  expect(throughputOf(minute() - 2, await store.read(minute() - 2, minute())).total.dead).toEqual([1, 0, 1]);
});

it('adds up the tasks of several processes, without an API server', async () => {
  const settings = { MUSTER_PREFIX: 'counted', MUSTER_LOG_LEVEL: 'silent' };
  const client = await connect({ memory: true, settings });
  const echo = capability('echo').handle(() => 1);
  for (const id of ['ann', 'bob']) {
    const running = await agent(id, echo).start({ memory: true, settings });
    await client.result(await client.submit('echo'));
    await running.stop();
  }
  const now = Math.floor(Date.now() / MINUTE_MS);
  const { total } = throughputOf(now - 1, await client.instance.ports.throughput.read(now - 1, now));
  await client.close();
  expect(total.completed[0]! + total.completed[1]!).toBe(2);
});

it('retries counts that the store rejected', async () => {
  const put = jest.spyOn(store, 'put').mockRejectedValueOnce(new Error('away'));
  counter.count(ended('task.dead', 'build'));
  clock.advance(1000);
  await new Promise(setImmediate);
  expect(put).toHaveBeenCalledTimes(1);
  await counter.stop();
  expect((await store.read(minute(), minute()))[0]!.get('build')).toEqual(counts(0, 1));
});

it('counts any number of capabilities in the total, and lists a bounded number', async () => {
  for (let i = 0; i < 1000; i++) counter.count(ended('task.dead', `c${i}`));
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
