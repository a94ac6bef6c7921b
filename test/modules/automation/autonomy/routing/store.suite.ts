// Contract tests for every RoutingStore, together with the picks that record the choices.

import type { NewTask } from '../../../../../src/core/queue/submit/store.js';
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

  /** Submits a task, and lets both agents ask for it. Resolves to the one that gets it. */
  const run = async (id: string, over: Partial<NewTask> = {}): Promise<string> => {
    await world.tasks.submit(aTask(id, { capability: CAPABILITY, leastConnections: true, ...over }), aContext(), '');
    const request = { kind: 'new', priority: 2, capabilities: [CAPABILITY] } as const;
    for (const agent of ['bob', 'ann']) {
      if ((await world.tasks.pick({ ...request, agent, holder: `${agent}-aaaaaa` })).task !== undefined) return agent;
    }
    return 'nobody';
  };
  const place = async (from: number, count: number): Promise<string[]> => {
    const taken: string[] = [];
    for (let i = from; i < from + count; i++) taken.push(await run(`t${i}`));
    return taken;
  };
  const saveStats = (share: number | 'off', costs: Record<string, number>) =>
    world.store.saveStats(CAPABILITY, EMPTY_STATS, { share, costs: new Map(Object.entries(costs)) });

  it('records where tasks go while still routing by load', async () => {
    const { store } = world;
    const [first] = await place(0, 1);
    expect(await store.capabilities()).toEqual([CAPABILITY]);
    expect(await store.chosen(CAPABILITY)).toEqual([{ task: 't0', attempt: 1, agent: first }]);
    await saveStats(0, { ann: 10, bob: 1000 });
    expect((await place(1, 9)).filter((agent) => agent === 'bob').length).toBeGreaterThanOrEqual(4);
    const choices = await store.chosen(CAPABILITY);
    expect(choices.filter(({ cheapest }) => cheapest === 'ann')).toHaveLength(9);
    await store.forget(CAPABILITY, choices);
    expect(await store.chosen(CAPABILITY)).toEqual([]);
  });

  it('routes most tasks to the cheapest agent when enabled, and none when that agent is full', async () => {
    await saveStats(100, { ann: 10, bob: 1000 });
    expect(new Set(await place(0, 20))).toEqual(new Set(['ann']));
    await world.agents.join(aCard('ann', { capacity: 20 }), 'ann-aaaaaa', 'full', 60_000);
    expect(new Set(await place(20, 5))).toEqual(new Set(['bob']));
    await saveStats(0, { ann: 10, bob: 1000 });
    expect(await place(25, 1)).toEqual(['bob']);
  });

  it('routes by the value of a label, and a value that is new by load', async () => {
    const prefers = (agent: string) => ({ share: 100, costs: new Map([[agent, 10]]) });
    const values = new Map([['go 1.24', prefers('bob')]]);
    await world.store.saveStats(CAPABILITY, EMPTY_STATS, { ...prefers('ann'), byLabel: { label: 'language', values } });
    const agentsFor = async (kind: string, labels: Record<string, string>): Promise<Set<unknown>> => {
      const taken = new Set();
      for (let i = 0; i < 6; i++) taken.add(await run(`${kind}${i}`, { lineage: { labels } }));
      return taken;
    };
    expect(await agentsFor('go', { language: 'go 1.24' })).toEqual(new Set(['bob']));
    expect(await agentsFor('none', { team: 'go 1.24' })).toEqual(new Set(['ann']));
    expect(await agentsFor('new', { language: 'rust' })).toEqual(new Set(['ann', 'bob']));
  });

  it('prefers a slightly more expensive agent to a busy agent', async () => {
    await saveStats(100, { ann: 10, bob: 11 });
    expect(new Set(await place(0, 40))).toEqual(new Set(['ann', 'bob']));
  });

  it('records nothing when disabled, and at most 100 choices', async () => {
    await saveStats('off', {});
    await place(0, 2);
    expect(await world.store.chosen(CAPABILITY)).toEqual([]);
    await saveStats(0, {});
    await place(2, 110);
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
