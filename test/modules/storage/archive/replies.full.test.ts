// The archive keeps what a publisher's reply needs.
import { capability } from '../../../../src/index.js';
import { DeployedWorld } from '../../../support/deployed-world.js';
import { eventually } from '../../../support/eventually.js';
import { describeWithPostgres, postgresUrl } from '../../../support/postgres.js';
import { ReplyPublisher } from '../../../support/reply-publisher.js';
import { archiveAll } from './work.js';

jest.setTimeout(120_000);

describeWithPostgres('the archive', () => {
  let world: DeployedWorld;
  let shop: ReplyPublisher;
  beforeAll(async () => {
    const settings = { MUSTER_POSTGRES_URL: await postgresUrl(), MUSTER_ARCHIVE_AFTER_MS: 3_600_000 };
    world = await DeployedWorld.open({ settings });
    await world.join('ann', [capability('echo').handle(() => 'done')]);
    shop = await ReplyPublisher.open(world, 'shop');
  });
  afterAll(async () => {
    await shop.close();
    await world.close();
  });
  const isInRedis = async (id: string) => (await world.admin.redis.exists(`${world.admin.keyPrefix}:task:{${id}}`)) > 0;

  it('leaves a task in Redis until its reply is confirmed', async () => {
    const queue = `${shop.queue}:late`;
    await shop.publish('owed', { capability: 'echo' }, { replyTo: queue });
    await world.admin.until('loop.failed', { loop: 'replies' });
    await archiveAll(world.admin);
    expect(await isInRedis('owed')).toBe(true);
    await shop.declare(queue);
    await shop.listen(queue);
    expect((await shop.reply('owed')).body.output).toBe('done');
  });

  it('finds an archived task by its source id, also after it has returned to Redis', async () => {
    const operator = await world.connect('operator');
    const submit = () => operator.submit('echo', {}, { idempotencyKey: '2027/001' });
    const { id } = await submit();
    await operator.result(id);
    await eventually(
      () => archiveAll(world.admin).then(() => isInRedis(id)),
      (isThere) => !isThere,
    );
    expect(await operator.tasks({ sourceId: '2027/001' })).toMatchObject([{ id }]);
    await submit();
    expect(await operator.tasks({ sourceId: '2027/001' })).toMatchObject([{ id }]);
  });

  it('gives the outcome of an archived task to its publisher again', async () => {
    await shop.publish('old', { capability: 'echo' });
    await shop.reply('old');
    await eventually(
      () => archiveAll(world.admin).then(() => isInRedis('old')),
      (isThere) => !isThere,
    );
    await shop.publish('old', { capability: 'echo' }, { correlationId: 'again' });
    expect((await shop.reply('again')).body).toMatchObject({ output: 'done', attempt: 1 });
  });
});
