// Every way of starting a task applies the same rules about the agent. Both stores run on a manual clock.

import { MemoryWorld, portsOf } from '../../../../src/app/memory-stores.js';
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { BreakerStore } from '../../../../src/core/policies/breakers/redis-store.js';
import type { NewTask } from '../../../../src/core/queue/submit/store.js';
import type { Grant } from '../../../../src/core/queue/task/store-types.js';
import { RedisAgentStore } from '../../../../src/core/registry/redis-store.js';
import { liveTasks } from '../../../support/live-tasks.js';
import { AVOID_MS, LAST_AVOID_MS, LIST_CHECK_MS } from '../../../support/script-constants.js';
import { aContext, aTask } from '../../../support/task-stage.js';
import { RULES } from '../../policies/breakers/store.suite.js';
import { aCapability, aCard } from '../../registry/store-world.js';

const [ANN, BOB] = ['ann-aaaaaa', 'bob-aaaaaa'];
const BUS_ANN = 'bus:ann';
const LEASE_MS = 120_000;

const STORES = {
  async memory() {
    const clock = new ManualClock();
    const { tasks, agents, breakers, close } = portsOf(new MemoryWorld({ clock }));
    return { tasks, agents, breakers, clock, close };
  },
  async Redis() {
    const { store: tasks, redis, keys, clock, connect, close } = await liveTasks();
    const args = [redis, await connect('changes'), keys, { now: () => clock.now() }] as const;
    return { tasks, agents: new RedisAgentStore(...args), breakers: new BreakerStore(...args), clock, close };
  },
};
type Stores = Awaited<ReturnType<typeof STORES.memory>>;

async function start({ tasks }: Stores, holder: string, task: NewTask): Promise<Grant> {
  await tasks.submit(task, aContext(), '');
  const answer = await tasks.claim({ id: task.id, holder, redelivered: false });
  expect(answer.outcome).toBe('granted');
  return answer as Grant;
}

const PICK = { agent: 'ann', priority: 2, capabilities: ['build'] } as const;

/** Each resolves to whether 'ann' gets the listed task 't'. */
const PATHS = {
  claim: async ({ tasks }: Stores) =>
    (await tasks.claim({ id: 't', holder: ANN, redelivered: false })).outcome === 'granted',
  pick: async ({ tasks }: Stores) => (await tasks.pick({ ...PICK, holder: ANN, kind: 'started' })).task !== undefined,
  assign: async ({ tasks }: Stores) => (await tasks.held(ANN)).includes('t'),
  /** On this path 'ann' is a bus-only agent. */
  async handOver({ tasks, clock }: Stores) {
    clock.advance(LIST_CHECK_MS);
    return (await tasks.due(10)).some(({ task }) => task.id === 't' && !task.isListed);
  },
};
type Path = keyof typeof PATHS;
const ALL = Object.keys(PATHS) as Path[];

interface Row {
  readonly task?: Partial<NewTask>;
  /** Otherwise the first attempt fails on 'bob', which is full afterwards. */
  readonly failsOnAnn?: true;
  readonly before?: (stores: Stores, ann: string) => Promise<unknown>;
  readonly failsTwice?: true;
  readonly waitMs?: number;
  readonly gets: readonly Path[];
}

const stall = ({ agents }: Stores, ann: string) => agents.beat(ann, LEASE_MS, 3000);
const sicken = ({ agents }: Stores) => agents.setHealth('ann', 'unhealthy');
const ROWS: Record<string, Row> = {
  'is free': { gets: ALL },
  'has the tag': { task: { requires: 'eu' }, gets: ALL },
  'lacks the tag': { task: { requires: 'gpu' }, gets: [] },
  'is not the addressee': { task: { assignedTo: 'bob' }, gets: [] },
  'is draining': { before: ({ agents }) => agents.setDraining('ann', true), gets: [] },
  'is stalled': { before: stall, gets: ['claim', 'pick'] },
  'was stalled': {
    before: (stores, ann) => stall(stores, ann).then(() => stores.agents.beat(ann, LEASE_MS)),
    gets: ALL,
  },
  'has no lease': { before: ({ agents }, ann) => agents.beat(ann, 0), gets: ['claim', 'pick'] },
  'is unhealthy': { before: sicken, gets: ALL },
  'is unhealthy, for least-connections': { task: { leastConnections: true }, before: sicken, gets: [] },
  'has an open breaker': {
    before: ({ breakers }) => breakers.open('build@ann', { by: 'test', reason: 'test', rules: RULES }),
    gets: ['claim'],
  },
  'has failed the task': { failsOnAnn: true, gets: [] },
  'has failed the task, on a route': { task: { requires: 'eu' }, failsOnAnn: true, gets: [] },
  'has failed the task, which has waited since': {
    failsOnAnn: true,
    waitMs: AVOID_MS,
    gets: ['claim', 'pick', 'handOver'],
  },
  'would get the last attempt': {
    failsOnAnn: true,
    failsTwice: true,
    waitMs: LAST_AVOID_MS - LIST_CHECK_MS - 1,
    gets: [],
  },
  'would get the last attempt, which has waited': {
    failsOnAnn: true,
    failsTwice: true,
    waitMs: LAST_AVOID_MS,
    gets: ['claim', 'pick', 'handOver'],
  },
  'has failed the task, beside a draining peer': {
    failsOnAnn: true,
    before: ({ agents }) => agents.setDraining('bob', true),
    gets: ALL,
  },
};

async function gets(
  stores: Stores,
  path: Path,
  { task, failsOnAnn, failsTwice, before, waitMs = 0 }: Row,
): Promise<boolean> {
  const { tasks, agents, clock } = stores;
  const ann = path === 'handOver' ? BUS_ANN : ANN;
  const failsOn = failsOnAnn ? ann : BOB;
  for (const [agent, instance, tags] of [
    ['ann', ann, ['eu']],
    ['bob', BOB, ['eu', 'gpu']],
  ] as const) {
    await agents.join(
      aCard(agent, { capabilities: [aCapability('build')], capacity: 1, tags: [...tags] }),
      instance,
      instance === BUS_ANN ? 'bus' : 'full',
      LEASE_MS,
    );
    await tasks.setOpenings({ instance, capabilities: [{ name: 'build', slots: 1, urgent: 1 }] });
  }
  // A retry is listed, and so can take every path.
  const { token } = await start(stores, failsOn, aTask('t', task));
  const verdict = { do: 'retry', afterMs: 100, error: { code: 'ENOSPC', message: 'No space left.' } } as const;
  await tasks.settle({ id: 't', token, holder: failsOn, verdict });
  if (failsTwice) {
    clock.advance(100);
    await tasks.release(10, false);
    clock.advance(AVOID_MS);
    const second = (await tasks.claim({ id: 't', holder: failsOn, redelivered: false })) as Grant;
    await tasks.settle({ ...second, holder: failsOn, verdict });
  }
  await start(stores, BOB, aTask('long'));
  await before?.(stores, ann);
  clock.advance(100);
  await tasks.release(10, path === 'assign');
  clock.advance(waitMs);
  return PATHS[path](stores);
}

describe.each(Object.entries(STORES))('in %s', (_, open) => {
  it('a route keeps its order during a pause', async () => {
    const { tasks, agents, clock, close } = await open();
    for (const id of ['a', 'b', 'c']) await tasks.submit(aTask(id, { leastConnections: true }), aContext(), '');
    await agents.setPaused('build', true);
    clock.advance(1000);
    await tasks.due(10);
    await agents.setPaused('build', false);
    const picked = await tasks.pick({ ...PICK, holder: ANN, kind: 'new' });
    await close();
    expect(picked.task?.id).toBe('a');
  });

  it.each(Object.entries(ROWS))('an agent that %s', async (_, row) => {
    const granted: Path[] = [];
    for (const path of ALL) {
      const stores = await open();
      if (await gets(stores, path, row).finally(() => stores.close())) granted.push(path);
    }
    expect(granted).toEqual(row.gets);
  });
});
