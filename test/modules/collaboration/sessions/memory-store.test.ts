// Runs the SessionStore contract tests in memory.
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { MemoryRegistryWorld } from '../../../../src/core/queue/registry/memory-world.js';
import { MemorySessionStore } from '../../../../src/modules/collaboration/sessions/memory-store.js';
import { aFinding, RETENTION_MS, testSessionStore } from './store.suite.js';

function world() {
  const clock = new ManualClock();
  const registry = new MemoryRegistryWorld(clock);
  const store = new MemorySessionStore(clock, registry, { retentionMs: RETENTION_MS });
  return {
    store,
    another: async () => store,
    pass: (ms: number) => clock.advance(ms),
    register: async (agent: string, instance: string, ms: number) => {
      const card = { agent_id: agent, agent_name: agent, capabilities: [] } as never;
      registry.entries.set(agent, { card, instance, kind: 'full', createdAt: 0, updatedAt: 0 });
      registry.leases.set(instance, { endsAt: clock.now() + ms });
    },
    close: async () => undefined,
  };
}

testSessionStore(async () => world());

it('deletes a session one retention period after its last change, completed or not', async () => {
  const { store, pass } = world();
  for (const id of ['left', 'done']) await store.start(id, 'ann', { topic: 't', context: {}, digest: id });
  pass(RETENTION_MS - 1);
  await store.post('left', 'ann', { finding: aFinding(), digest: 'd' });
  await store.complete('done', 'ann', { outcome: 'x', digest: 'd' });
  pass(RETENTION_MS - 1);
  expect(await store.list(9)).toHaveLength(2);
  pass(1);
  expect(await store.list(9)).toEqual([]);
  expect(await store.find('left')).toBeUndefined();
});
