// The registry's live view: updated by notifications, corrected by refreshes, and still available during a store
// outage.

import type { EventName, MusterEvents } from '../../../src/app/catalog.js';
import { MemoryWorld } from '../../../src/app/memory-stores.js';
import { ManualClock } from '../../../src/base/time/manual-clock.js';
import { Registry } from '../../../src/core/registry/registry.js';
import { loseNotices, storesOf } from '../../support/embedded.js';
import { faulty, settled } from './faulty-store.js';
import { aCapability, aCard } from './store-world.js';

const LEASE = 15_000;

async function aRegistry({ isLeader = true } = {}) {
  const clock = new ManualClock();
  const world = new MemoryWorld({ clock });
  const hold = (instance: string, task: string) => world.server.execute(['SADD', world.keys.held(instance), task]);
  const other = storesOf(world).agents;
  const faults = faulty(storesOf(world).agents);
  const events: { event: EventName; data: unknown }[] = [];
  const emit = <N extends EventName>(event: N, data: MusterEvents[N]) => void events.push({ event, data });
  const registry = new Registry({ store: faults.store, clock, emit, isLeader: () => isLeader });
  const join = (agent: string, over = {}, instance = `${agent}-aaaaaa`) =>
    other.join(aCard(agent, over), instance, 'full', LEASE);
  const pass = async (ms: number) => {
    for (let left = ms; left > 0; left -= 1000) {
      clock.advance(Math.min(1000, left));
      await settled();
    }
  };
  const told = (...names: EventName[]) => events.filter(({ event }) => names.includes(event));
  return { clock, hold, world, other, faults, events, registry, join, pass, told };
}

const AGENT_EVENTS: EventName[] = ['agent.joined', 'agent.left', 'agent.changed', 'agent.draining'];

describe('the live view', () => {
  it('loads existing agents at startup without announcing them', async () => {
    const { registry, join, told } = await aRegistry();
    await join('ann');
    await registry.start();
    expect(registry.get('ann')).toMatchObject({ agent_id: 'ann', status: 'active' });
    expect(registry.freshness).toEqual({ stale: false });
    expect(told(...AGENT_EVENTS)).toEqual([]);
    await registry.stop();
  });

  it('applies changes immediately, and announces each once even if a refresh saw it first', async () => {
    const { registry, join, other, told, pass } = await aRegistry();
    await registry.start();
    await join('ann');
    await settled();
    expect(registry.byCapability('code-review').map(({ agent_id }) => agent_id)).toEqual(['ann']);
    await join('ann', { capabilities: [aCapability('deploy')] });
    await registry.refresh();
    await settled();
    expect(registry.byCapability('code-review')).toEqual([]);
    expect(registry.byCapability('deploy')).toHaveLength(1);
    await other.setDraining('ann', true);
    await join('ann', {}, 'ann-bbbbbb');
    await other.leave('ann', 'ann-bbbbbb', 'stopped');
    await pass(10_000);
    expect(registry.get('ann')).toBeUndefined();
    expect(registry.byCapability('deploy')).toEqual([]);
    expect(told(...AGENT_EVENTS)).toEqual([
      { event: 'agent.joined', data: { agent: 'ann', instance: 'ann-aaaaaa', capabilities: ['code-review'] } },
      { event: 'agent.changed', data: { agent: 'ann', capabilities: ['deploy'] } },
      { event: 'agent.draining', data: { agent: 'ann' } },
      { event: 'agent.left', data: { agent: 'ann', instance: 'ann-aaaaaa', reason: 'replaced' } },
      { event: 'agent.joined', data: { agent: 'ann', instance: 'ann-bbbbbb', capabilities: ['code-review'] } },
      { event: 'agent.left', data: { agent: 'ann', instance: 'ann-bbbbbb', reason: 'stopped' } },
    ]);
    await registry.stop();
  });

  it('announces nothing unless it is the leader', async () => {
    const { registry, join, told } = await aRegistry({ isLeader: false });
    await registry.start();
    await join('ann');
    await settled();
    expect(registry.get('ann')).toBeDefined();
    expect(told(...AGENT_EVENTS)).toEqual([]);
    await registry.stop();
  });

  it('recovers from lost notifications within 5 s', async () => {
    const { registry, world, join, pass } = await aRegistry();
    await registry.start();
    loseNotices(world, world.keys.registryChannel);
    await join('ann');
    await settled();
    expect(registry.size).toBe(0);
    await pass(5000);
    expect(registry.size).toBe(1);
    await registry.stop();
  });

  it('refreshes load every second only while it is being read', async () => {
    const { registry, hold, join, pass, faults } = await aRegistry();
    await join('ann');
    await registry.start();
    await pass(5000);
    const reads = () => faults.calls.filter((name) => name === 'all').length;
    const before = reads();
    await pass(20_000);
    expect(reads() - before).toBe(4);
    registry.get('ann');
    await settled();
    for (let i = 1; i <= 4; i++) {
      hold('ann-aaaaaa', `task-${i}`);
      await pass(1000);
      expect(registry.get('ann')).toMatchObject({ in_flight: i });
    }
    await registry.stop();
  });

  it('shows an agent as offline once its lease expires, and finds it only on request', async () => {
    const { registry, join, pass, told } = await aRegistry();
    await join('ann');
    await registry.start();
    await pass(LEASE + 5000);
    expect(registry.get('ann')).toMatchObject({ status: 'offline' });
    expect(registry.find({ capabilities: ['code-review'] })).toEqual([]);
    expect(registry.find({ include_offline: true })).toHaveLength(1);
    // The reaper announces the departure.
    expect(told('agent.left')).toEqual([]);
    await registry.stop();
  });

  it('announces the queues that are paused and resumed', async () => {
    const { registry, other, told } = await aRegistry();
    await other.setPaused('deploy', true);
    await registry.start();
    await other.setPaused('deploy', false);
    await other.setPaused('code-review', true);
    await settled();
    expect(told('queue.paused', 'queue.resumed').map(({ event }) => event)).toEqual(['queue.resumed', 'queue.paused']);
    await registry.stop();
  });
});

describe('search', () => {
  it('ranks and explains, and announces each lookup', async () => {
    const { registry, join, told } = await aRegistry();
    await join('ann', { capabilities: [aCapability('code-review'), aCapability('deploy')] });
    await join('bob');
    await registry.start();
    const found = registry.find({ capabilities: ['code-review'] });
    expect(found.map(({ agent, parts }) => [agent.agent_id, parts])).toEqual([
      ['bob', { overlap: 1, availability: 1, health: 0.75, free_capacity: 1 }],
      ['ann', { overlap: 0.5, availability: 1, health: 0.75, free_capacity: 1 }],
    ]);
    expect(registry.find({ capabilities: ['code-review', 'deploy'] }).map(({ agent }) => agent.agent_id)).toEqual([
      'ann',
    ]);
    expect(registry.find({ capabilities: ['code-review', 'unheard-of'] })).toEqual([]);
    expect(told('registry.lookup').map(({ data }) => (data as { found: number }).found)).toEqual([2, 1, 0]);
    await registry.stop();
  });
});

describe('when the store is down', () => {
  it('serves the last known view, reports since when it is stale, and recovers automatically', async () => {
    const { registry, join, faults, clock, pass, told } = await aRegistry();
    await join('ann');
    await registry.start();
    const since = clock.now();
    faults.away = true;
    await pass(5000);
    await pass(3000);
    expect(registry.freshness).toEqual({ stale: true, since });
    expect(registry.find({ capabilities: ['code-review'] })).toHaveLength(1);
    await expect(registry.refresh()).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
    expect(told('loop.failed')).toHaveLength(1);
    faults.away = false;
    await join('bob');
    await pass(1000);
    expect(registry.freshness).toEqual({ stale: false });
    expect(registry.size).toBe(2);
    await registry.stop();
  });

  it('starts empty and stale, and loads when the store returns', async () => {
    const { registry, join, faults, pass, told } = await aRegistry();
    await join('ann');
    faults.away = true;
    await registry.start();
    expect(registry.freshness).toEqual({ stale: true, since: undefined });
    expect(registry.size).toBe(0);
    faults.away = false;
    await pass(1000);
    expect(registry.size).toBe(1);
    await join('bob');
    await settled();
    expect(told('agent.joined')).toHaveLength(1);
    await registry.stop();
  });

  it('does nothing once stopped, and can be stopped twice or before it starts', async () => {
    const { registry, join, clock, pass, faults } = await aRegistry();
    await registry.stop();
    await registry.start();
    await registry.start();
    await registry.stop();
    await registry.stop();
    const calls = faults.calls.length;
    await join('ann');
    await pass(60_000);
    expect(registry.size).toBe(0);
    expect(faults.calls).toHaveLength(calls);
    expect(clock.waiting).toBe(0);
  });
});
