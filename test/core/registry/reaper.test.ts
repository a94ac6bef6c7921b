// The reaper rescues a silent agent's tasks and then deregisters it, once, whichever manager detects it.

import type { EventName, MusterEvents } from '../../../src/app/catalog.js';
import { MemoryWorld } from '../../../src/app/memory-stores.js';
import { EmbeddedConnection } from '../../../src/base/redis/embedded/connection.js';
import { ManualClock } from '../../../src/base/time/manual-clock.js';
import type { AgentRecord } from '../../../src/core/registry/contract.js';
import { Reaper } from '../../../src/core/registry/reaper.js';
import { storesOf } from '../../support/embedded.js';
import { faulty, settled } from './faulty-store.js';
import { aCard } from './store-world.js';

const LEASE = 15_000;

function aManagerRoom() {
  const clock = new ManualClock();
  const world = new MemoryWorld({ clock });
  /** Stands for the processes, which the reaper sees by their subscriptions. */
  const processes = new EmbeddedConnection(world.server);
  const records = new Map<string, AgentRecord>();
  const agents = storesOf(world).agents;
  const story: unknown[] = [];
  const manager = (rescue: (instance: string, cause: string) => Promise<void> = async () => undefined) => {
    const faults = faulty(storesOf(world).agents);
    const emit = <N extends EventName>(event: N, data: MusterEvents[N]) => void story.push([event, data]);
    const reaper = new Reaper({
      store: faults.store,
      clock,
      emitter: { emit },
      known: (agent) => records.get(agent),
      beat: () => faults.store.beat('manager-aaaaaa', LEASE),
      rescue: async (instance, cause) => {
        story.push(['rescue', instance, cause]);
        await rescue(instance, cause);
      },
    }).service();
    return { reaper, faults };
  };
  const pass = async (ms: number) => {
    for (let left = ms; left > 0; left -= 1000) {
      clock.advance(Math.min(1000, left));
      await settled();
    }
  };
  const connect = (instance: string) => processes.subscribe(world.keys.instanceChannel(instance));
  const join = async (agent: string) => {
    await connect(`${agent}-aaaaaa`);
    records.set(agent, await agents.join(aCard(agent), `${agent}-aaaaaa`, 'full', LEASE));
  };
  const cut = (instance: string) => processes.unsubscribe(world.keys.instanceChannel(instance));
  return { clock, connect, cut, agents, story, manager, pass, join };
}

describe('the reaper', () => {
  it("rescues a hung agent's tasks before deregistering it", async () => {
    const { agents, story, manager, pass, join } = aManagerRoom();
    const { reaper } = manager();
    reaper.start();
    await join('ann');
    await pass(14_000);
    expect(story).toEqual([]);
    await pass(2000);
    expect(story).toEqual([
      ['rescue', 'ann-aaaaaa', 'lease_expired'],
      ['agent.stale', { agent: 'ann', instance: 'ann-aaaaaa', silent_ms: LEASE }],
      ['agent.left', { agent: 'ann', instance: 'ann-aaaaaa', reason: 'lease_expired' }],
    ]);
    expect(await agents.all()).toMatchObject([{ agent_id: 'ann', status: 'offline' }]);
    expect(await agents.silent()).toEqual([]);
    await reaper.stop();
  });

  it('detects a killed process within two checks, long before its lease expires', async () => {
    const { cut, story, manager, pass, join } = aManagerRoom();
    const { reaper } = manager();
    reaper.start();
    await join('ann');
    await pass(1000);
    await cut('ann-aaaaaa');
    await pass(2000);
    expect(story).toContainEqual(['rescue', 'ann-aaaaaa', 'agent_gone']);
    await reaper.stop();
  });

  it('runs the second check as soon as it is due, detecting a killed process within two seconds', async () => {
    const { clock, cut, story, manager, pass, join } = aManagerRoom();
    const { reaper } = manager();
    reaper.start();
    await join('ann');
    await pass(1000);
    clock.advance(10);
    // Just after a check, so the first check to miss the process is nearly a second away.
    await cut('ann-aaaaaa');
    for (let ms = 0; ms < 1750; ms += 50) {
      clock.advance(50);
      await settled();
    }
    expect(story).toContainEqual(['rescue', 'ann-aaaaaa', 'agent_gone']);
    await reaper.stop();
  });

  it('treats bus-only agents, managers and clients alike, and reports only agents as agents', async () => {
    const { agents, connect, story, manager, pass } = aManagerRoom();
    const { reaper } = manager();
    reaper.start();
    await connect('client-x1y2z3');
    await agents.join(aCard('bot'), 'bus:bot', 'bus', 90_000);
    await agents.beat('client-x1y2z3', LEASE);
    await pass(LEASE);
    expect(story).toEqual([['rescue', 'client-x1y2z3', 'lease_expired']]);
    await pass(75_000);
    // Rescued once more after its record is gone, because it might have been granted a task in between.
    expect(story[1]).toEqual(['rescue', 'client-x1y2z3', 'agent_gone']);
    expect(story.slice(2).map((entry) => (entry as string[])[0])).toEqual(['rescue', 'agent.stale', 'agent.left']);
    await reaper.stop();
  });

  it('announces a departure once when several managers detect it', async () => {
    const { story, manager, pass, join } = aManagerRoom();
    const reapers = [manager().reaper, manager().reaper, manager().reaper];
    for (const reaper of reapers) reaper.start();
    for (const agent of ['ann', 'bob', 'cy']) await join(agent);
    await pass(LEASE + 5000);
    const told = story.filter((entry) => (entry as string[])[0] === 'agent.left');
    expect(told.map((entry) => (entry as [string, { agent: string }])[1].agent).sort()).toEqual(['ann', 'bob', 'cy']);
    await Promise.all(reapers.map((reaper) => reaper.stop()));
  });

  it('retries a failed rescue, and handles other agents in the meantime', async () => {
    const { story, manager, pass, join, agents } = aManagerRoom();
    let failures = 2;
    const { reaper } = manager(async (instance) => {
      if (instance === 'ann-aaaaaa' && failures-- > 0) throw new Error('broker away');
    });
    reaper.start();
    await join('ann');
    await join('bob');
    await pass(LEASE + 1000);
    expect(story).toContainEqual(['loop.failed', { loop: 'reaper', error: 'broker away' }]);
    expect(story).toContainEqual(['agent.left', { agent: 'bob', instance: 'bob-aaaaaa', reason: 'lease_expired' }]);
    expect(await agents.beat('ann-aaaaaa', LEASE)).toBe('lost');
    await pass(3000);
    expect(story).toContainEqual(['agent.left', { agent: 'ann', instance: 'ann-aaaaaa', reason: 'lease_expired' }]);
    await reaper.stop();
  });

  const outage = async (how: 'away' | 'readOnly'): Promise<void> => {
    const { agents, story, manager, pass, join } = aManagerRoom();
    const { reaper, faults } = manager();
    reaper.start();
    await join('ann');
    await join('bob');
    faults[how] = true;
    await pass(60_000);
    faults[how] = false;
    await pass(5000);
    expect(await agents.beat('ann-aaaaaa', LEASE)).toBe('renewed');
    await pass(3000);
    const left = story.filter((entry) => (entry as string[])[0] === 'agent.left');
    expect(left).toEqual([['agent.left', { agent: 'bob', instance: 'bob-aaaaaa', reason: 'lease_expired' }]]);
    expect(story.filter((entry) => (entry as string[])[0] === 'loop.failed')).toHaveLength(1);
    await reaper.stop();
  };
  it('allows time for heartbeats after a store outage', () => outage('away'));
  it('allows time for heartbeats after the store rejected writes', () => outage('readOnly'));

  it('clears the records of agents that have been gone for an hour', async () => {
    const { clock, agents, manager, pass, join } = aManagerRoom();
    const { reaper } = manager();
    reaper.start();
    await join('ann');
    await pass(LEASE + 1000);
    clock.advance(3_500_000);
    await pass(1000);
    expect(await agents.all()).toHaveLength(1);
    clock.advance(100_000);
    await pass(61_000);
    expect(await agents.all()).toEqual([]);
    await reaper.stop();
  });
});
