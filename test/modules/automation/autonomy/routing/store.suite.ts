// Contract tests for every RoutingStore, together with the AgentStore that records the choices.

import type { AgentStore } from '../../../../../src/core/registry/store.js';
import type { TaskStore } from '../../../../../src/core/stores.js';
import type { RoutingStore } from '../../../../../src/modules/automation/autonomy/routing/redis-store.js';
import { EMPTY_STATS } from '../../../../../src/modules/automation/autonomy/routing/rules.js';
import { aCard } from '../../../../core/registry/store-world.js';
import { aContext, aTask } from '../../../../support/task-stage.js';

export interface RoutingWorld {
  readonly store: RoutingStore;
  readonly agents: AgentStore;
  readonly tasks: TaskStore;
  close(): Promise<void>;
}

const CAPABILITY = 'code-review';

export function testRoutingStore(make: () => Promise<RoutingWorld>): void {
  let world: RoutingWorld;
  beforeEach(async () => {
    world = await make();
    for (const agent of ['ann', 'bob'])
      await world.agents.join(aCard(agent, { capacity: 100 }), `${agent}-aaaaaa`, 'full', 60_000);
  });
  afterEach(() => world.close());

  const reserve = async (from: number, count: number): Promise<string[]> => {
    const taken: string[] = [];
    for (let i = from; i < from + count; i++) {
      await world.tasks.submit(aTask(`t${i}`, { capability: CAPABILITY, leastConnections: true }), aContext(), '');
      taken.push(((await world.agents.reserve(CAPABILITY, `t${i}`)) as { agent: string }).agent);
    }
    return taken;
  };
  const saveStats = (share: number | 'off', costs: Record<string, number>) =>
    world.store.saveStats(CAPABILITY, EMPTY_STATS, { share, costs: new Map(Object.entries(costs)) });

  it('records where tasks go while still routing by load', async () => {
    const { store } = world;
    const [first] = await reserve(0, 1);
    expect(await store.capabilities()).toEqual([CAPABILITY]);
    expect(await store.chosen(CAPABILITY)).toEqual([{ task: 't0', attempt: 1, agent: first }]);
    await saveStats(0, { ann: 10, bob: 1000 });
    expect((await reserve(1, 9)).filter((agent) => agent === 'bob').length).toBeGreaterThanOrEqual(4);
    const choices = await store.chosen(CAPABILITY);
    expect(choices.filter(({ cheapest }) => cheapest === 'ann')).toHaveLength(9);
    await store.forget(CAPABILITY, choices);
    expect(await store.chosen(CAPABILITY)).toEqual([]);
  });

  it('routes most tasks to the cheapest agent when enabled, and none when that agent is full', async () => {
    await saveStats(100, { ann: 10, bob: 1000 });
    expect(new Set(await reserve(0, 20))).toEqual(new Set(['ann']));
    await world.agents.join(aCard('ann', { capacity: 20 }), 'ann-aaaaaa', 'full', 60_000);
    expect(new Set(await reserve(20, 5))).toEqual(new Set(['bob']));
    await saveStats(0, { ann: 10, bob: 1000 });
    expect(await reserve(25, 1)).toEqual(['bob']);
  });

  it('routes by the value of a label, and a value that is new by load', async () => {
    const prefers = (agent: string) => ({ share: 100, costs: new Map([[agent, 10]]) });
    const values = new Map([['go 1.24', prefers('bob')]]);
    await world.store.saveStats(CAPABILITY, EMPTY_STATS, { ...prefers('ann'), byLabel: { label: 'language', values } });
    const agentsFor = async (kind: string, labels: Record<string, string>): Promise<Set<unknown>> => {
      const taken = new Set();
      for (let i = 0; i < 6; i++) {
        const task = aTask(`${kind}${i}`, { capability: CAPABILITY, leastConnections: true });
        await world.tasks.submit({ ...task, lineage: { labels } }, aContext(), '');
        taken.add(((await world.agents.reserve(CAPABILITY, task.id)) as { agent: string }).agent);
      }
      return taken;
    };
    expect(await agentsFor('go', { language: 'go 1.24' })).toEqual(new Set(['bob']));
    expect(await agentsFor('none', { team: 'go 1.24' })).toEqual(new Set(['ann']));
    expect(await agentsFor('new', { language: 'rust' })).toEqual(new Set(['ann', 'bob']));
  });

  it('prefers a slightly more expensive agent to a busy agent', async () => {
    await saveStats(100, { ann: 10, bob: 11 });
    expect(new Set(await reserve(0, 40))).toEqual(new Set(['ann', 'bob']));
  });

  it('records nothing when disabled, and at most 100 choices', async () => {
    await saveStats('off', {});
    await reserve(0, 2);
    expect(await world.store.chosen(CAPABILITY)).toEqual([]);
    await saveStats(0, {});
    await reserve(2, 110);
    expect(await world.store.chosen(CAPABILITY)).toHaveLength(100);
  });

  it('keeps statistics and modes until they are removed', async () => {
    const { store } = world;
    const stats = { ...EMPTY_STATS, used: true, at: 7 };
    await store.saveStats('build', stats, { share: 0, costs: new Map() });
    await store.setMode('build', { mode: 'shadow', by: 'ann' });
    expect([await store.stats(), await store.modes()]).toEqual([
      new Map([['build', stats]]),
      new Map([['build', { mode: 'shadow', by: 'ann' }]]),
    ]);
    await store.remove('build');
    await store.setMode('build', undefined);
    expect([await store.stats(), await store.modes()]).toEqual([new Map(), new Map()]);
  });
}
