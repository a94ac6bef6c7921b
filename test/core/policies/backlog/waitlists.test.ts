// A repair reports the published work that no manager has stored.

import { capability } from '../../../../src/index.js';
import { VirtualWorld } from '../../virtual-world.js';
import { publish } from './waitlists.suite.js';

let w: VirtualWorld;
let ran: string[];
beforeEach(async () => {
  ran = [];
  w = await VirtualWorld.open();
});
afterEach(() => w.close());

const job = capability('job').handle((_, { id }) => void ran.push(id));
const _tasks = () => w.client.instance.ports.tasks;

it('reports the tasks that no manager has stored, and waits for a manager that is storing them', async () => {
  await (await w.join('ann', job)).stop();
  await w.manager();
  await w.stopManagers();
  const names = Array.from({ length: 1500 }, (_, n) => `t${n}`);
  await publish(w.client, names);
  expect(await w.client.backlog.cancel({ capability: 'job' })).toMatchObject({ changed: 0, unstored: 1500 });

  await w.manager();
  const report = await w.client.backlog.cancel({ capability: 'job' });
  expect([report.changed, report.unstored]).toEqual([1500, undefined]);
});

it('reports the published runs that no manager has stored', async () => {
  await w.manager();
  await w.stopManagers();
  const body = Buffer.from(JSON.stringify({ tasks: [{ capability: 'job' }] }));
  await w.client.instance.ports.bus.publish({ exchange: `${w.prefix}.submit`, routingKey: 'run', body });
  expect(await w.client.backlog.cancel({ capability: 'job' })).toMatchObject({ changed: 0, unstored: 1 });
});
