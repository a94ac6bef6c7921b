// Runs the FeedStore contract tests on Redis.

import * as fc from 'fast-check';
import { type FeedEntry, FeedStore } from '../../../../src/core/messaging/events/redis-store.js';
import { embeddedRedis } from '../../../support/embedded.js';
import { eventually } from '../../../support/eventually.js';
import { isRealRedis, openStoreRedis } from '../../../support/store-server.js';
import { testKeys } from '../../../support/test-keys.js';
import { testFeedStore } from './store.suite.js';

jest.setTimeout(120_000);

testFeedStore(async (length) => {
  const redis = await openStoreRedis('feed-test');
  const keys = testKeys();
  const feed = new FeedStore(redis, keys, {
    length,
    connect: () => openStoreRedis('feed-test-waiting'),
  });
  return {
    feed,
    async rewind(seq) {
      // A cursor tells events apart by their time. No real restore ends in the millisecond of the last event.
      const nowMs = async () =>
        (await redis.time()).reduce((s, us) => Number(s) * 1000 + Math.floor(Number(us) / 1000));
      const began = await nowMs();
      await eventually(nowMs, (ms) => ms > began);
      const kept = await redis.xrange(keys.feed, '-', '+', 'COUNT', seq);
      await redis.del(keys.feed, keys.feedNumbers, keys.feedSources);
      for (const [id, fields] of kept) await redis.xadd(keys.feed, id, ...fields);
    },
    async close() {
      await feed.close();
      await redis.del(keys.feed, keys.feedNumbers, keys.feedSources, keys.feedSeen, keys.feedMissing);
      redis.disconnect();
    },
  };
});

if (isRealRedis())
  it('matches the embedded server for any order of sequence numbers', async () => {
    const redis = await openStoreRedis('feed-both');
    const near = fc.integer({ min: 1, max: 60 });
    const far = fc.constantFrom(10_001, 10_002, 20_001, 50_000, 1_000_002_000, Number.MAX_SAFE_INTEGER);
    const event = fc.record({ number: fc.oneof(near, near, far), redelivered: fc.boolean() });
    try {
      await fc.assert(
        fc.property(fc.array(event, { maxLength: 60 }), async (events) => {
          const keys = testKeys();
          const live = new FeedStore(redis, keys, { length: 1000, connect: async () => redis });
          const embedded = embeddedRedis();
          const memory = new FeedStore(embedded, keys, { length: 1000, connect: async () => embedded });
          const told = events.map((one, i) => ({ ...one, event: 'my.event', text: `{"i":${i}}`, source: 'u a' }));
          await Promise.all([live.append(told), memory.append(told)]);
          const texts = async (feed: FeedStore) =>
            ((await feed.read('0', 1000)) as readonly FeedEntry[]).map(({ text }) => text);
          expect(await texts(live)).toEqual(await texts(memory));
          await redis.del(keys.feed, keys.feedNumbers, keys.feedSources, keys.feedSeen, keys.feedMissing);
        }),
        { numRuns: 300 },
      );
    } finally {
      redis.disconnect();
    }
  });
