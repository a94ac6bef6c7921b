// PostgreSQL loses the latest turn of a conversation.
// As an administrator: the test rolls back tables.
import { copyHistories } from '../../../modules/storage/recovery/snapshots.js';
import { describeWithPostgres, postgresUrl } from '../../../support/postgres.js';
import { type World, world } from '../../../support/world.js';
import { addAnswered, named } from './stored.js';

describeWithPostgres('a conversation after a failover to a lagging PostgreSQL', () => {
  let w: World;
  beforeAll(async () => {
    w = await world({ settings: { MUSTER_POSTGRES_URL: await postgresUrl() } });
  });
  afterAll(() => w.close());
  const send = (id: string, task: string) => addAnswered(w.client.instance.ports.conversations, named(id), task);

  it('refuses the next message once', async () => {
    await send('lagging', 'first');
    const failOver = await copyHistories(w, ['conversations', 'conversation_turns']);
    await send('lagging', 'lost');
    await failOver();
    await expect(send('lagging', 'next')).rejects.toMatchObject({ code: 'COMMITS_LOST' });
    await send('lagging', 'next');
    expect(await w.client.instance.ports.conversations.find('lagging')).toMatchObject({ turns: 2 });
  });

  it('does not take a deletion for a loss', async () => {
    await send('deleted', 'first');
    await w.client.instance.ports.conversations.delete('deleted');
    await send('deleted', 'again');
    expect(await w.client.instance.ports.conversations.find('deleted')).toMatchObject({ turns: 1 });
  });
});
