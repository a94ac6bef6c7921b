// Runs the AgentStore contract tests in memory.

import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { MemoryBreakerStore, MemoryBreakerWorld } from '../../../../src/core/queue/breakers/memory-store.js';
import { MemoryAgentStore } from '../../../../src/core/queue/registry/memory-store.js';
import { MemoryRegistryWorld } from '../../../../src/core/queue/registry/memory-world.js';
import { MemoryTaskWorld } from '../../../../src/core/queue/tasks/memory/store.js';
import { aContext, aTask } from '../../../support/task-stage.js';
import { testAgentStore } from './store.suite.js';
import { testReserving } from './store-reserving.suite.js';
import { type AgentStoreWorld, openAll } from './store-world.js';

async function memoryWorld(): Promise<AgentStoreWorld> {
  const clock = new ManualClock();
  const held = new Map<string, number>();
  const breakers = new MemoryBreakerWorld(clock);
  const states = new Map<string, string>();
  const stored = new MemoryTaskWorld(clock);
  const leftovers = new Map<string, number>();
  const tasks = {
    held: (instance: string) => held.get(instance) ?? 0,
    stateOf: (task: string) => states.get(task),
    placing: (task: string) => stored.placing(task),
    leftovers,
  };
  const world = new MemoryRegistryWorld(clock, tasks, breakers);
  return {
    store: new MemoryAgentStore(world, Math.random),
    another: async () => new MemoryAgentStore(world, Math.random),
    pass: (ms) => clock.advance(ms),
    hold: async (instance, tasks) => void held.set(instance, tasks.length),
    put: async (task, state, priority = 2) => {
      states.set(task, state);
      const fields = { capability: 'code-review', priority, leastConnections: true };
      await stored.store().submit(aTask(task, fields), aContext(), '');
    },
    due: async (some) => some.filter((task) => stored.model.ready.some((index) => index.get(task)! <= clock.now())),
    connect: async (instance) => world.restore(instance),
    cut: async (instance) => world.cut(instance),
    breakers: (names, forMs) => openAll(new MemoryBreakerStore(breakers), names, forMs),
    close: async () => undefined,
  };
}

testAgentStore(memoryWorld);
testReserving(memoryWorld);
