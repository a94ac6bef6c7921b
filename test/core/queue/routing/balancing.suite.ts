// Contract tests for least-connections: which agent the store notifies of a listed task, and which agent may pick it.

import { LEAVE_MS, LIST_CHECK_MS } from '../../../support/script-constants.js';
import { aCapability, openAll } from '../../registry/store-world.js';
import { BALANCED, type Fleet, LEASE_MS } from './fleet.js';

const names = (letter: string, count: number): string[] => Array.from({ length: count }, (_, n) => `${letter}${n}`);

/** Ways in which the idle agent 'ann' stops being a candidate. */
const UNFIT: Record<string, (fleet: Fleet) => Promise<unknown>> = {
  'is draining': ({ agents }) => agents.setDraining('ann', true),
  'is unhealthy': ({ agents }) => agents.setHealth('ann', 'unhealthy'),
  'is stalled': ({ agents }) => agents.beat('ann-aaaaaa', LEASE_MS, 3000),
  'has no lease': ({ agents }) => agents.beat('ann-aaaaaa', 0),
  'has died': ({ agents }) => agents.leave('ann', 'ann-aaaaaa', 'lease_expired'),
  'has stopped': ({ agents }) => agents.leave('ann', 'ann-aaaaaa', 'stopped'),
  'has an open breaker': ({ breakers }) => openAll(breakers, ['build@ann'], 5000),
  'no longer offers the capability': (fleet) => fleet.join('ann', { capabilities: [aCapability('deploy')] }),
};

export function testBalancing(fleet: () => Fleet): void {
  /** Lets the notified agents pick, as long as they have free slots and get tasks, until nobody is notified. */
  async function work(capacityOf: (agent: string) => number): Promise<void> {
    const loads = await fleet().loads();
    for (let agents = await fleet().notified(); agents.length > 0; agents = await fleet().notified()) {
      await Promise.all(
        agents.map(async (agent) => {
          while (loads[agent]! < capacityOf(agent) && (await fleet().pick(agent)) !== undefined) loads[agent]!++;
        }),
      );
    }
  }

  describe('a least-connections task', () => {
    it('goes to the agent with the lowest load relative to its capacity', async () => {
      await fleet().join('small', { capacity: 2 }, 1);
      await fleet().join('large', { capacity: 10 }, 4);
      expect(await fleet().offer('t')).toEqual(['large']);
      expect([await fleet().pick('small'), await fleet().pick('large')]).toEqual([undefined, 't']);
    });

    it('is not left to a full agent', async () => {
      await fleet().join('ann', { capacity: 1 }, 1);
      await fleet().join('bob', { capacity: 10 }, 9);
      expect(await fleet().offer('t')).toEqual(['bob']);
      expect(await fleet().pick('bob')).toBe('t');
    });

    it('goes to a random one of equally loaded agents', async () => {
      const agents = names('n', 4);
      for (const agent of agents) await fleet().join(agent);
      const chosen: string[] = [];
      for (const id of names('t', 40)) {
        const [agent, ...others] = await fleet().offer(id);
        expect([await fleet().pick(agent!), others]).toEqual([id, []]);
        await fleet().settle(agent!, id);
        chosen.push(agent!);
      }
      // Each agent is missed with a probability of 1e-5.
      expect([...new Set(chosen)].sort()).toEqual(agents);
    });

    it.each(Object.entries(UNFIT))('passes over an idle agent that %s', async (_, change) => {
      await fleet().join('ann');
      await fleet().join('bob', {}, 1);
      await change(fleet());
      expect(await fleet().offer('t')).toEqual(['bob']);
      expect(await fleet().pick('bob')).toBe('t');
    });

    it.each<[string, (fleet: Fleet) => Promise<unknown>]>([
      ['is degraded', ({ agents }) => agents.setHealth('ann', 'degraded')],
      ['was draining', ({ agents }) => agents.setDraining('ann', true).then(() => agents.setDraining('ann', false))],
      ['has a breaker that may be probed', (f) => openAll(f.breakers, ['build@ann'], 5000).then(() => f.pass(5000))],
      ['has an open breaker for another capability', ({ breakers }) => openAll(breakers, ['deploy@ann'], 5000)],
    ])('goes to an idle agent that %s', async (_, change) => {
      await fleet().join('ann');
      await fleet().join('bob', {}, 1);
      await change(fleet());
      expect(await fleet().offer('t')).toEqual(['ann']);
      expect([await fleet().pick('bob'), await fleet().pick('ann')]).toEqual([undefined, 't']);
    });

    it.each(['bus', 'http'] as const)('passes over a %s agent while its second heartbeat is late', async (kind) => {
      await fleet().join('ann', {}, 0, kind);
      await fleet().join('bob', { capacity: 9 }, 1);
      fleet().pass(50_000);
      await fleet().submit('t', BALANCED);
      expect(await fleet().pick('bob')).toBe('t');
      await fleet().agents.beat(fleet().instanceOf('ann'), LEASE_MS);
      await fleet().submit('u', BALANCED);
      expect(await fleet().pick('bob')).toBeUndefined();
    });

    it('counts lent slots as free, since subtasks may need them', async () => {
      await fleet().join('ann', { capacity: 2 }, 2);
      await fleet().join('bob', { capacity: 4 }, 3);
      await fleet().agents.setLent('ann-aaaaaa', 1);
      expect(await fleet().offer('t')).toEqual(['ann']);
      expect(await fleet().pick('bob')).toBeUndefined();
      await fleet().agents.setLent('ann-aaaaaa', 0);
      expect(await fleet().pick('bob')).toBe('t');
    });

    it('counts a slot that is reserved for P0 as free only if it is P0', async () => {
      await fleet().join('ann', { capacity: 4, reserve_p0: 2 }, 2);
      await fleet().join('bob', { capacity: 8 }, 6);
      expect(await fleet().offer('t')).toEqual(['bob']);
      expect(await fleet().pick('bob')).toBe('t');
      await fleet().submit('urgent', { ...BALANCED, priority: 0 });
      const picks = [await fleet().pick('bob', { priority: 0 }), await fleet().pick('ann', { priority: 0 })];
      expect(picks).toEqual([undefined, 'urgent']);
    });

    it('is left only to an agent with its tags', async () => {
      await fleet().join('ann');
      await fleet().join('bob', { tags: ['gpu'] }, 1);
      expect(await fleet().offer('t', { requires: 'gpu' })).toEqual(['bob']);
      expect([await fleet().pick('ann'), await fleet().pick('bob')]).toEqual([undefined, 't']);
    });

    it('goes to a busier agent if the best one does not pick it in time', async () => {
      await fleet().join('ann');
      await fleet().join('bob', {}, 1);
      await fleet().offer('t');
      fleet().pass(LEAVE_MS - 1);
      await fleet().tasks.due(10);
      expect(await fleet().pick('bob')).toBeUndefined();
      expect(await fleet().notified()).toEqual(['ann']);
      fleet().pass(LIST_CHECK_MS);
      await fleet().tasks.due(10);
      expect(await fleet().notified()).toEqual(['ann', 'bob']);
      expect(await fleet().pick('bob')).toBe('t');
    });

    it('waits for an agent of its capability', async () => {
      await fleet().join('ann', { capabilities: [aCapability('deploy')] });
      expect(await fleet().offer('t')).toEqual([]);
      await fleet().join('bob');
      fleet().pass(LIST_CHECK_MS);
      await fleet().tasks.due(10);
      expect(await fleet().notified()).toEqual(['bob']);
    });

    it.each<[string, (fleet: Fleet) => Promise<unknown>, (fleet: Fleet) => Promise<unknown>]>([
      ['is paused', ({ agents }) => agents.setPaused('build', true), ({ agents }) => agents.setPaused('build', false)],
      ['has an open breaker', (f) => openAll(f.breakers, ['capability:build'], 5000), async () => undefined],
    ])('does not start while its capability %s', async (_, close, open) => {
      await fleet().join('ann');
      await fleet().submit('before', BALANCED);
      await close(fleet());
      expect(await fleet().offer('after')).toEqual([]);
      expect(await fleet().pick('ann')).toBeUndefined();
      await open(fleet());
      fleet().pass(5000);
      await fleet().tasks.release(10);
      expect(await fleet().notified()).toEqual(['ann']);
      expect(await fleet().pick('ann')).toBeDefined();
    });

    it('finds the one free agent in a fleet that is larger than a sample', async () => {
      await Promise.all(names('n', 100).map((agent) => fleet().join(agent, { capacity: 1 }, agent === 'n41' ? 0 : 1)));
      for (const id of names('t', 5)) {
        expect(await fleet().offer(id)).toEqual(['n41']);
        expect(await fleet().pick('n41')).toBe(id);
        await fleet().settle('n41', id);
      }
    });
  });

  describe('least-connections tasks', () => {
    const submitAll = (ids: readonly string[]) => Promise.all(ids.map((id) => fleet().submit(id, BALANCED)));
    const capacityOf = (agent: string) => Number(agent.slice(1));

    it('are not left to peers that lack room for all of them', async () => {
      await fleet().join('ann', { capacity: 4 });
      await fleet().join('bob', { capacity: 4 }, 2);
      await submitAll(['a', 'b', 'c']);
      expect(await fleet().pick('bob')).toBe('a');
      expect(await fleet().pick('bob')).toBeUndefined();
    });

    it.each([1, 7])('are spread in proportion to capacity when they arrive %i at a time', async (size) => {
      for (const agent of ['n2', 'n4', 'n8', 'n14']) await fleet().join(agent, { capacity: capacityOf(agent) });
      for (const ids of names('t', 14 / size).map((id) => names(`${id}-`, size))) {
        await submitAll(ids);
        await work(capacityOf);
      }
      const loads = await fleet().loads();
      expect(Object.values(loads).reduce((sum, load) => sum + load)).toBe(14);
      for (const [agent, load] of Object.entries(loads))
        expect(Math.abs(load - capacityOf(agent) / 2)).toBeLessThanOrEqual(size === 1 ? 0 : 1);
    });

    it('leave no slot free, even in a fleet that is larger than a sample', async () => {
      const capacity = (agent: string) => (capacityOf(agent) % 3) + 1;
      await Promise.all(names('n', 45).map((agent) => fleet().join(agent, { capacity: capacity(agent) })));
      await submitAll(names('t', 100));
      await work(capacity);
      fleet().pass(LIST_CHECK_MS);
      await fleet().tasks.due(10);
      await work(capacity);
      expect(await fleet().loads()).toEqual(
        Object.fromEntries(names('n', 45).map((agent) => [agent, capacity(agent)])),
      );
    });

    it('are spread evenly over a fleet that is larger than a sample', async () => {
      await Promise.all(names('n', 40).map((agent) => fleet().join(agent, { capacity: 10 })));
      for (const round of names('t', 6)) {
        await submitAll(names(`${round}-`, 20));
        await work(() => 10);
      }
      // The average is 3.
      const loads = Object.values(await fleet().loads());
      expect(loads.filter((load) => load < 2 || load > 4)).toEqual([]);
    });

    it('are granted once each under concurrent picks', async () => {
      const agents = names('n', 4);
      for (const agent of agents) await fleet().join(agent, { capacity: 100 });
      const stores = await Promise.all(agents.map(() => fleet().live.another()));
      await submitAll(names('t', 30));
      fleet().pass(LEAVE_MS);
      const picks = Array.from({ length: 100 }, (_, n) => fleet().pick(agents[n % 4]!, {}, stores[n % 4]));
      const picked = (await Promise.all(picks)).filter((id) => id !== undefined);
      expect(picked.sort()).toEqual(names('t', 30).sort());
    });
  });
}
