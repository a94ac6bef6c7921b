// A task that survives a loss of Redis still sends the reply that its publisher has asked for.
import { workflow } from 'muster';
import { DeployedWorld } from '../../../support/deployed-world.js';
import { eventually } from '../../../support/eventually.js';
import { describeWithPostgres, postgresUrl } from '../../../support/postgres.js';
import { ReplyPublisher } from '../../../support/reply-publisher.js';
import { loadSnapshot } from './snapshots.js';

jest.setTimeout(120_000);

describeWithPostgres('after a loss of Redis', () => {
  let world: DeployedWorld;
  let shop: ReplyPublisher;
  let rival: ReplyPublisher;
  beforeAll(async () => {
    world = await DeployedWorld.open({ settings: { MUSTER_POSTGRES_URL: await postgresUrl() } });
    await world.join('ann', [workflow('invoice', (_, flow) => flow.event('paid').then(() => 'booked'))]);
    shop = await ReplyPublisher.open(world, 'shop');
    rival = await ReplyPublisher.open(world, 'rival');
  });
  afterAll(async () => {
    await Promise.all([shop.close(), rival.close()]);
    await world.close();
  });
  const reaches = (id: string, status: string) =>
    eventually(
      () => world.admin.client.task(id),
      (task) => task?.status === status,
    );
  const lose = async () => {
    await loadSnapshot(world.admin, []);
    await eventually(() => world.admin.client.instance.ports.recovery!.isComplete(), Boolean);
  };

  it('a restored workflow answers each request, and gives its outcome only to the first login', async () => {
    const task = { capability: 'invoice' };
    await shop.publish('invoice', task);
    await reaches('invoice', 'suspended');
    await shop.publish('invoice', task, { correlationId: 'repeated' });
    await eventually(
      () => world.admin.client.instance.ports.workflows.submissions!.find('invoice'),
      (saved) => saved?.includes('repeated') === true,
    );
    await rival.publish('invoice', task);
    await rival.reply('invoice');
    await lose();
    await world.admin.client.workflows.send('invoice', 'paid', null);
    for (const id of ['invoice', 'repeated']) expect((await shop.reply(id)).body.output).toBe('booked');
    expect(rival.replies.filter(({ body }) => body.status !== 'refused')).toEqual([]);
  });
});
