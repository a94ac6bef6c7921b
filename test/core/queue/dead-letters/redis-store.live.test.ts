// Runs the DeadLetterStore and Journal contract tests on Redis.

import { RedisJournal } from '../../../../src/core/journal/redis-store.js';
import { RedisDeadLetterStore } from '../../../../src/core/queue/dead-letters/redis-store.js';
import { liveTasks } from '../../../support/live-tasks.js';
import { RETENTION } from '../../../support/task-stage.js';
import { testJournal } from '../../journal/store.suite.js';
import { testDeadLetterStore } from './store.suite.js';

testDeadLetterStore(async () => {
  const live = await liveTasks({ retentionMs: RETENTION });
  const letters = async () =>
    new RedisDeadLetterStore(await live.connect('letters'), live.keys, () => live.clock.now());
  return {
    store: live.store,
    letters: await letters(),
    another: live.another,
    anotherLetters: letters,
    now: () => live.clock.now(),
    pass: (ms) => live.clock.advance(ms),
    register: live.register,
    stored: live.storedKeys,
    close: live.close,
  };
});

testJournal(async () => {
  const live = await liveTasks();
  return { journal: new RedisJournal(await live.connect('journal'), live.keys), close: live.close };
});
