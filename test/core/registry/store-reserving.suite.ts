// AgentStore contract tests for slot reservation and change notifications.
import type { AgentStore, RegistryChange } from '../../../src/core/registry/store.js';
import { eventually } from '../../support/eventually.js';
import { type AgentStoreWorld, eachWorld } from './store-world.js';

export function testReserving(make: () => Promise<AgentStoreWorld>): void {
  const { world: current, join, recordOf } = eachWorld(make);
  let world: AgentStoreWorld;
  let store: AgentStore;
  beforeEach(() => {
    world = current();
    store = world.store;
  });

  describe('reserving', () => {
    it('picks the agent with the lowest load relative to its capacity', async () => {
      await join('small', { capacity: 2 });
      await join('large', { capacity: 10 });
      await world.hold('small-aaaaaa', ['a']);
      await world.hold('large-aaaaaa', ['b', 'c', 'd', 'e']);
      expect(await store.reserve('code-review', 't1')).toEqual({ agent: 'large' });
      expect(await recordOf('large')).toMatchObject({ in_flight: 5, status: 'active' });
      expect(await store.reserve('code-review', 't2')).toMatchObject({ agent: expect.any(String) });
    });

    it('counts held and reserved tasks, and never picks a full agent', async () => {
      await join('ann', { capacity: 2 });
      await world.hold('ann-aaaaaa', ['a']);
      expect(await store.reserve('code-review', 't1')).toEqual({ agent: 'ann' });
      expect(await store.reserve('code-review', 't2')).toEqual({ none: 'all_full' });
      expect(await recordOf('ann')).toMatchObject({ in_flight: 2, status: 'busy' });
      await world.hold('ann-aaaaaa', []);
      expect(await store.reserve('code-review', 't2')).toEqual({ agent: 'ann' });
    });

    it('does not count waiting tasks, whose subtasks may need their slots', async () => {
      await join('ann', { capacity: 2 });
      await world.hold('ann-aaaaaa', ['a', 'b', 'c']);
      await store.setLent('ann-aaaaaa', 2);
      expect(await recordOf('ann')).toMatchObject({ in_flight: 1, status: 'active' });
      expect(await store.find('ann')).toMatchObject({ in_flight: 1, status: 'active' });
      expect(await store.reserve('code-review', 't1')).toEqual({ agent: 'ann' });
      expect(await store.reserve('code-review', 't2')).toEqual({ none: 'all_full' });
      await store.setLent('ann-aaaaaa', 0);
      expect(await recordOf('ann')).toMatchObject({ in_flight: 4, status: 'busy' });
      // A task that just ended may still be counted as waiting.
      await store.setLent('ann-aaaaaa', 3);
      await world.hold('ann-aaaaaa', ['a']);
      expect(await recordOf('ann')).toMatchObject({ in_flight: 1 });
      // An instance that left no longer reports, and rejoins without its earlier count.
      await store.leave('ann', 'ann-aaaaaa', 'lease_expired');
      await store.setLent('ann-aaaaaa', 1);
      await join('ann', { capacity: 2 });
      expect(await recordOf('ann')).toMatchObject({ in_flight: 1 });
    });

    it('breaks ties randomly', async () => {
      for (const agent of ['a', 'b', 'c', 'd']) await join(agent, { capacity: 100 });
      const taken = new Set<unknown>();
      for (let i = 0; i < 4; i++) taken.add(((await store.reserve('code-review', `t${i}`)) as { agent: string }).agent);
      expect([...taken].sort()).toEqual(['a', 'b', 'c', 'd']);
    });

    it('finds no agent for a capability that is not offered', async () => {
      await join('ann');
      expect(await store.reserve('deploy', 't1')).toEqual({ none: 'no_agent' });
    });

    it('skips draining and unhealthy agents, but not degraded agents', async () => {
      await join('ann');
      await join('bob');
      await store.setDraining('ann', true);
      await store.setHealth('bob', 'unhealthy');
      expect(await store.reserve('code-review', 't1')).toEqual({ none: 'no_agent' });
      await store.setHealth('bob', 'degraded');
      expect(await store.reserve('code-review', 't1')).toEqual({ agent: 'bob' });
      await store.setDraining('ann', false);
      expect(await store.reserve('code-review', 't2')).toEqual({ agent: 'ann' });
    });

    it('reserves nothing while the capability is paused', async () => {
      await join('ann');
      await store.setPaused('code-review', true);
      expect(await store.paused()).toEqual(['code-review']);
      expect(await store.reserve('code-review', 't1')).toEqual({ none: 'all_full' });
      await store.setPaused('code-review', false);
      expect(await store.paused()).toEqual([]);
      expect(await store.reserve('code-review', 't1')).toEqual({ agent: 'ann' });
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

    it('drops the reservations of an agent that left', async () => {
      await join('ann', { capacity: 1 });
      await store.reserve('code-review', 't1');
      await store.leave('ann', 'ann-aaaaaa', 'stopped');
      await join('ann', { capacity: 1 }, 'ann-bbbbbb');
      expect(await store.reserve('code-review', 't2')).toEqual({ agent: 'ann' });
    });

    it('reserves no slot for a task that was claimed or ended in the meantime', async () => {
      await join('ann', { capacity: 1 });
      await world.put('t1', 'ready');
      expect(await store.reserve('code-review', 't1')).toEqual({ agent: 'ann' });
      await world.put('t1', 'running');
      expect(await store.reserve('code-review', 't1')).toEqual({ none: 'all_full' });
      expect(await store.reserve('code-review', 't2')).toEqual({ agent: 'ann' });
    });

    it('leaves a free slot to a task that has waited longer', async () => {
      await join('ann', { capacity: 1 });
      await world.hold('ann-aaaaaa', ['a']);
      await world.put('old', 'ready');
      expect(await store.reserve('code-review', 'old')).toEqual({ none: 'listed' });
      world.pass(1);
      await world.put('new', 'ready');
      await world.hold('ann-aaaaaa', []);
      expect(await store.reserve('code-review', 'new')).toEqual({ none: 'listed' });
      expect(await store.reserve('code-review', 'old')).toEqual({ agent: 'ann' });
      expect(await world.due(['new'])).toEqual(['new']);
    });

    it('leaves a free slot to a more urgent task that has arrived since', async () => {
      await join('ann', { capacity: 1 });
      await world.hold('ann-aaaaaa', ['a']);
      await world.put('low', 'ready');
      await world.put('urgent', 'ready', 1);
      for (const task of ['low', 'urgent'])
        expect(await store.reserve('code-review', task)).toEqual({ none: 'listed' });
      await world.hold('ann-aaaaaa', []);
      expect(await store.reserve('code-review', 'low')).toEqual({ none: 'listed' });
      expect(await store.reserve('code-review', 'urgent')).toEqual({ agent: 'ann' });
    });

    it('finds the one free agent among many full ones', async () => {
      for (let i = 0; i < 60; i++) {
        await join(`n${i}`, { capacity: 1 });
        if (i !== 41) await world.hold(`n${i}-aaaaaa`, [`held-${i}`]);
      }
      expect(await store.reserve('code-review', 't1')).toEqual({ agent: 'n41' });
      expect(await store.reserve('code-review', 't2')).toEqual({ none: 'all_full' });
    });

    it('never reserves a slot twice under concurrency', async () => {
      const capacities = [1, 2, 3, 5, 8];
      for (const capacity of capacities) await join(`n${capacity}`, { capacity });
      const stores = await Promise.all(Array.from({ length: 4 }, () => world.another()));
      const answers = await Promise.all(
        Array.from({ length: 100 }, (_, i) => stores[i % 4]!.reserve('code-review', `t${i}`)),
      );
      const taken = new Map<string, number>();
      for (const answer of answers) if ('agent' in answer) taken.set(answer.agent, (taken.get(answer.agent) ?? 0) + 1);
      expect(Object.fromEntries(taken)).toEqual({ n1: 1, n2: 2, n3: 3, n5: 5, n8: 8 });
      expect(answers.filter((answer) => 'none' in answer && answer.none === 'all_full')).toHaveLength(81);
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

    it('shows open breakers in the record, and reserves nothing until they may be probed', async () => {
      await join('ann');
      await join('bob');
      await world.breakers(['code-review@ann', 'deploy@bob', 'bank'], 5000);
      expect(await recordOf('ann')).toMatchObject({ open_breakers: ['code-review'] });
      expect(await recordOf('bob')).toMatchObject({ open_breakers: ['deploy'] });
      expect(await store.reserve('code-review', 't1')).toEqual({ agent: 'bob' });
      expect(await store.reserve('code-review', 't2')).toEqual({ agent: 'bob' });
      expect(await store.reserve('code-review', 't3')).toEqual({ none: 'all_full' });
      world.pass(5000);
      expect(await store.reserve('code-review', 't3')).toEqual({ agent: 'ann' });
      await world.breakers(['capability:code-review'], 5000);
      expect(await store.reserve('code-review', 't4')).toEqual({ none: 'all_full' });
      world.pass(5000);
      expect(await store.reserve('code-review', 't4')).toEqual({ agent: 'ann' });
      expect(await join('ann')).toMatchObject({ open_breakers: ['code-review'] });
    });
  });
}
