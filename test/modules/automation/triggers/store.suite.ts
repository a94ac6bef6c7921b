// Contract tests for every TriggerStore, in memory and on Redis.

import { settings } from '../../../../src/base/process/config.js';
import { checkTrigger } from '../../../../src/modules/automation/triggers/check.js';
import type { FailureTrigger, TriggerDelivery } from '../../../../src/modules/automation/triggers/contract.js';
import type { TriggerStore } from '../../../../src/modules/automation/triggers/redis-store.js';
import type { WatchedTrigger } from '../../../../src/modules/automation/triggers/rules.js';
import { LOG_LENGTHS, REMOVAL } from '../../../../src/modules/automation/triggers/store.js';
import { eventually } from '../../../support/eventually.js';

export interface TriggerWorld {
  readonly store: TriggerStore;
  close(): Promise<void>;
}

export const aTrigger = (name: string, over: Partial<WatchedTrigger> = {}, when: object = { url: 'http://shop' }) =>
  ({
    spec: checkTrigger({ name, when, task: { capability: 'repair' } }, settings.parse({}), true) as FailureTrigger,
    setBy: 'ann',
    setAt: 1,
    isLocal: true,
    failures: 0,
    fired: 0,
    firings: [],
    ...over,
  }) satisfies WatchedTrigger;

export function testTriggerStore(make: () => Promise<TriggerWorld>): void {
  let world: TriggerWorld;
  let store: TriggerStore;
  beforeEach(async () => {
    world = await make();
    store = world.store;
  });
  afterEach(() => world.close());

  it('stores, replaces and removes a trigger only if it is unchanged since it was read', async () => {
    const [first, next] = [aTrigger('a'), aTrigger('a', { failures: 2, lastTask: 't', firings: [5] })];
    expect(await store.swap('a', undefined, first)).toBe(true);
    expect(await store.swap('a', undefined, next)).toBe(false);
    expect(await store.swap('a', next, first)).toBe(false);
    expect(await store.swap('a', (await store.find('a'))!, next)).toBe(true);
    expect(await store.find('a')).toEqual(next);
    expect(await store.swap('a', first, undefined)).toBe(false);
    expect(await store.swap('a', next, undefined)).toBe(true);
    expect(await store.find('a')).toBeUndefined();
  });

  it('lists triggers by name', async () => {
    for (const name of ['b', 'c', 'a']) await store.swap(name, undefined, aTrigger(name));
    expect((await store.list()).map(({ spec }) => spec.name)).toEqual(['a', 'b', 'c']);
  });

  const delivery = (n: number, outcome: TriggerDelivery['outcome'] = 'started'): TriggerDelivery => ({
    at: new Date(n).toISOString(),
    outcome,
    task: `t${n}`,
  });

  it('counts a delivery once, and recognizes it by any of its keys until they expire', async () => {
    await store.swap('a', undefined, aTrigger('a'));
    expect(await store.record('a', delivery(1), { keys: ['x', 'y'], keepMs: 600_000 })).toBe(true);
    expect(await store.record('a', delivery(2), { keys: ['z', 'y'], keepMs: 600_000 })).toBe(false);
    expect(await store.admit('a', ['z', 'y'], 9)).toEqual({ outcome: 'duplicate', task: 't1' });
    expect(await store.admit('a', ['z'], 9)).toEqual({ outcome: 'admitted' });
    expect(await store.admit('b', ['x'], 9)).toEqual({ outcome: 'admitted' });
    expect([await store.receipt('a', ['z', 'y']), await store.receipt('a', ['z'])]).toEqual(['t1', undefined]);
    expect([...(await store.activity())]).toEqual([['a', { fired: 1, last: delivery(1) }]]);
    await store.record('a', delivery(3), { keys: ['short'], keepMs: 1 });
    await eventually(
      () => store.admit('a', ['short'], 9),
      ({ outcome }) => outcome === 'admitted',
    );
  });

  it('replaces all reports about queues', async () => {
    expect(await store.reports()).toEqual({});
    await store.setReports({ a: { queue: 'orders', ready: 3 }, b: { queue: 'tickets', problem: 'missing' } });
    await store.setReports({ a: { queue: 'orders', ready: 0 } });
    expect(await store.reports()).toEqual({ a: { queue: 'orders', ready: 0 } });
  });

  it('admits a limited number in a minute', async () => {
    const answers = await Promise.all(Array.from({ length: 5 }, () => store.admit('a', ['x'], 2)));
    expect(answers.slice(0, 2)).toEqual([{ outcome: 'admitted' }, { outcome: 'admitted' }]);
    // A new minute may begin between two of them.
    expect(answers).toContainEqual({ outcome: 'limited', retryInMs: expect.any(Number) });
  });

  it('keeps verified deliveries in a flood of refusals, and forgets both with the trigger', async () => {
    await store.swap('a', undefined, aTrigger('a'));
    await store.record('a', delivery(0), { keys: ['x'], keepMs: 600_000 });
    for (let n = 1; n <= 70; n++) await store.record('a', delivery(n, 'refused'));
    const refusals = Array.from({ length: LOG_LENGTHS.refusals }, (_, i) => delivery(70 - i, 'refused'));
    expect(await store.deliveries('a')).toEqual([...refusals, delivery(0)]);
    expect(await store.receipt('a', [REMOVAL.key])).toBeUndefined();
    await store.swap('a', aTrigger('a'), undefined);
    expect(await store.receipt('a', [REMOVAL.key])).toBe('');
    await store.record('a', delivery(71), { keys: ['y'], keepMs: 600_000 });
    expect([await store.deliveries('a'), (await store.activity()).size]).toEqual([[], 0]);
  });
}
