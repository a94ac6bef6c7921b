// A change by id finds a task that RabbitMQ has confirmed and that no process has stored yet.

import type { Client } from '../../../src/app/client/client.js';
import { capability } from '../../../src/index.js';
import { DeployedWorld } from '../../support/deployed-world.js';

const BURST = 600;

let world: DeployedWorld;
let app: Client;
beforeAll(async () => {
  world = await DeployedWorld.open();
  app = await world.connect();
  await (await world.join('ann', [capability('work').handle(() => null)])).stop();
});
afterAll(() => world.close());

it('an operator cancels the last task of a burst', async () => {
  const operator = await world.connect('operator');
  const { ports, config } = app.instance;
  const address = { exchange: `${config.MUSTER_PREFIX}.task`, routingKey: 'task.work.p2' };
  const body = Buffer.from(JSON.stringify({ capability: 'work' }));
  await Promise.all(
    Array.from({ length: BURST }, (_, n) => ports.bus.publish({ ...address, messageId: `t${n + 1}`, body })),
  );
  expect(await operator.cancel(`t${BURST}`)).toMatchObject({ cancelled: true });
});

it.each(['operator', 'publisher', 'agent.ann'])('the login %s gets TASK_NOT_FOUND for an unknown id', async (login) => {
  const client =
    login === 'agent.ann'
      ? (await world.join('ann', [capability('work').handle(() => null)])).client
      : await world.connect(login);
  await expect(client.cancel('typo')).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' });
});
