// The Redis connection: in-flight commands fail immediately with an unknown outcome when it breaks, and new commands
// wait for the reconnect.
import type { Redis } from 'ioredis';
import { Channels, UNSUBSCRIBED } from '../../../src/base/redis/channels.js';
import { openRedis } from '../../../src/base/redis/client.js';
import { StallTolerantRedis } from '../../../src/base/redis/stall-tolerant-redis.js';
import { eventually } from '../../support/eventually.js';
import { RedisProxy } from '../../support/redis-proxy.js';
import { sharedRedisUrl } from '../../support/shared-servers.js';
import { TcpProxy } from '../../support/tcp-proxy.js';

let proxy: RedisProxy;
let redis: Redis;
beforeEach(async () => {
  proxy = await RedisProxy.start(sharedRedisUrl());
  redis = await openRedis({ url: proxy.url, name: 'client-test' });
});
afterEach(async () => {
  redis.disconnect();
  await proxy.stop();
});

it('an in-flight command fails when the connection breaks, not at its timeout', async () => {
  void proxy.once((unit, way) => way === 'to-client' && unit.command === 'echo', 'cut-before');
  await expect(redis.echo('hello')).rejects.toThrow('the connection was lost before the response');
  expect(proxy.cuts).toBe(1);
});

it('a command issued while disconnected is sent after the reconnect', async () => {
  proxy.cut();
  await new Promise((resolve) => redis.once('close', resolve));
  expect(await redis.echo('later')).toBe('later');
});

it('pipelined and blocking commands fail with the connection, and none is sent twice', async () => {
  const key = `client-test:${process.pid}`;
  void proxy.once((unit, way) => way === 'to-client' && unit.command === 'incr', 'cut-before');
  const asked = [redis.incr(key), redis.incr(key), redis.incr(key)];
  for (const result of await Promise.allSettled(asked)) expect(result.status).toBe('rejected');
  expect(await redis.get(key)).toBe('3');
  await redis.del(key);
});

it('resubscribes to a channel, even if the connection breaks again before Redis confirms', async () => {
  const heard: string[] = [];
  const channel = `client-test:${process.pid}`;
  await new Channels(redis, (text) => [text]).listen(channel, (text) => heard.push(text));
  const brokeAgain = proxy.once((unit, way) => way === 'to-server' && unit.command === 'subscribe', 'cut-before');
  proxy.cut();
  await brokeAgain;
  const publisher = await openRedis({ url: proxy.url, name: 'client-test' });
  await eventually(
    () => publisher.publish(channel, 'hello'),
    (listeners) => listeners === 1,
  );
  await eventually(
    () => heard,
    (texts) => texts.includes('hello'),
  );
  publisher.disconnect();
});

it('reports possibly missed messages once, even to a listener that then resubscribes', async () => {
  const channel = `client-test:${process.pid}`;
  const channels = new Channels(redis, (text) => [text]);
  let missed = 0;
  await channels.listen(
    channel,
    () => undefined,
    () => {
      missed += 1;
      const inner = channels.listen(
        channel,
        () => undefined,
        () => {
          missed += 1;
        },
      );
      inner.catch(() => undefined);
    },
  );
  proxy.cut();
  await eventually(
    () => missed,
    (times) => times > 0,
  );
  expect(missed).toBe(1);
});

it('reports once that Redis denies a channel after a reconnect, and keeps retrying', async () => {
  const { username, password } = { username: `listener-${process.pid}`, password: 'secret' };
  const channel = `refused:${process.pid}`;
  const rights = (...channels: readonly string[]) =>
    redis.acl('SETUSER', username, 'on', `>${password}`, '+@all', 'allkeys', 'resetchannels', ...channels);
  await rights(`&${channel}`);
  const url = Object.assign(new URL(proxy.url), { username, password }).href;
  const subscriber = await openRedis({ url, name: 'client-test' });
  const refusals: Error[] = [];
  subscriber.on(UNSUBSCRIBED, (error: Error) => refusals.push(error));
  const heard: string[] = [];
  await new Channels(subscriber, (text) => [text]).listen(channel, (text) => heard.push(text));
  // Redis disconnects a subscriber whose channel permission is revoked.
  await rights();
  await eventually(
    () => refusals,
    (errors) => errors.length > 0,
  );
  await rights(`&${channel}`);
  await eventually(
    () => redis.publish(channel, 'hello'),
    (listeners) => listeners === 1,
  );
  expect(refusals).toEqual([expect.objectContaining({ message: expect.stringContaining('NOPERM') })]);
  subscriber.disconnect();
  await redis.acl('DELUSER', username);
});

describe('a connection with a timeout', () => {
  const opened: Redis[] = [];
  afterEach(() => {
    for (const one of opened.splice(0)) one.disconnect();
  });
  async function limited(ms: number): Promise<readonly Redis[]> {
    for (const limit of [{ commandTimeout: ms }, { socketTimeout: ms }]) {
      const one = new StallTolerantRedis(sharedRedisUrl(), { retryStrategy: () => null });
      opened.push(one.on('error', () => undefined));
      await one.ping();
      Object.assign(one.options, limit);
    }
    return opened;
  }

  it('reads responses that arrived while its process was stalled', async () => {
    const asked = (await limited(3000)).map((one) => one.echo('hello'));
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 4000);
    expect(await Promise.all(asked)).toEqual(['hello', 'hello']);
  });

  it('times out a command that gets no response', async () => {
    const [command, socket] = (await limited(100)).map((one) => one.blpop('client-test:none', 0));
    await expect(command).rejects.toThrow('Command timed out');
    await expect(socket).rejects.toThrow('Connection is closed');
  });
});

describe('at startup', () => {
  const url = sharedRedisUrl();

  it('waits for a server that does not accept connections yet', async () => {
    const late = await TcpProxy.start(url);
    late.refuse(true);
    const opened = await openRedis({ url: late.url, name: 'client-test', onState: () => late.refuse(false) });
    expect(await opened.echo('here')).toBe('here');
    opened.disconnect();
    await late.stop();
  });

  it('reports that nothing is listening, with the next step', async () => {
    const nowhere = { url: 'redis://:s3cret@127.0.0.1:1/2', name: 'client-test', openTimeoutMs: 2000 };
    await expect(openRedis(nowhere)).rejects.toMatchObject({
      code: 'STORE_UNAVAILABLE',
      message: 'Nothing is listening at redis://127.0.0.1:1/2. Next: start Redis there, or correct REDIS_URL.',
    });
  });

  it('rejects a nonexistent database instead of using the first', async () => {
    const none = Object.assign(new URL(url), { pathname: '/99' }).href;
    await expect(openRedis({ url: none, name: 'client-test' })).rejects.toMatchObject({
      code: 'STORE_REFUSED',
      message: expect.stringContaining('/99'),
    });
  });

  it('accepts any characters in a password', async () => {
    const user = `umlaut-${process.pid}`;
    await redis.call('ACL', 'SETUSER', user, 'on', '>schlüssel 鍵', '~*', '&*', '+@all');
    const as = Object.assign(new URL(url), { username: user, password: encodeURIComponent('schlüssel 鍵') }).href;
    const opened = await openRedis({ url: as, name: 'client-test' });
    expect(await opened.call('ACL', 'WHOAMI')).toBe(user);
    opened.disconnect();
    await redis.call('ACL', 'DELUSER', user);
  });
});

it('connects as soon as Redis has loaded its data, although Redis has estimated a minute', async () => {
  let isLoading = true;
  const reportLoading = (fields: string): string => {
    isLoading = false;
    return 'loading:1\r\nloading_eta_seconds:60\r\n'.padEnd(fields.length, '#');
  };
  const loading = await TcpProxy.start(sharedRedisUrl(), undefined, (reply) =>
    isLoading ? Buffer.from(reply.toString('latin1').replace(/loading:0.{40}/s, reportLoading), 'latin1') : reply,
  );
  try {
    (await openRedis({ url: loading.url, name: 'test', openTimeoutMs: 8000 })).disconnect();
    expect(isLoading).toBe(false);
  } finally {
    await loading.stop();
  }
});
