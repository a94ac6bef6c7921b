// Each server's password is in a file, and changes while the processes run.
// As an administrator: the tests create logins, and change their passwords.
import { once } from 'node:events';
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Postgres } from '../../src/base/postgres/client.js';
import { isolatedConfig } from '../../src/base/process/config.js';
import { LOGIN_FAILED, openRedis } from '../../src/base/redis/client.js';
import { redactorFor } from '../../src/base/telemetry/own-secrets.js';
import { capability } from '../../src/index.js';
import { openManagement } from '../../src/modules/tenancy/server-users/management.js';
import { eventually } from '../support/eventually.js';
import { aFolder } from '../support/muster-program.js';
import { describeWithPostgres, postgresUrl } from '../support/postgres.js';
import { sharedManagementUrl } from '../support/shared-servers.js';
import { type World, world } from '../support/world.js';

let w: World;
let file: string;
const management = () => openManagement(sharedManagementUrl());

/** As Kubernetes does it, so that no reader sees half a file. */
function writePassword(text: string): void {
  writeFileSync(`${file}.new`, text);
  renameSync(`${file}.new`, file);
}
const withFile = (url: unknown): string =>
  Object.assign(new URL(String(url)), { username: w.prefix, password: '', search: `password_file=${file}` }).href;
const settings = () => ({ AMQP_URL: withFile(w.settings.AMQP_URL), REDIS_URL: withFile(w.settings.REDIS_URL) });

async function setPassword(password: string): Promise<void> {
  await w.redis.call('ACL', 'SETUSER', w.prefix, 'on', 'resetpass', `>${password}`, '~*', '&*', '+@all');
  await management().put(`/users/${w.prefix}`, { password, tags: '' });
}

beforeEach(async () => {
  w = await world();
  file = join(aFolder(), 'password');
  await setPassword('first-pässword');
  await management().put(`/permissions/%2F/${w.prefix}`, { configure: '.*', write: '.*', read: '.*' });
});
afterEach(async () => {
  await w.endMembers();
  await w.redis.call('ACL', 'DELUSER', w.prefix);
  await management().delete(`/users/${w.prefix}`);
  await w.close();
});

const echo = capability('echo').handle((input) => input);
const authentications = async (): Promise<number> =>
  Number(/cmdstat_auth:calls=(\d+)/.exec(await w.redis.info('commandstats'))?.[1] ?? 0);

it('logs in again when the file changes, even before the server knows the password', async () => {
  writePassword('\ufefffirst-pässword\r\n');
  const client = await w.connect('client', settings());
  await w.join('ann', echo, {}, settings());
  writePassword('second-password\n');
  await w.until('loop.failed', ({ loop, error }) => loop.includes('login') && error.includes('WRONGPASS'));
  const before = await authentications();
  await setPassword('second-password');
  // Two for the client, and two for the agent, besides its thread for leases.
  await eventually(authentications, (count) => count >= before + 4);
  expect(await client.result(await client.submit('echo', 7))).toBe(7);
  expect([...w.seen('bus.state', { state: 'down' }), ...w.seen('store.state', { state: 'down' })]).toEqual([]);
  expect(redactorFor({})('with first-pässword and second-password')).not.toContain('password');
});

it('gives each command its own reply while Redis refuses the password in the file', async () => {
  writePassword('first-pässword');
  const redis = await openRedis({ url: settings().REDIS_URL, name: 'test' });
  const wrong: string[] = [];
  let isDone = false;
  const readers = Array.from({ length: 24 }, async (_, reader) => {
    for (let n = 0; !isDone; n++) if ((await redis.echo(`${reader} ${n}`)) !== `${reader} ${n}`) wrong.push(`${n}`);
  });
  try {
    writePassword('second-password');
    await once(redis, LOGIN_FAILED);
    await setPassword('second-password');
    await eventually(() => redis.options.password === 'second-password', Boolean);
  } finally {
    isDone = true;
    await Promise.all(readers).finally(() => redis.disconnect());
  }
  expect(wrong).toEqual([]);
});

it('takes the file of a cluster on loopback', () => {
  const REDIS_URL = 'redis+cluster://ann@127.0.0.1:7000?password_file=/run/redis';
  expect(isolatedConfig({ AMQP_URL: 'amqp://127.0.0.1', REDIS_URL })).toMatchObject({ REDIS_URL });
});

it('reconnects to RabbitMQ and Redis with the new password', async () => {
  writePassword('first-pässword');
  const client = await w.connect('client', settings());
  await w.join('ann', echo, {}, settings());
  await setPassword('second-password');
  await w.redis.call('CLIENT', 'KILL', 'USER', w.prefix);
  // Deleting a user closes its connections.
  await management().delete(`/users/${w.prefix}`);
  await w.until('bus.state', ({ state }) => state !== 'ready');
  await setPassword('second-password');
  await management().put(`/permissions/%2F/${w.prefix}`, { configure: '.*', write: '.*', read: '.*' });
  writePassword('second-password');
  const task = await eventually(() => client.submit('echo', 7).catch(() => undefined), Boolean, { withinMs: 60_000 });
  expect(await client.result(task!)).toBe(7);
}, 120_000);

it.each([
  ['is missing', undefined, /password file .*password cannot be read.*ENOENT/],
  ['is empty', '\n', /password file .*password is empty/],
])('names a file that %s, in an error that a later start can overcome', async (_, text, message) => {
  if (text !== undefined) writePassword(text);
  await expect(w.connect('client', settings())).rejects.toMatchObject({
    retryable: true,
    message: expect.stringMatching(message),
  });
});

describeWithPostgres('PostgreSQL', () => {
  it('gets the password that the file has at each new connection', async () => {
    const url = await postgresUrl();
    const admin = new Postgres({ url, name: 'test', prefix: w.prefix });
    const own = new Postgres({ url: withFile(url), name: 'test', prefix: w.prefix });
    const user = async () => (await own.query('SELECT current_user AS name'))[0]!.name;
    try {
      await admin.query(`CREATE ROLE "${w.prefix}" LOGIN PASSWORD 'first-password'`);
      writePassword('first-password');
      expect(await user()).toBe(w.prefix);
      await admin.query(`ALTER ROLE "${w.prefix}" PASSWORD 'second-password'`);
      await admin.query('SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE usename = $1', [w.prefix]);
      await expect(user().then(user)).rejects.toThrow();
      writePassword('second-password');
      expect(await user()).toBe(w.prefix);
    } finally {
      await own.close();
      await admin.query(`DROP ROLE IF EXISTS "${w.prefix}"`);
      await admin.close();
    }
  });
});
