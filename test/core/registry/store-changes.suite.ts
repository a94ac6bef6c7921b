// AgentStore contract tests for loads, pauses and change notifications.
import type { AgentStore, RegistryChange } from '../../../src/core/registry/store.js';
import { eventually } from '../../support/eventually.js';
import { type AgentStoreWorld, eachWorld } from './store-world.js';

export function testChanges(make: () => Promise<AgentStoreWorld>): void {
  const { world: current, join, recordOf } = eachWorld(make);
  let world: AgentStoreWorld;
  let store: AgentStore;
  beforeEach(() => {
    world = current();
    store = world.store;
  });

  describe('the load of an agent', () => {
    it('is the number of tasks that it holds', async () => {
      await join('ann', { capacity: 2 });
      await world.hold('ann-aaaaaa', ['a']);
      expect(await recordOf('ann')).toMatchObject({ in_flight: 1, status: 'active' });
      await world.hold('ann-aaaaaa', ['a', 'b']);
      expect(await recordOf('ann')).toMatchObject({ in_flight: 2, status: 'busy' });
    });

    it('does not count waiting tasks, whose subtasks may need their slots', async () => {
      await join('ann', { capacity: 2 });
      await world.hold('ann-aaaaaa', ['a', 'b', 'c']);
      await store.setLent('ann-aaaaaa', 2);
      expect(await recordOf('ann')).toMatchObject({ in_flight: 1, status: 'active' });
      expect(await store.find('ann')).toMatchObject({ in_flight: 1, status: 'active' });
      await store.setLent('ann-aaaaaa', 0);
      expect(await recordOf('ann')).toMatchObject({ in_flight: 3, status: 'busy' });
      // A task that just ended may still be counted as waiting.
      await store.setLent('ann-aaaaaa', 3);
      await world.hold('ann-aaaaaa', ['a']);
      expect(await recordOf('ann')).toMatchObject({ in_flight: 0 });
      // An instance that left no longer reports, and rejoins without its earlier count.
      await store.leave('ann', 'ann-aaaaaa', 'lease_expired');
      await store.setLent('ann-aaaaaa', 1);
      await join('ann', { capacity: 2 });
      expect(await recordOf('ann')).toMatchObject({ in_flight: 1 });
    });
  });

  describe('pauses', () => {
    it('lists a capability while it is paused', async () => {
      await store.setPaused('code-review', true);
      expect(await store.paused()).toEqual(['code-review']);
      await store.setPaused('code-review', false);
      expect(await store.paused()).toEqual([]);
    });

    it('records who paused a capability and why, until it is resumed', async () => {
      await store.setPaused('mill', true, { by: 'ann', reason: 'the disk is full' });
      await store.setPaused('mill', true, { by: 'bob' });
      await store.setPaused('test', true);
      const pauses = await store.pauses();
      expect(pauses.get('mill')).toEqual({ by: 'ann', reason: 'the disk is full', since: expect.any(Number) });
      expect([...pauses.keys()].sort()).toEqual(['mill', 'test']);
      await store.setPaused('mill', true, { by: 'bob', reason: 'it still is' });
      expect((await store.pauses()).get('mill')).toMatchObject({ by: 'bob', reason: 'it still is' });
      await store.setPaused('mill', false);
      await store.setPaused('mill', true);
      expect((await store.pauses()).get('mill')).toEqual({ since: expect.any(Number) });
    });
  });

  describe('changes', () => {
    it('notifies every process of changes, in order', async () => {
      const seen: RegistryChange[] = [];
      const other = await world.another();
      const stop = await other.onChange((change) => seen.push(change));
      const first = await join('ann');
      const second = await join('ann', { capacity: 9 });
      // Registering the same card again is not a change.
      await join('ann', { capacity: 9 });
      await store.setDraining('ann', true);
      const third = await join('ann', {}, 'ann-bbbbbb');
      await store.setPaused('deploy', true);
      await store.setPaused('deploy', false);
      await store.setHealth('ann', 'healthy');
      await store.leave('ann', 'ann-bbbbbb', 'stopped');
      const wanted = [
        { kind: 'joined', agent: first },
        { kind: 'changed', agent: second },
        { kind: 'draining', agent_id: 'ann', draining: true },
        { kind: 'left', agent_id: 'ann', instance: 'ann-aaaaaa', reason: 'replaced' },
        { kind: 'joined', agent: third },
        { kind: 'paused', capability: 'deploy' },
        { kind: 'resumed', capability: 'deploy' },
        { kind: 'changed', agent: { ...third, health_status: 'healthy' } },
        { kind: 'left', agent_id: 'ann', instance: 'ann-bbbbbb', reason: 'stopped' },
      ];
      await eventually(
        () => seen,
        () => seen.length >= wanted.length,
      );
      expect(seen).toEqual(wanted);
      stop();
      await join('ann');
      await store.silent();
      expect(seen).toHaveLength(wanted.length);
    });

    it('starts a new process of an agent undrained and with unknown health', async () => {
      await join('ann');
      await store.setDraining('ann', true);
      await store.setHealth('ann', 'unhealthy');
      expect(await join('ann', { capacity: 3 })).toMatchObject({ draining: true, health_status: 'unhealthy' });
      expect(await join('ann', {}, 'ann-bbbbbb')).toMatchObject({ draining: false, health_status: 'unknown' });
    });

    it('reports an unknown agent', async () => {
      expect(await store.setDraining('nobody', true)).toBe(false);
      expect(await store.setHealth('nobody', 'healthy')).toBe(false);
      expect(await store.leave('nobody', 'nobody-aaaaaa', 'stopped')).toBe(false);
    });

    it('shows open breakers in the record', async () => {
      await join('ann');
      await join('bob');
      await world.breakers(['code-review@ann', 'deploy@bob', 'bank'], 5000);
      expect(await recordOf('ann')).toMatchObject({ open_breakers: ['code-review'] });
      expect(await recordOf('bob')).toMatchObject({ open_breakers: ['deploy'] });
      world.pass(5000);
      expect(await join('ann')).toMatchObject({ open_breakers: ['code-review'] });
    });
  });
}
