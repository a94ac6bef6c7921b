// Runs the OutputStore contract tests in memory.
import { MemoryWorld } from '../../../../src/app/memory-stores.js';
import { testOutputStore } from './store.suite.js';

testOutputStore(async () => {
  const world = new MemoryWorld({ retentionMs: 1 });
  return { tasks: world.tasks.store(), output: world.output, close: async () => world.broker.close() };
});
