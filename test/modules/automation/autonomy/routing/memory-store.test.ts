// Runs the RoutingStore contract tests in memory.
import { MemoryWorld, memoryStores } from '../../../../../src/app/memory-stores.js';
import { testRoutingStore } from './store.suite.js';

testRoutingStore(async () => {
  const { routing: store, agents, tasks } = memoryStores(new MemoryWorld());
  return { store, agents, tasks, close: async () => undefined };
});
