// An agent of the previous release knows nothing about replies. Their publisher must still not wait forever.
import { DeployedWorld } from '../support/deployed-world.js';
import { eventually } from '../support/eventually.js';
import { ReplyPublisher } from '../support/reply-publisher.js';
import { describeUnless } from '../support/skip.js';
import { sourcesOf } from './releases.js';

jest.setTimeout(240_000);

/** Release 0.5.0, the last without replies. */
const from = sourcesOf('792d42790', { inEveryRun: true });
const TASK = { capability: 'work', parameters: {} };

describeUnless(from === undefined && 'the clone lacks release 0.5.0')('an agent of release 0.5', () => {
  let world: DeployedWorld;
  let shop: ReplyPublisher;
  beforeAll(async () => {
    world = await DeployedWorld.open();
    shop = await ReplyPublisher.open(world, 'shop');
  });
  afterEach(() => world.admin.endMembers());
  afterAll(async () => {
    await shop.close();
    await world.close();
  });
  const stored = (id: string) => eventually(() => world.admin.client.task(id), Boolean);

  it('ends a task that a manager has stored, and the publisher receives the outcome', async () => {
    await shop.publish('settled', TASK);
    await stored('settled');
    await world.admin.spawnAgent('old', { from });
    expect((await shop.reply('settled')).body).toMatchObject({
      status: 'completed',
      agent: expect.stringMatching(/^old/),
    });
  });

  it('stores a task first, and the publisher learns that it gets no outcome', async () => {
    await world.admin.spawnAgent('old', { from });
    await world.admin.stopManagers();
    await shop.publish('stored', TASK);
    await stored('stored');
    await world.admin.manager(world.logins.as('manager'));
    expect((await shop.reply('stored')).body).toMatchObject({ error: { code: 'REPLY_UNAVAILABLE' } });
    expect(await world.admin.client.outcome('stored')).toMatchObject({ status: 'completed' });
  });
});
