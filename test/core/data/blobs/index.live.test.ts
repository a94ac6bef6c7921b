// The BlobIndex on Redis and in memory, against a model of when blobs may be deleted.

import * as fc from 'fast-check';
import { BlobIndex } from '../../../../src/core/data/blobs/redis-store.js';
import { CHECK_INTERVAL_MS, DELETE_BATCH } from '../../../../src/core/data/blobs/store.js';
import { embeddedRedis } from '../../../support/embedded.js';
import { type LiveTasks, liveTasks } from '../../../support/live-tasks.js';

let live: LiveTasks;
beforeAll(async () => {
  live = await liveTasks();
});
afterAll(() => live.close());

const root = fc.constantFrom('a', 'b');
const command = fc.oneof(
  fc.record({ does: fc.constantFrom('add', 'used', 'gone', 'gone', 'gone', 'unknown'), root }),
  fc.record({ does: fc.constant('wait'), ms: fc.constantFrom(1, CHECK_INTERVAL_MS - 1, CHECK_INTERVAL_MS) }),
);

describe.each<[string, () => Promise<BlobIndex>]>([
  ['in memory', async () => new BlobIndex(embeddedRedis(), live.keys, () => live.clock.now())],
  [
    'on Redis',
    async () => {
      for (const key of await live.storedKeys()) await live.redis.del(key);
      return new BlobIndex(live.redis, live.keys, () => live.clock.now());
    },
  ],
])('%s', (_, open) => {
  it('releases the blobs of a tree exactly when it has been gone, without interruption, for the interval', async () => {
    const { clock } = live;
    const property = fc.property(fc.array(command, { maxLength: 40, size: 'max' }), async (commands) => {
      const index = await open();
      /** `goneAt`: the times of the checks that found it gone, since anything else happened to it. */
      const trees = new Map<string, { keys: string[]; usedAt: number; touchedAt: number; goneAt: number[] }>();
      for (const [n, one] of commands.entries()) {
        const now = clock.now();
        const tree = 'root' in one ? trees.get(one.root) : undefined;
        if (one.does === 'wait') clock.advance(one.ms);
        else if (one.does === 'add') {
          await index.add(one.root, `k${n}`);
          trees.set(one.root, { keys: [...(tree?.keys ?? []), `k${n}`], usedAt: now, touchedAt: now, goneAt: [] });
        } else {
          const released = await index.record(one.root, one.does);
          const isReleased = one.does === 'gone' && tree?.goneAt.some((at) => now - at >= CHECK_INTERVAL_MS);
          expect([...released].sort()).toEqual(isReleased ? tree!.keys.sort() : []);
          if (one.does === 'gone') tree?.goneAt.push(now);
          else if (tree) Object.assign(tree, { touchedAt: now, goneAt: [] }, one.does === 'used' && { usedAt: now });
          if (isReleased) {
            await index.remove(one.root, released);
            trees.delete(one.root);
          }
        }
        const due = [...trees]
          .filter(([, { touchedAt, goneAt }]) => clock.now() - (goneAt[0] ?? touchedAt) >= CHECK_INTERVAL_MS)
          .map(([root, { usedAt }]) => ({ root, usedAt }));
        expect(new Set(await index.due(10))).toEqual(new Set(due));
      }
    });
    await fc.assert(property, { numRuns: 60 });
  });

  it('releases a large tree in batches, keeps a blob added meanwhile, and leaves nothing at the end', async () => {
    const index = await open();
    await Promise.all(Array.from({ length: DELETE_BATCH + 1 }, (_, n) => index.add('big', `k${n}`)));
    const release = async () => {
      await index.record('big', 'gone');
      live.clock.advance(CHECK_INTERVAL_MS);
      return index.record('big', 'gone');
    };
    const first = await release();
    expect(first).toHaveLength(DELETE_BATCH);
    await index.add('big', 'reused');
    await index.remove('big', first);
    expect(await index.record('big', 'gone')).toEqual([]);
    const rest = await release();
    expect(rest).toHaveLength(2);
    await index.remove('big', rest);
    expect(await index.due(10)).toEqual([]);
    expect(await live.storedKeys()).toEqual([]);
  });

  it('keeps the first store, and follows it to another URL', async () => {
    const index = await open();
    expect(await index.location()).toBeUndefined();
    await index.setLocation({ url: 'file:///a', id: 'one' });
    expect(await index.setLocation({ url: 'file:///b', id: 'two' })).toEqual({ url: 'file:///a', id: 'one' });
    await index.setLocation({ url: 'file:///c', id: 'one' });
    expect(await index.location()).toEqual({ url: 'file:///c', id: 'one' });
  });
});
