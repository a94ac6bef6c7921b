// Runs the GraphStore contract tests on Redis.
import { RedisGraphStore } from '../../../../src/integrations/langgraph/graphs/redis-store.js';
import { liveTasks } from '../../../support/live-tasks.js';
import { RETENTION_MS, testGraphStore } from './store.suite.js';

testGraphStore(async () => {
  const { keys, clock, connect, storedKeys, close } = await liveTasks();
  const options = { retentionMs: RETENTION_MS, now: () => clock.now() };
  return {
    store: new RedisGraphStore(await connect('graphs'), keys, options),
    pass: (ms) => clock.advance(ms),
    stored: storedKeys,
    close,
  };
});
