// Changes by id, and purges, allow for the published tasks that RabbitMQ has confirmed and that no manager has read yet.

import type { Client } from '../../../src/app/client/client.js';
import { capability } from '../../../src/index.js';
import { purge } from '../../../src/modules/storage/retention/purge.js';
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

it.each(['cancel', 'cancelRun'] as const)('%s() of an operator reaches the last task of a burst', async (method) => {
  const operator = await world.connect('operator');
  const { ports, config } = app.instance;
  const address = { exchange: `${config.MUSTER_PREFIX}.task`, routingKey: 'task.work.p2' };
  const body = Buffer.from(JSON.stringify({ capability: 'work' }));
  await Promise.all(
    Array.from({ length: BURST }, (_, n) => ports.bus.publish({ ...address, messageId: `${method}-${n + 1}`, body })),
  );
  await operator[method](`${method}-${BURST}`);
  expect(await operator.task(`${method}-${BURST}`)).toMatchObject({ status: 'cancelled' });
});

it.each(['operator', 'publisher', 'agent.ann'])('the login %s gets TASK_NOT_FOUND for an unknown id', async (login) => {
  const client =
    login === 'agent.ann'
      ? (await world.join('ann', [capability('work').handle(() => null)])).client
      : await world.connect(login);
  await expect(client.cancel('typo')).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' });
});

describe('while no manager runs', () => {
  let operator: Client;
  const publish = (id: string, name: string) =>
    app.instance.ports.bus.publish({
      exchange: `${world.admin.prefix}.task`,
      routingKey: `task.${name}.p2`,
      body: Buffer.from(JSON.stringify({ id, capability: name })),
    });
  const startManager = () => world.admin.manager(world.logins.as('manager'));
  beforeAll(async () => {
    operator = await world.connect('operator');
  });

  it('a cancellation does not report a waiting task as unknown', async () => {
    await (await world.join('bob', [capability('idle').handle(() => null)])).stop();
    await world.admin.stopManagers();
    await publish('waits', 'idle');
    await expect(operator.cancel('waits')).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE', retryable: true });
    await startManager();
    expect(await operator.cancel('waits')).toMatchObject({ cancelled: true });
  });

  it('a purge keeps a finished task, which a manager would store again from its copy', async () => {
    await world.join('cy', [capability('quick').handle(() => null)]);
    await world.admin.stopManagers();
    await publish('done', 'quick');
    await world.admin.until('task.completed', { task: 'done' });
    const purgeAll = () => purge(operator.instance, { before: { ageMs: 0 }, dryRun: false });
    await expect(purgeAll()).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
    expect(await operator.task('done')).toMatchObject({ status: 'completed' });

    await startManager();
    await purgeAll();
    expect(await operator.task('done')).toBeUndefined();
  }, 90_000);
});
