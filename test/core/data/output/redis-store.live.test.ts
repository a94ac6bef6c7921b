// Runs the OutputStore contract tests on Redis, as an agent whose Redis user was created before output existed.

import { RedisOutputStore } from '../../../../src/core/data/output/redis-store.js';
import { redisTaskStore } from '../../../../src/core/tasks/redis-store.js';
import { type RedisUser, redisUsers } from '../../../../src/modules/tenancy/server-users/redis-users.js';
import { liveTasks } from '../../../support/live-tasks.js';
import { isRealRedis } from '../../../support/store-server.js';
import { testOutputStore } from './store.suite.js';

testOutputStore(async () => {
  const { keys, redis, storedKeys, close } = await liveTasks();
  const common = {
    tasks: redisTaskStore(redis, redis, keys, { retentionMs: 1 }),
    stored: async () => (await storedKeys()).filter((key) => key.includes(':once:#') && key !== keys.outputPosition),
  };
  // The embedded server has no users.
  if (!isRealRedis()) return { ...common, output: new RedisOutputStore(redis, redis, keys, { retentionMs: 1 }), close };
  const agents = [{ id: 'ann', pool: false, kind: 'full' as const, capabilities: [] }];
  const [{ name, rules }] = redisUsers(keys.prefix, { agents, users: [] }) as [RedisUser];
  const earlier = rules.filter((rule) => !rule.includes('#'));
  await redis.call('ACL', 'SETUSER', name, 'reset', 'on', '>secret', ...earlier);
  const [own, subscriber] = [1, 2].map(() => redis.duplicate({ username: name, password: 'secret' }));
  return {
    ...common,
    output: new RedisOutputStore(own!, subscriber!, keys, { retentionMs: 1 }),
    async close() {
      own!.disconnect();
      subscriber!.disconnect();
      await redis.call('ACL', 'DELUSER', name);
      await close();
    },
  };
});
