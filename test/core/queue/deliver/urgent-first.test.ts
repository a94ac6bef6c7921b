// The urgent tasks of a fan-out get the idle slots, wherever they stand in the run and however they are routed.

import type { Offer } from '../../../../src/core/worker/capability.js';
import { agent, capability, workflow } from '../../../../src/index.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';

const SLOTS = 3;

let world: ManualWorld;
beforeEach(async () => {
  world = await ManualWorld.open();
});
afterEach(() => world.close());

/** Resolves to the classes of the tasks that take the slots of 'ann'. */
async function startAgents(plan: Offer = capability('plan').handle(() => null)): Promise<string[]> {
  const started: string[] = [];
  const work = capability('work').handle((_input, { priority, signal }) => {
    started.push(priority);
    return new Promise((resolve) => signal.addEventListener('abort', resolve));
  });
  await world.until(agent('ann', work, { concurrency: SLOTS, tags: ['eu'] }).start(world.client));
  await world.until(agent('ben', plan).start(world.client));
  await world.advance(1000);
  return started;
}

it.each([{}, { requires: ['eu'] }, { route: 'least-connections' as const }])(
  'the urgent tasks of a workflow start first, with the options %j',
  async (route) => {
    const started = await startAgents(
      workflow('plan', (_, flow) =>
        Promise.all([
          ...[1, 2, 3, 4, 5].map((n) => flow.task(`low ${n}`, 'work', {}, { priority: 'P3' })),
          ...[1, 2].map((n) => flow.task(`urgent ${n}`, 'work', {}, { priority: 'P0', ...route })),
        ]),
      ),
    );
    await world.until(world.client.submit('plan', {}));
    await world.advance(1000);
    expect(started.toSorted()).toEqual(['P0', 'P0', 'P3']);
  },
);

describe.each([
  ['without a route', {}],
  ['with a tag', { requires: ['eu'] }],
  ['routed by load', { route: 'least-connections' }],
  ['with an address', { assigned_to: 'ann' }],
] as const)('tasks %s', (_, route) => {
  it.each([
    ['a few initial tasks', 8, []],
    ['a few dependents', 8, ['root']],
    ['more initial tasks than one call releases', 300, []],
    ['more dependents than one call stores', 520, ['root']],
  ])('start by class among %s', async (_name, count, after) => {
    const { client } = world;
    const started = await startAgents();
    const priorities = [...Array.from({ length: count }, () => 'P2' as const), 'P1', 'P0', 'P0'] as const;
    const tasks = priorities.map((priority, n) => ({ key: `t${n}`, capability: 'work', priority, after, ...route }));
    const submitted = await world.until(client.run({ tasks: [{ key: 'root', capability: 'plan' }, ...tasks] }));
    await world.advance(1000);
    expect(started.toSorted()).toEqual(['P0', 'P0', 'P1']);
    expect(submitted.tasks.at(-1)).toBe(`${submitted.id}.t${count + 2}`);
  });
});
