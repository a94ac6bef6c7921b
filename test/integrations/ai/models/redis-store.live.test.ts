// Runs the AnswerCache contract tests on Redis, and checks that every key expires.
import { RedisAnswerCache } from '../../../../src/integrations/ai/models/redis-store.js';
import { liveTasks } from '../../../support/live-tasks.js';
import { testAnswerCache } from './store.suite.js';

testAnswerCache(async (capacity) => {
  const { keys, redis, close } = await liveTasks();
  return { cache: new RedisAnswerCache(redis, keys, capacity), close };
});

it('the index expires with the last answer', async () => {
  const { keys, redis, storedKeys, close } = await liveTasks();
  const cache = new RedisAnswerCache(redis, keys);
  await cache.put('long', 'a', 9 * 3_600_000);
  await cache.put('short', 'b', 3_600_000);
  const hours = async (key: string) => [key, Math.round((await redis.pttl(key)) / 3_600_000)];
  const left = await Promise.all((await storedKeys()).map(hours));
  await close();
  expect(Object.fromEntries(left)).toEqual({
    [keys.answer('long')]: 9,
    [keys.answer('short')]: 1,
    [keys.answerExpiries]: 9,
    [keys.answerSizes]: 9,
  });
});
