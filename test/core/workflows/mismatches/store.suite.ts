// Contract tests for every MismatchStore, in memory and on Redis.

import type { MismatchStore } from '../../../../src/core/workflows/mismatches/redis-store.js';
import { KEPT_MS, MAX_TYPES, MAX_WORKFLOWS, MISSING_KEPT_MS } from '../../../../src/core/workflows/mismatches/store.js';
import { inTurns } from '../../../support/in-turns.js';

export interface MismatchWorld {
  readonly store: MismatchStore;
  now(): number;
  pass(ms: number): void;
  /** Only on Redis: the lifetime in ms and the number of members of each key. */
  stored?(): Promise<{ ttl: number; size: number }[]>;
  close(): Promise<void>;
}

export function testMismatchStore(make: () => Promise<MismatchWorld>): void {
  let world: MismatchWorld;
  let store: MismatchStore;
  beforeEach(async () => {
    world = await make();
    store = world.store;
  });
  afterEach(() => world.close());

  const add = (id: string, more = {}) => store.add({ id, type: 'order', steps: { behind: 'pay' }, ...more });
  const counts = async () => Object.fromEntries((await store.recent()).map(({ type, count }) => [type, count]));
  const numbered = (count: number) => Array.from({ length: count }, (_, i) => `n${i}`);

  it('counts a workflow once, and shows the first steps of the latest one', async () => {
    await add('a');
    world.pass(1);
    await add('b', { steps: { behind: 'pay "1" ✓' } });
    expect(await store.recent()).toEqual([
      { type: 'order', count: 2, example: 'b', steps: { behind: 'pay "1" ✓' }, at: world.now() },
    ]);
    world.pass(1);
    await add('a', { steps: { behind: 'later', unreached: 'charge' } });
    expect(await store.recent()).toEqual([
      { type: 'order', count: 2, example: 'a', steps: { behind: 'pay', unreached: 'charge' }, at: world.now() },
    ]);
  });

  it('forgets a workflow a day after its latest mismatch', async () => {
    await add('a');
    world.pass(1000);
    await add('b');
    world.pass(KEPT_MS - 1000);
    expect(await counts()).toEqual({ order: 1 });
    world.pass(1000);
    expect(await counts()).toEqual({});
  });

  it('is bounded, and a frequent type does not hide a rare one', async () => {
    await add('a', { type: 'rare' });
    await inTurns(numbered(MAX_WORKFLOWS + 50), (id) => add(id, { tenant: 'acme' }));
    expect(await counts()).toEqual({ rare: 1, order: MAX_WORKFLOWS });
    for (const { size } of (await world.stored?.()) ?? []) expect(size).toBeLessThanOrEqual(2 * MAX_WORKFLOWS);
    world.pass(1);
    await inTurns(numbered(MAX_TYPES), (type) => add('a', { type }));
    expect(Object.keys(await counts()).sort()).toEqual(numbered(MAX_TYPES).sort());
    const keys = await world.stored?.();
    if (keys !== undefined) expect(keys.map(({ ttl }) => ttl > 0)).toEqual(Array(2 * MAX_TYPES + 1).fill(true));
  });

  it('erases the workflows of one tenant', async () => {
    await add('a', { tenant: 'beta' });
    world.pass(1);
    await add('b', { tenant: 'acme' });
    await add('c', { tenant: 'acme', type: 'refund' });
    await store.erase(async (_, tenant) => tenant === 'acme');
    expect(await store.recent()).toMatchObject([{ type: 'order', count: 1, example: 'a' }]);
    await store.erase(async (_, tenant) => tenant === 'beta');
    expect([await store.recent(), (await world.stored?.()) ?? []]).toEqual([[], []]);
  });

  it('replaces the missing versions, and lets them expire', async () => {
    const missing = [{ type: 'order', version: '1', count: 3, example: 'a' }];
    await store.setMissing(missing);
    expect(await store.missing()).toEqual(missing);
    await store.setMissing([]);
    expect(await store.missing()).toEqual([]);
    await store.setMissing(missing);
    world.pass(MISSING_KEPT_MS);
    // Redis expires keys by its own clock.
    if (world.stored === undefined) expect(await store.missing()).toEqual([]);
    else expect((await world.stored()).map(({ ttl }) => ttl > 0 && ttl <= MISSING_KEPT_MS)).toEqual([true]);
  });
}
