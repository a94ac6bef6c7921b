// Runs the OverviewStore contract tests on Redis.

import { LimitStore } from '../../../../src/core/policies/limits/redis-store.js';
import { RedisDeadLetterStore } from '../../../../src/core/queue/dead-letters/redis-store.js';
import { MAX_SCANNED } from '../../../../src/modules/views/overview/deferred.js';
import { RedisOverviewStore } from '../../../../src/modules/views/overview/redis-store.js';
import { liveTasks } from '../../../support/live-tasks.js';
import { Stage } from '../../../support/task-stage.js';
import { testOverviewStore } from './store.suite.js';

testOverviewStore(async () => {
  const live = await liveTasks();
  const redis = await live.connect('overview');
  return {
    store: live.store,
    letters: new RedisDeadLetterStore(redis, live.keys, () => live.clock.now()),
    overviews: new RedisOverviewStore(redis, live.keys),
    another: live.another,
    now: () => live.clock.now(),
    pass: (ms) => live.clock.advance(ms),
    register: live.register,
    stored: live.storedKeys,
    close: live.close,
  };
});

it('finds a deferred task behind a backlog of new ones, without reading them', async () => {
  const live = await liveTasks();
  try {
    const stage = new Stage({
      ...live,
      now: () => live.clock.now(),
      pass: (ms) => live.clock.advance(ms),
      stored: live.storedKeys,
    });
    await live.register('ann-1');
    await stage.submit('held');
    await stage.run('held', { do: 'put_off', afterMs: 1000, error: { code: 'WORKFLOW_HELD', message: 'a new step' } });
    await Promise.all(Array.from({ length: MAX_SCANNED }, (_, n) => stage.submit(`new-${n}`)));
    live.clock.advance(10_000);
    await stage.releaseAll();
    const overviews = new RedisOverviewStore(await live.connect('overview'), live.keys);
    expect(await overviews.countDeferred()).toMatchObject({ groups: [{ example: 'held', count: 1 }], isMore: false });
  } finally {
    await live.close();
  }
});

it('counts withheld tasks, and bounds the count of limited tasks without hiding a small limit', async () => {
  const live = await liveTasks();
  try {
    const [redis, stage] = [
      await live.connect('overview'),
      new Stage({
        ...live,
        now: () => live.clock.now(),
        pass: (ms) => live.clock.advance(ms),
        stored: live.storedKeys,
      }),
    ];
    const limits = new LimitStore(redis, live.keys);
    await redis.sadd(live.keys.paused, 'docs');
    await stage.submit('held', { capability: 'docs' });
    await stage.submit('free', { capability: 'build' });
    expect((await live.store.backlog()).groups).toMatchObject([
      { kind: 'ready' },
      { kind: 'withheld', capability: 'docs', count: 1 },
    ]);
    // A late confirm must not make the audit expect a message.
    await live.store.dispatched([{ id: 'held', priority: 2, attempt: 1, isNew: true }], 1000);
    expect(await stage.status('held')).toBe('ready');

    for (const key of ['large', 'small']) await limits.set(key, { concurrency: 0 });
    await Promise.all(Array.from({ length: 1001 }, (_, i) => stage.submit(`t${i}`, { limit: 'large' })));
    await stage.submit('one', { limit: 'small' });
    const { groups, isMore } = await limits.backlog();
    const counts = Object.fromEntries(groups.map(({ keys, tasks }) => [keys[0], tasks]));
    expect([counts, isMore]).toEqual([{ large: 1000, small: 1 }, true]);
  } finally {
    await live.close();
  }
});
