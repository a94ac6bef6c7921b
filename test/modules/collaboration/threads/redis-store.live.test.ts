// Runs the ThreadStore contract tests on Redis.
import { ThreadStore } from '../../../../src/modules/collaboration/threads/redis-store.js';
import { liveTasks } from '../../../support/live-tasks.js';
import { RETENTION_MS, testThreadStore } from './store.suite.js';

testThreadStore(async () => {
  const { keys, clock, connect, storedKeys, close } = await liveTasks();
  const options = { retentionMs: RETENTION_MS, now: () => clock.now() };
  const another = async () => new ThreadStore(await connect('threads'), await connect('notices'), keys, options);
  return {
    store: await another(),
    another,
    now: () => clock.now(),
    pass: (ms) => clock.advance(ms),
    stored: storedKeys,
    close,
  };
});
