// The urgent tasks of a fan-out get the idle slots, wherever they stand in the run and however they are routed.

import { agent, capability } from '../../../../src/index.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';

const SLOTS = 3;

let world: ManualWorld;
beforeEach(async () => {
  world = await ManualWorld.open();
});
afterEach(() => world.close());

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
    const started: string[] = [];
    const work = capability('work').handle((_input, { priority, signal }) => {
      started.push(priority);
      return new Promise((resolve) => signal.addEventListener('abort', resolve));
    });
    await world.until(agent('ann', work, { concurrency: SLOTS, tags: ['eu'] }).start(client));
    await world.until(agent('ben', capability('plan').handle(() => null)).start(client));
    await world.advance(1000);
    const priorities = [...Array.from({ length: count }, () => 'P2' as const), 'P1', 'P0', 'P0'] as const;
    const tasks = priorities.map((priority, n) => ({ key: `t${n}`, capability: 'work', priority, after, ...route }));
    const submitted = await world.until(client.run({ tasks: [{ key: 'root', capability: 'plan' }, ...tasks] }));
    await world.advance(1000);
    expect(started.toSorted()).toEqual(['P0', 'P0', 'P1']);
    expect(submitted.tasks.at(-1)).toBe(`${submitted.id}.t${count + 2}`);
  });
});
