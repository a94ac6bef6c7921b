// REDIS_URL for a single server or Sentinels: accepted forms, errors and display.

import { loadConfig } from '../../../src/base/process/config.js';
import { parseRedisUrl, redactUrl } from '../../../src/base/redis/address.js';
import { openRedis } from '../../../src/base/redis/client.js';
import { checkStore } from '../../../src/interfaces/cli/runtime/connections.js';

const AMQP_URL = 'amqp://127.0.0.1:1';

it('with Sentinels is parsed with its default port, database and passwords', () => {
  expect(parseRedisUrl('redis+sentinel://a,b:2,[::1]:3/main')).toEqual({
    kind: 'sentinel',
    sentinels: [
      { host: 'a', port: 26379 },
      { host: 'b', port: 2 },
      { host: '::1', port: 3 },
    ],
    name: 'main',
    db: 0,
    tls: false,
  });
  expect(parseRedisUrl('redis+sentinel://me:s%2Fec%40@a:1/main?db=4&sentinel_password=other')).toEqual({
    kind: 'sentinel',
    sentinels: [{ host: 'a', port: 1 }],
    name: 'main',
    username: 'me',
    password: 's/ec@',
    sentinelPassword: 'other',
    db: 4,
    tls: false,
  });
  expect(parseRedisUrl('rediss+sentinel://a/main')).toMatchObject({ tls: true });
});

it.each([
  ['redis+sentinel://:s3cret@a:1', /is missing the name of the primary/],
  ['redis+sentinel://:s3cret@a:1,/main', /a Sentinel, number 2, that is not host:port/],
  ['redis+sentinel://:s3cret@a:70000/main', /number 1, that is not host:port/],
  ['redis+sentinel://:s3cret/a:1/main', /not of the form/],
  ['redis+sentinel://:s3cret/main', /number 1, that is not host:port/],
  ['redis+sentinel://:s3cret@a:1/main?db=x', /db that is not a number/],
  ['redis+sentinel://:s3cret@a:1/main?tls=1', /a parameter other than db, sentinel_password and password_file/],
  ['redis+sentinel://:s3cret%@a:1/main', /invalid percent-encoding/],
  ['redis+sentinels://:s3cret@a:1/main', /must begin with/],
  ['redis+sentinel://:s3cret@a:1/main', /without TLS/],
  ['redis://:s3cret@a:x', /is not a URL/],
  ['redis://:s3cret@a/orders', /a database that is not a number/],
  ['redis://:s3cret@a?db=orders', /a database that is not a number/],
  ['redis://:s3cret%@a', /invalid percent-encoding/],
])('%s is rejected at startup, without showing the password', (REDIS_URL, why) => {
  const load = () => loadConfig({ AMQP_URL, REDIS_URL });
  expect(load).toThrow(why);
  expect(load).toThrow(/REDIS_URL/);
  expect(load).not.toThrow(/s3cret/);
});

it('is shown without its passwords', () => {
  expect(redactUrl('redis+sentinel://me:s3cret@a:1,[::1]:2/main?sentinel_password=s3cret')).toBe(
    'redis+sentinel://a:1,[::1]:2/main',
  );
  expect(redactUrl('redis://me:s3cret@a:1/3')).toBe('redis://a:1/3');
  expect(redactUrl('amqps://me:s3cret@a:1/prod?heartbeat=5')).toBe('amqps://a:1/prod');
  expect(redactUrl('postgres://me:s3cret@a/muster?password=s3cret')).toBe('postgres://a/muster');
  expect(redactUrl('amqp://me:12/s3cret@a/prod')).not.toContain('s3cret');
});

it('falls back to the user in the settings, as RabbitMQ URLs do', () => {
  const login = { MUSTER_USER: 'm.pool.web', MUSTER_PASSWORD: 's/ec@$1', MUSTER_INSECURE: 'allow' };
  const of = (amqp: string, redis: string) => {
    const { AMQP_URL, REDIS_URL } = loadConfig({ ...login, AMQP_URL: amqp, REDIS_URL: redis });
    return [AMQP_URL, REDIS_URL];
  };
  const as = 'm.pool.web:s%2Fec%40%241@';
  expect(of('amqp://a:1/x,amqps://me:other@b,amqp://c', 'redis://a:1/3')).toEqual([
    `amqp://${as}a:1/x,amqps://me:other@b,amqp://${as}c`,
    `redis://${as}a:1/3`,
  ]);
  expect(of('amqp://a', 'redis+sentinel://a:1,b:2/main')[1]).toBe(`redis+sentinel://${as}a:1,b:2/main`);
  expect(of('amqp://a', 'redis://:other@a')[1]).toBe('redis://:other@a');
  expect(() => loadConfig({ ...login, MUSTER_PASSWORD: '' })).toThrow(
    'MUSTER_USER and MUSTER_PASSWORD must be set together, but only MUSTER_USER is set: set MUSTER_PASSWORD too',
  );
});

it('with unreachable Sentinels fails a command immediately, and a connection within its timeout', async () => {
  const url = 'redis+sentinel://:s3cret@127.0.0.1:1,127.0.0.1:2/main';
  await expect(checkStore(url)).rejects.toThrow(
    /^Nothing is listening at redis\+sentinel:\/\/127\.0\.0\.1:1,127\.0\.0\.1:2\/main\. Next: /,
  );
  const opened = openRedis({ url, name: 'address-test', openTimeoutMs: 3000 });
  await expect(opened).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
  await expect(opened).rejects.toThrow(/failed to connect to sentinel 127\.0\.0\.1/);
  await expect(opened).rejects.not.toThrow(/s3cret/);
});
