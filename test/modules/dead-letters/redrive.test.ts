// The redrive of a dead task in a run.

import { capability } from '../../../src/core/worker/capability.js';
import { VirtualWorld } from '../../core/virtual-world.js';

let fleet: VirtualWorld;
beforeEach(async () => {
  fleet = await VirtualWorld.open();
});
afterEach(() => fleet.close());

it('a redriven task runs again under its id, followed by its failed dependents', async () => {
  let healthy = false;
  const order: string[] = [];
  const work = capability('work').handle((_, context) => {
    if (!healthy) throw Object.assign(new Error('not now'), { retryable: false });
    order.push(context.key);
    return context.attempt;
  });
  await fleet.manager();
  await fleet.join('worker', work);
  const run = await fleet.client.run({
    tasks: [
      { key: 'a', capability: 'work' },
      { key: 'b', capability: 'work', after: ['a'] },
    ],
  });
  expect(await fleet.client.runOutcome(run.id)).toEqual({ run: run.id, status: 'failed' });
  healthy = true;
  const { taskCommands: manager } = fleet.client.instance;
  const answers = await Promise.all([1, 2].map(() => manager.redrive({ id: `${run.id}.a`, death: 1 })));
  expect(answers.map(({ outcome }) => outcome).sort()).toEqual(['redriven', 'superseded']);
  expect(await fleet.client.result(`${run.id}.b`)).toBe(1);
  expect(await fleet.client.result(`${run.id}.a`)).toBe(2);
  expect(order).toEqual(['a', 'b']);
  expect(await fleet.client.runOutcome(run.id)).toEqual({ run: run.id, status: 'completed' });
});
