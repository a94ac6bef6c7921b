// Callers within one second share one overview. Failures are not cached.

import { MemoryWorld } from '../../../../src/app/memory-stores.js';
import { loadConfig } from '../../../../src/base/process/config.js';
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { sharedOverview } from '../../../../src/interfaces/operations/overview.js';
import { aCard } from '../../../core/registry/store-world.js';
import { storesOf, takeStoreDown } from '../../../support/embedded.js';

const stage = () => {
  const clock = new ManualClock();
  const world = new MemoryWorld({ clock });
  const config = loadConfig({}, '/');
  return {
    world,
    stores: {
      ...storesOf(world),
      config,
      values: { load: async <T>(record: T) => record, maxBytes: async () => config.MUSTER_MAX_PAYLOAD },
      now: async () => clock.now(),
      broker: async () => 'ready' as const,
      inspectQueues: async () => [],
    },
  };
};

afterEach(() => jest.restoreAllMocks());

it('computes one overview per store for concurrent callers', async () => {
  // The second must not pass on a busy machine.
  jest.spyOn(performance, 'now').mockReturnValue(performance.now());
  const { stores } = stage();
  const first = sharedOverview(stores);
  expect(sharedOverview({ ...stores })).toBe(first);
  expect((await first).needs).toMatchObject([{ kind: 'no_manager', command: 'muster manager' }]);
  expect(sharedOverview(stores)).toBe(first);
  expect(sharedOverview(stage().stores)).not.toBe(first);
});

it('retries immediately after a failure', async () => {
  const { world, stores } = stage();
  const restoreStore = takeStoreDown(world);
  await expect(sharedOverview(stores)).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
  restoreStore();
  expect((await sharedOverview(stores)).total).toBe(1);
});

it('reports votes that wait for people, but not those that wait for agents', async () => {
  const { stores } = stage();
  await stores.agents.join(aCard('ann'), 'ann-aaaaaa', 'full', 15_000);
  const open = (id: string, voters: string[]) =>
    stores.votes.open({ id, question: 'Merge?', voters, quorum: 'majority', openedBy: 'ann', timeoutMs: 60_000 });
  await open('of-agents', ['ann']);
  await open('of-both', ['ann', 'eve', 'dan']);
  await stores.votes.cast('of-both', 'dan', { choice: 'yes' });
  const { needs } = await sharedOverview(stores);
  expect(needs.filter(({ kind }) => kind === 'vote')).toMatchObject([
    { title: 'A vote is waiting for eve', detail: 'Merge?', vote: 'of-both', count: 1 },
  ]);
});
