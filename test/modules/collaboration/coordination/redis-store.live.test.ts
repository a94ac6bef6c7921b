// Runs the SyncStore contract tests on Redis.
import { SyncStore } from '../../../../src/modules/collaboration/coordination/redis-store.js';
import { liveTasks } from '../../../support/live-tasks.js';
import { RETENTION_MS, testSyncStore } from './store.suite.js';

testSyncStore(async () => {
  const { keys, clock, connect, close } = await liveTasks();
  const options = { retentionMs: RETENTION_MS, now: () => clock.now() };
  return {
    store: new SyncStore(await connect('syncs'), await connect('notices'), keys, options),
    now: () => clock.now(),
    pass: (ms) => clock.advance(ms),
    close,
  };
});
