// Runs the MismatchStore contract tests on Redis.
import { MismatchStore } from '../../../../src/core/workflows/mismatches/redis-store.js';
import { liveTasks } from '../../../support/live-tasks.js';
import { testMismatchStore } from './store.suite.js';

testMismatchStore(async () => {
  const { keys, clock, connect, close } = await liveTasks();
  const redis = await connect('mismatches');
  const sizeOf = async (key: string): Promise<number> => {
    const type = await redis.type(key);
    return type === 'zset' ? redis.zcard(key) : type === 'hash' ? redis.hlen(key) : 1;
  };
  return {
    store: new MismatchStore(redis, keys, { now: () => clock.now() }),
    now: () => clock.now(),
    pass: (ms) => clock.advance(ms),
    async stored() {
      const names = await redis.keys(keys.workflowLog('*'));
      return Promise.all(names.map(async (key) => ({ ttl: await redis.pttl(key), size: await sizeOf(key) })));
    },
    close,
  };
});
