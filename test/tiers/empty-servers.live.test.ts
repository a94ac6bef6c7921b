// Each file gets the servers of its worker as if they had just started.
import { strangerAt } from '../support/amqp.js';
import { Logins, USERS } from '../support/logins.js';
import { openSharedRedis } from '../support/prefixes.js';
import { sharedAmqpUrl, sharedRedisUrl, takeEmptyServers } from '../support/shared-servers.js';

it('the next file finds no queue, key or login of this one', async () => {
  const logins = new Logins({ AMQP_URL: sharedAmqpUrl(), REDIS_URL: sharedRedisUrl(), MUSTER_PREFIX: 'left' });
  await logins.apply({ users: USERS });
  const redis = await openSharedRedis();
  try {
    await redis.set('left', 1);
    const before = await strangerAt(sharedAmqpUrl());
    await (await before.createChannel()).assertQueue('left');
    await before.close();

    await takeEmptyServers();

    expect([await redis.dbsize(), await redis.acl('USERS')]).toEqual([0, ['default']]);
    await expect(strangerAt(logins.as('manager').AMQP_URL!)).rejects.toThrow('ACCESS-REFUSED');
    const after = await strangerAt(sharedAmqpUrl());
    const channel = (await after.createChannel()).on('error', () => undefined);
    await expect(channel.checkQueue('left')).rejects.toThrow('NOT_FOUND');
    await after.close();
  } finally {
    redis.disconnect();
  }
});
