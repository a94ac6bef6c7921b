// The contract of the GuestStore, in memory and on Redis.

import { GuestStore } from '../../../../src/modules/tenancy/exposure/redis-store.js';
import { newStores } from '../../../support/embedded.js';
import { liveTasks } from '../../../support/live-tasks.js';

const DAY_MS = 86_400_000;
const LIMITS = { tasks: 2, perDay: 3 };

const STORES = {
  memory: async () => ({ store: newStores().guests, close: async () => undefined }),
  async Redis() {
    const { connect, keys, close } = await liveTasks();
    return { store: new GuestStore(await connect('guests'), keys), close };
  },
};

describe.each(Object.entries(STORES))('a caller with two tasks in %s', (_, open) => {
  let store: GuestStore;
  let close: () => Promise<unknown>;
  const admit = (id: string, at: number) => store.admit('ann', { id, at }, LIMITS);

  beforeEach(async () => {
    ({ store, close } = await open());
    await admit('a', 2);
    await admit('b', 1);
  });
  afterEach(() => close());

  it('has them listed, oldest first', async () => {
    expect(await store.admitted('ann')).toEqual([
      { id: 'b', at: 1 },
      { id: 'a', at: 2 },
    ]);
  });

  it('gets no third until one is released', async () => {
    expect(await admit('c', 3)).toBe('full');
    await store.release('ann', ['a']);
    expect(await admit('c', 3)).toBe('admitted');
  });

  it('may repeat a task, which does not count again', async () => {
    expect(await admit('a', 3)).toBe('admitted');
    await store.release('ann', ['b']);
    expect(await admit('c', 4)).toBe('admitted');
  });

  it('waits for the next day after its daily limit', async () => {
    await store.release('ann', ['a', 'b']);
    await admit('c', 3);
    expect(await admit('d', DAY_MS - 1)).toBe('spent');
    expect(await admit('d', DAY_MS)).toBe('admitted');
  });

  it('does not limit another caller', async () => {
    expect(await store.admit('bob', { id: 'c', at: 3 }, LIMITS)).toBe('admitted');
  });
});
