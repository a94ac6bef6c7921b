// Runs the AnswerCache contract tests in memory.
import { systemClock } from '../../../../src/base/time/clock.js';
import { MemoryAnswerCache } from '../../../../src/integrations/ai/models/memory-store.js';
import { testAnswerCache } from './store.suite.js';

testAnswerCache(async (capacity) => ({
  cache: new MemoryAnswerCache(systemClock, capacity),
  close: async () => undefined,
}));
