// The SubscriptionStore on Redis agrees with the one in memory.

import * as fc from 'fast-check';
import { SubscriptionStore } from '../../../../src/core/messaging/subscriptions/redis-store.js';
import { newStores } from '../../../support/embedded.js';
import { liveTasks } from '../../../support/live-tasks.js';

const name = fc.constantFrom('a', 'a-b', 'ops/a.b');
const patterns = fc.subarray(['#', 'a.*', 'a.b']);
const failure = { at: 'now', attempt: 1, code: 'ERROR', message: 'no "such" column ✓', retry_at: 'soon' };
const change = fc.record(
  {
    bound: patterns,
    unbound: patterns,
    unwanted: patterns,
    used: fc.record({ patterns, at: fc.nat() }),
    added: fc.constant(new Map([['a.*', ['a.b', 'c']]])),
    claimedAt: fc.nat(),
    failure: fc.constant(failure),
  },
  { requiredKeys: [] },
);
const call = fc.oneof(
  fc.tuple(name, change).map((args) => (store: SubscriptionStore) => store.change(...args)),
  fc.tuple(name, fc.nat()).map((args) => (store: SubscriptionStore) => store.markErased(...args)),
  name.map((one) => (store: SubscriptionStore) => store.erasedAt(one)),
  name.map((one) => (store: SubscriptionStore) => store.remove(one)),
  fc
    .tuple(name, fc.constantFrom('ann', 'bob'), fc.constantFrom(0, 600_000))
    .map((args) => (store: SubscriptionStore) => store.lead(...args)),
);

it('gives the same results for random calls', async () => {
  const { keys, connect, close } = await liveTasks();
  const stores = [new SubscriptionStore(await connect('subscriptions'), keys), newStores().subscriptions];
  try {
    for (const one of await fc.sample(call, { numRuns: 300 })) {
      const [redis, memory] = await Promise.all(stores.map(async (store) => [await one(store), await store.list()]));
      expect(redis).toEqual(memory);
    }
  } finally {
    await close();
  }
});
