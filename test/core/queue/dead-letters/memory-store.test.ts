// Runs the DeadLetterStore contract tests in memory.
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { MemoryDeadLetterStore, MemoryLetterWorld } from '../../../../src/core/queue/dead-letters/memory-store.js';
import { MemoryJournal } from '../../../../src/core/queue/journal/memory-store.js';
import { MemoryTaskWorld } from '../../../../src/core/queue/tasks/memory/store.js';
import { RETENTION } from '../../../support/task-stage.js';
import { testJournal } from '../journal/store.suite.js';
import { testDeadLetterStore } from './store.suite.js';

testDeadLetterStore(async () => {
  const clock = new ManualClock();
  const tasks = new MemoryTaskWorld(clock, { retentionMs: RETENTION });
  const world = new MemoryLetterWorld(tasks, clock);
  return {
    store: tasks.store(),
    letters: new MemoryDeadLetterStore(world),
    another: async () => tasks.store(),
    anotherLetters: async () => new MemoryDeadLetterStore(world),
    now: () => clock.now(),
    pass: (ms) => clock.advance(ms),
    register: async () => undefined,
    stored: async () => [],
    close: async () => undefined,
  };
});

testJournal(async () => ({ journal: new MemoryJournal(new ManualClock()), close: async () => undefined }));
