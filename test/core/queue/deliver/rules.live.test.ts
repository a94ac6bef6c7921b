// Every way of starting a task applies the same rules about the agent. Both stores run on a manual clock.

import { MemoryWorld, portsOf } from '../../../../src/app/memory-stores.js';
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { BreakerStore } from '../../../../src/core/policies/breakers/redis-store.js';
import type { NewTask } from '../../../../src/core/queue/submit/store.js';
import type { Grant } from '../../../../src/core/queue/task/store-types.js';
import { RedisAgentStore } from '../../../../src/core/registry/redis-store.js';
import { liveTasks } from '../../../support/live-tasks.js';
import { AVOID_MS, LAST_AVOID_MS } from '../../../support/script-constants.js';
import { aContext, aTask } from '../../../support/task-stage.js';
import { RULES } from '../../policies/breakers/store.suite.js';
import { aCapability, aCard } from '../../registry/store-world.js';

const [ANN, BOB] = ['ann-aaaaaa', 'bob-aaaaaa'];
const LEASE_MS = 60_000;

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

/** Each resolves to whether 'ann' gets the ready task 't'. */
const PATHS = {
  claim: async ({ tasks }: Stores) =>
    (await tasks.claim({ id: 't', holder: ANN, redelivered: false })).outcome === 'granted',
  async pick({ tasks, agents }: Stores) {
    await agents.reserve('build', 't');
    const request = { holder: ANN, agent: 'ann', kind: 'started', priority: 2, capabilities: ['build'] } as const;
    return (await tasks.pick(request)) !== undefined;
  },
  assign: async ({ tasks }: Stores) => (await tasks.held(ANN)).includes('t'),
  reserve: async ({ agents }: Stores) => 'agent' in (await agents.reserve('build', 't')),
};
type Path = keyof typeof PATHS;
const ALL = Object.keys(PATHS) as Path[];

interface Row {
  readonly task?: Partial<NewTask>;
  /** Where the first attempt fails. Default: on 'bob', which is full afterwards. */
  readonly failsOn?: string;
  readonly before?: (stores: Stores) => Promise<unknown>;
  readonly failsTwice?: true;
  readonly waitMs?: number;
  readonly gets: readonly Path[];
}

const stall = ({ agents }: Stores) => agents.beat(ANN, LEASE_MS, 3000);
const sicken = ({ agents }: Stores) => agents.setHealth('ann', 'unhealthy');
const ROWS: Record<string, Row> = {
  'is free': { gets: ALL },
  'has the tag': { task: { requires: 'eu' }, gets: ALL },
  'lacks the tag': { task: { requires: 'gpu' }, gets: [] },
  'is not the addressee': { task: { assignedTo: 'bob' }, gets: [] },
  'is draining': { before: ({ agents }) => agents.setDraining('ann', true), gets: [] },
  'is stalled': { before: stall, gets: ['claim', 'pick'] },
  'was stalled': { before: (stores) => stall(stores).then(() => stores.agents.beat(ANN, LEASE_MS)), gets: ALL },
  'has no lease': { before: ({ agents }) => agents.beat(ANN, 0), gets: ['claim', 'pick'] },
  'is unhealthy': { before: sicken, gets: ALL },
  'is unhealthy, for least-connections': { task: { leastConnections: true }, before: sicken, gets: [] },
  'has an open breaker': {
    before: ({ breakers }) => breakers.open('build@ann', { by: 'test', reason: 'test', rules: RULES }),
    gets: ['claim'],
  },
  'has failed the task': { failsOn: ANN, gets: [] },
  'has failed the task, on a route': { task: { requires: 'eu' }, failsOn: ANN, gets: [] },
  'has failed the task, which has waited since': { failsOn: ANN, waitMs: AVOID_MS, gets: ['claim', 'pick', 'reserve'] },
  'would get the last attempt': { failsOn: ANN, failsTwice: true, waitMs: LAST_AVOID_MS - 1, gets: [] },
  'would get the last attempt, which has waited': {
    failsOn: ANN,
    failsTwice: true,
    waitMs: LAST_AVOID_MS,
    gets: ['claim', 'pick', 'reserve'],
  },
  'has failed the task, beside a draining peer': {
    failsOn: ANN,
    before: ({ agents }) => agents.setDraining('bob', true),
    gets: ALL,
  },
};

async function gets(
  stores: Stores,
  path: Path,
  { task, failsOn = BOB, failsTwice, before, waitMs = 0 }: Row,
): Promise<boolean> {
  const { tasks, agents, clock } = stores;
  for (const [agent, instance, tags] of [
    ['ann', ANN, ['eu']],
    ['bob', BOB, ['eu', 'gpu']],
  ] as const) {
    await agents.join(
      aCard(agent, { capabilities: [aCapability('build')], capacity: 1, tags: [...tags] }),
      instance,
      'full',
      LEASE_MS,
    );
    await tasks.setOpenings({ agent, instance, capabilities: [{ name: 'build', slots: 1, urgent: 1 }] });
  }
  // With a limit, a retry waits in the store instead of the broker, and so can take every path.
  const { token } = await start(stores, failsOn, aTask('t', { ...task, limit: 'any' }));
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
  // A task on a route is listed only while its agents are full.
  if (path === 'pick') await start(stores, ANN, aTask('ending'));
  await before?.(stores);
  clock.advance(100);
  await tasks.release(10, path === 'assign');
  clock.advance(waitMs);
  return PATHS[path](stores);
}

describe.each(Object.entries(STORES))('in %s', (_, open) => {
  it('a route keeps its order during a pause', async () => {
    const { tasks, agents, clock, close } = await open();
    for (const id of ['a', 'b', 'c']) {
      await tasks.submit(aTask(id, { leastConnections: true }), aContext(), '');
      await agents.reserve('build', id);
    }
    await agents.setPaused('build', true);
    clock.advance(1000);
    await tasks.due(10);
    await agents.setPaused('build', false);
    const picked = await tasks.pick({
      holder: ANN,
      agent: 'ann',
      kind: 'addressed',
      priority: 2,
      capabilities: ['build'],
    });
    await close();
    expect(picked?.task.id).toBe('a');
  });

  it.each([
    ['waits for a full peer', { hasPeer: true }, { none: 'listed' }],
    ['waits for a full peer, although its agent has restarted', { hasPeer: true, restarts: true }, { none: 'listed' }],
    ['returns to its agent if the message was lost', { hasPeer: true, isLost: true }, { agent: 'ann' }],
    ['returns to a sole agent', {}, { agent: 'ann' }],
  ])('a task whose reservation has expired %s', async (_, given: Record<string, boolean>, expected) => {
    const stores = await open();
    const { tasks, agents, close } = stores;
    const join = (agent: string, instance: string) =>
      agents.join(aCard(agent, { capabilities: [aCapability('build')], capacity: 1 }), instance, 'full', LEASE_MS);
    await join('ann', ANN);
    if (given.hasPeer) {
      await join('bob', BOB);
      await start(stores, BOB, aTask('long'));
    }
    await tasks.submit(aTask('t', { leastConnections: true }), aContext(), '');
    const answers = [await agents.reserve('build', 't')];
    if (given.restarts) {
      await agents.leave('ann', ANN, 'stopped');
      await join('ann', 'ann-bbbbbb');
    }
    answers.push(await agents.reserve('build', 't', given.isLost));
    answers.push(await agents.reserve('build', 't', given.isLost));
    await close();
    expect(answers).toEqual([{ agent: 'ann' }, expected, { agent: 'ann' }]);
  });

  it('a listed task prefers a busier agent to the one that let its reservation expire', async () => {
    const stores = await open();
    const { tasks, agents, close } = stores;
    const card = (agent: string) => aCard(agent, { capabilities: [aCapability('build')], capacity: 2 });
    await agents.join(card('ann'), ANN, 'full', LEASE_MS);
    await agents.join(card('bob'), BOB, 'full', LEASE_MS);
    await start(stores, BOB, aTask('long'));
    const { token } = await start(stores, BOB, aTask('short'));
    await tasks.submit(aTask('t', { leastConnections: true }), aContext(), '');
    const answers = [await agents.reserve('build', 't'), await agents.reserve('build', 't')];
    await tasks.settle({ id: 'short', token, holder: BOB, verdict: { do: 'complete', output: '1' } });
    answers.push(await agents.reserve('build', 't'));
    await close();
    expect(answers).toEqual([{ agent: 'ann' }, { none: 'listed' }, { agent: 'bob' }]);
  });

  it('a task does not return to any agent that let a reservation expire', async () => {
    const stores = await open();
    const { tasks, agents, close } = stores;
    for (const agent of ['ann', 'bob', 'cid', 'dan'])
      await agents.join(
        aCard(agent, { capabilities: [aCapability('build')], capacity: 2 }),
        `${agent}-aaaaaa`,
        'full',
        LEASE_MS,
      );
    await start(stores, 'dan-aaaaaa', aTask('long'));
    await tasks.submit(aTask('t', { leastConnections: true }), aContext(), '');
    const chosen = [];
    for (let n = 0; n < 4; n++) chosen.push(((await agents.reserve('build', 't')) as { agent: string }).agent);
    await close();
    expect([chosen.slice(0, 3).sort(), chosen[3]]).toEqual([['ann', 'bob', 'cid'], 'dan']);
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
