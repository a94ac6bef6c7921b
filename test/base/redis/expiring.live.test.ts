// The contract of the ExpiringStore, in memory and on Redis.

import type { ExpiringStore } from '../../../src/base/expiring.js';
import { redisExpiringStore } from '../../../src/base/redis/expiring.js';
import { embeddedRedis } from '../../support/embedded.js';
import { eventually } from '../../support/eventually.js';
import { liveTasks } from '../../support/live-tasks.js';

const STORES = {
  memory: async () => ({
    store: redisExpiringStore<object>(embeddedRedis(), 'test', (id) => `test:${id}`, 'records'),
    close: async () => undefined,
  }),
  async Redis() {
    const { redis, keys, close } = await liveTasks();
    return { store: redisExpiringStore<object>(redis, keys.prefix, keys.streamToken, 'records'), close };
  },
};

describe.each(Object.entries(STORES))('a record in %s', (_, open) => {
  let store: ExpiringStore<object>;
  let close: () => Promise<unknown>;
  beforeEach(async () => {
    ({ store, close } = await open());
    await store.put('kept', { task: 'a' }, 600_000);
  });
  afterEach(() => close());

  it('is found only by its id', async () => {
    expect([await store.find('kept'), await store.find('other')]).toEqual([{ task: 'a' }, undefined]);
  });

  it('can be deleted', async () => {
    await store.delete('kept');
    expect(await store.find('kept')).toBeUndefined();
  });

  it('expires after its own time', async () => {
    await store.put('brief', { task: 'b' }, 50);
    await eventually(
      () => store.find('brief'),
      (found) => found === undefined,
    );
    expect(await store.find('kept')).toEqual({ task: 'a' });
  });
});
