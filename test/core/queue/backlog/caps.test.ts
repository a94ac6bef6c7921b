// Runs caps.suite.ts in memory, on virtual time.
import { storeReader } from '../../../../src/app/stores.js';
import { agent, capability } from '../../../../src/index.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';
import { FleetReader } from '../../../../src/modules/views/overview/read.js';
import { overviewOf } from '../../../../src/modules/views/overview/rules.js';
import { capsSuite } from './caps.suite.js';

capsSuite(async () => {
  const world = await ManualWorld.open();
  const { client } = world;
  return {
    operator: client,
    app: client,
    worker: client,
    run: (story) => world.until(story, 60_000),
    close: () => world.close(),
  };
});

it('reports the published tasks that a cap has left in RabbitMQ, until they have run', async () => {
  const world = await ManualWorld.open();
  const { client } = world;
  const { ports, config } = client.instance;
  const needs = async () => overviewOf(await new FleetReader().read(storeReader(client.instance))).needs;
  let ran = 0;
  const ann = agent(
    'ann',
    capability('job').handle(() => ++ran),
  );
  const running = await ann.start(client);
  await ports.agents.setDraining('ann', true);
  await world.advance(1000);
  await ports.tasks.setCap('capability:job', 2);
  const body = Buffer.from(JSON.stringify({ capability: 'job' }));
  for (let n = 0; n < 10; n++)
    await ports.bus.publish({
      exchange: `${config.MUSTER_PREFIX}.task`,
      routingKey: 'task.job.p2',
      messageId: `t${n}`,
      body,
    });
  await world.advance(15_000);

  expect(await world.until(client.backlog.cancel({ capability: 'job' }))).toMatchObject({ changed: 2, unstored: 8 });
  await world.advance(120_000);
  expect(await needs()).toMatchObject([{ title: 'A cap has left published tasks of job in RabbitMQ' }]);

  await ports.agents.setDraining('ann', false);
  await world.advance(60_000);
  expect([ran, await needs()]).toEqual([8, []]);
  await world.until(running.stop());
  await world.close();
});
