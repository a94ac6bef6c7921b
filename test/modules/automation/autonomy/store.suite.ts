// Contract tests for every AutonomyStore, in memory and on Redis.

import type { AutonomyStore } from '../../../../src/modules/automation/autonomy/redis-store.js';
import type { Counts, Series } from '../../../../src/modules/automation/autonomy/store.js';

export interface AutonomyWorld {
  readonly store: AutonomyStore;
  close(): Promise<void>;
}

export function testAutonomyStore(make: () => Promise<AutonomyWorld>): void {
  let world: AutonomyWorld;
  let store: AutonomyStore;
  const day = Math.floor(Date.now() / 86_400_000);
  beforeEach(async () => {
    world = await make();
    store = world.store;
  });
  afterEach(() => world.close());

  it('overwrites the counts of the same counter, and sums those of different counters', async () => {
    const put = (counter: string, series: Series, of: Counts) =>
      store.put({ day, counter, counts: new Map([[series, of]]) });
    await put('a', 'run nightly build', { ended: 1 });
    await put('a', 'run nightly build', { ended: 3, alone: 2 });
    await put('b', 'run nightly build', { ended: 4, approved: 1 });
    await put('b', 'tasks', { ended: 9 });
    const [before, today] = await store.read(day - 1, day);
    expect(before!.size).toBe(0);
    expect(today).toEqual(
      new Map<Series, Counts>([
        ['run nightly build', { ended: 7, alone: 2, approved: 1 }],
        ['tasks', { ended: 9 }],
      ]),
    );
  });

  it('keeps the human actions of a task until they are cleared', async () => {
    await store.mark(
      new Map([
        ['r1.build', ['approved', 'freed'] as const],
        ['r1', ['counted'] as const],
      ]),
    );
    await store.mark(new Map([['r1', []]]));
    expect(await store.marks(['r1', 'r1.build', 'r2'])).toEqual(new Map([['r1.build', ['approved', 'freed']]]));
    expect(await store.marks([])).toEqual(new Map());
  });
}
