// The RelayStore on Redis agrees with the one in memory.

import * as fc from 'fast-check';
import { redisRelayStore } from '../../../../src/core/messaging/relays/redis-store.js';
import type { RelayStore } from '../../../../src/core/messaging/relays/store.js';
import { newStores } from '../../../support/embedded.js';
import { liveTasks } from '../../../support/live-tasks.js';

const name = fc.constantFrom('a', 'b');
const ids = fc.subarray(['x', 'y']);
const call = fc.oneof(
  name.map((one) => (store: RelayStore) => store.announce(one)),
  fc.constant(async (store: RelayStore) => (await store.list()).map(({ database }) => database).sort()),
  fc.tuple(name, fc.record({ name, ids })).map((args) => (store: RelayStore) => store.ask(...args)),
  fc.tuple(name, fc.constantFrom(1, 5)).map((args) => (store: RelayStore) => store.takeQuestions(...args)),
  fc
    .tuple(name, fc.array(fc.record({ id: name, capability: name })))
    .map((args) => (store: RelayStore) => store.answer(...args)),
  name.map((one) => (store: RelayStore) => store.findAnswer(one)),
);

it('gives the same results for random calls', async () => {
  const { keys, connect, close } = await liveTasks();
  const redis = redisRelayStore(await connect('relays'), keys);
  const memory = newStores().relays;
  try {
    for (const one of await fc.sample(call, { numRuns: 200 })) expect(await one(redis)).toEqual(await one(memory));
  } finally {
    await close();
  }
});
