// Runs the WorkflowStore contract tests on Redis.
import { RedisWorkflowStore } from '../../../../src/core/workflows/histories/redis-store.js';
import { liveTasks } from '../../../support/live-tasks.js';
import { testWorkflowStore } from './store.suite.js';

testWorkflowStore(async () => {
  const { keys, clock, connect, storedKeys, close } = await liveTasks();
  return {
    store: new RedisWorkflowStore(await connect('workflows'), keys, { now: () => clock.now() }),
    now: () => clock.now(),
    pass: (ms) => clock.advance(ms),
    stored: storedKeys,
    close,
  };
});
