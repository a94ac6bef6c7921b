// Runs the VoteStore contract tests on Redis.
import { VoteStore } from '../../../../src/modules/collaboration/votes/redis-store.js';
import { liveTasks } from '../../../support/live-tasks.js';
import { RETENTION_MS, testVoteStore } from './store.suite.js';

testVoteStore(async () => {
  const { keys, clock, connect, storedKeys, close } = await liveTasks();
  const options = { retentionMs: RETENTION_MS, now: () => clock.now() };
  const another = async () => new VoteStore(await connect('votes'), await connect('notices'), keys, options);
  return {
    store: await another(),
    another,
    now: () => clock.now(),
    pass: (ms) => clock.advance(ms),
    stored: storedKeys,
    close,
  };
});
