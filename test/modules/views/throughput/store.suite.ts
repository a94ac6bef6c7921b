// Contract tests for every ThroughputStore, in memory and on Redis.
import { RANGES } from '../../../../src/modules/views/throughput/charts/measures.js';
import type { ThroughputStore } from '../../../../src/modules/views/throughput/redis-store.js';
import { bucketOf } from '../../../../src/modules/views/throughput/rules.js';
import type { Counts } from '../../../../src/modules/views/throughput/store.js';

export interface ThroughputWorld {
  readonly store: ThroughputStore;
  close(): Promise<void>;
}

export const counts = (completed: number, dead = 0, retried = 0, ms: readonly number[] = [], fallen = 0): Counts => ({
  completed,
  dead,
  fallen,
  retried,
  toolErrors: 2 * retried,
  durations: new Map(ms.map((one) => [bucketOf(one), 1])),
});

export function testThroughputStore(make: () => Promise<ThroughputWorld>): void {
  let world: ThroughputWorld;
  let store: ThroughputStore;
  const minute = Math.floor(Date.now() / 60_000);
  beforeEach(async () => {
    world = await make();
    store = world.store;
  });
  afterEach(() => world.close());

  it('returns every requested minute, including empty minutes', async () => {
    await store.put({ minute, counter: 'a', counts: new Map([['build', counts(3, 5, 2, [10, 500], 4)]]) });
    const [before, now, after] = await store.read(minute - 1, minute + 1);
    expect([before!.size, now!.get('build'), after!.size]).toEqual([0, counts(3, 5, 2, [10, 500], 4), 0]);
  });

  it('overwrites the counts of the same counter, and sums those of different counters', async () => {
    const put = (counter: string, of: Counts) => store.put({ minute, counter, counts: new Map([['build', of]]) });
    await put('a', counts(1, 0, 0, [10]));
    await put('a', counts(2, 1, 0, [10]));
    await put('b', counts(5, 0, 1, [10, 9000]));
    const [now] = await store.read(minute, minute);
    expect(now!.get('build')).toEqual({
      completed: 7,
      dead: 1,
      fallen: 0,
      retried: 1,
      toolErrors: 2,
      durations: new Map([
        [bucketOf(10), 2],
        [bucketOf(9000), 1],
      ]),
    });
  });

  it("overwrites a counter's series of a period, sums counters, and keeps ranges apart", async () => {
    const period = Math.floor(Date.now() / RANGES.day.periodMs);
    const put = (counter: string, name: string, c: number) =>
      store.putPeriod({ range: 'day', period, counter, series: new Map([[name, { c, $usd: c / 4 }]]) });
    await put('a', 'two words', 1);
    await put('a', '*', 9);
    await put('a', 'two words', 2);
    await put('b', 'two words', 3);
    expect(await store.readPeriods('day', period - 1, period)).toEqual([
      new Map(),
      new Map([
        ['two words', { c: 5, $usd: 1.25 }],
        ['*', { c: 9, $usd: 2.25 }],
      ]),
    ]);
    expect(await store.readPeriods('week', period, period)).toEqual([new Map()]);
  });

  it('drops a period that has left its range', async () => {
    const put = (period: number) =>
      store.putPeriod({ range: 'hour', period, counter: 'a', series: new Map([['*', { c: 1 }]]) });
    for (const age of [62, 50]) await put(minute - age);
    const periods = await store.readPeriods('hour', minute - 62, minute - 50);
    expect([periods[0]!.size, periods.at(-1)!.size]).toEqual([0, 1]);
  });

  it('counts capabilities separately', async () => {
    const both = new Map([
      ['build', counts(1)],
      ['build-docs', counts(2)],
    ]);
    await store.put({ minute, counter: 'a', counts: both });
    expect((await store.read(minute, minute))[0]).toEqual(both);
  });
}
