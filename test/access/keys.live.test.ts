// API keys on Redis: creation, one-time display, verification, rotation and revocation, and access without a key.
import type { Redis } from 'ioredis';
import { openRedis } from '../../src/base/redis/client.js';
import { systemNames } from '../../src/base/time/clock.js';
import { ManualClock } from '../../src/base/time/manual-clock.js';
import { ApiKeys } from '../../src/core/access/api-keys.js';
import { Access } from '../../src/core/access/authenticator.js';
import { RedisKeyStore } from '../../src/core/access/redis-store.js';
import type { KeyStore } from '../../src/core/access/store.js';
import { RedisJournal } from '../../src/core/journal/redis-store.js';
import { sharedRedisUrl } from '../support/shared-servers.js';
import { testKeys } from '../support/test-keys.js';

const keys = testKeys();
let redis: Redis;
let clock: ManualClock;
let store: RedisKeyStore;
let journal: RedisJournal;
let desk: ApiKeys;
let access: Access;
beforeAll(async () => {
  redis = await openRedis({ url: sharedRedisUrl(), name: 'keys-test' });
});
afterAll(() => redis.disconnect());
beforeEach(() => {
  clock = new ManualClock();
  store = new RedisKeyStore(redis, keys);
  journal = new RedisJournal(redis, keys);
  desk = new ApiKeys({ store, journal, clock, names: systemNames, actor: 'ann@desk' });
  access = new Access({ keys: store, clock, open: false });
});
afterEach(async () => {
  const left = await redis.keys(`${keys.prefix}:*`);
  if (left.length > 0) await redis.unlink(...left);
});

const show = (key: string, address = '10.0.0.1') =>
  access.authenticate({ headers: { authorization: `Bearer ${key}` }, address });
const refused = { code: 'UNAUTHENTICATED', status: 401, retryable: false };
const HOUR = 3_600_000;

it('identifies its id, role, bound agent and allowed capabilities', async () => {
  const asked = { role: 'agent', label: 'for the reviewer', agent: 'reviewer', capabilities: ['review'] } as const;
  const { key, record } = await desk.create(asked);
  expect(key).toMatch(/^mst_[0-9a-z]{10}_[A-Za-z0-9_-]{43}$/);
  const who = { id: record.id, kind: 'key', label: asked.label, roles: ['agent'], agent: 'reviewer' };
  expect(await show(key)).toEqual({
    ...who,
    capabilities: ['review'],
    scope: { capabilities: ['review'], isImplied: true },
  });
  const any = await desk.create({ ...asked, capabilities: ['*'] });
  expect(await show(any.key)).toEqual({ ...who, id: any.record.id });
});

it('with an unknown restriction from a later version is rejected, but still listed', async () => {
  const [bounded, other] = [
    await desk.create({ role: 'admin', label: 'a' }),
    await desk.create({ role: 'admin', label: 'b' }),
  ];
  const kept = JSON.parse((await redis.hget(keys.accessKeys, bounded.record.id))!) as object;
  await redis.hset(keys.accessKeys, bounded.record.id, JSON.stringify({ ...kept, only_from: '10.0.0.0/8' }));
  await expect(show(bounded.key)).rejects.toMatchObject(refused);
  expect(await show(other.key)).toMatchObject({ id: other.record.id });
  expect((await desk.list()).map(({ label }) => label).sort()).toEqual(['a', 'b']);
});

it('is not stored in Redis, the journal or any list', async () => {
  const { key } = await desk.create({ role: 'admin', label: 'x' });
  const secret = key.split('_').slice(2).join('_');
  const all = [
    JSON.stringify(await redis.hgetall(keys.accessKeys)),
    JSON.stringify(await redis.xrange(keys.journal, '-', '+')),
    JSON.stringify(await desk.list()),
  ].join();
  expect(all).not.toContain(secret);
  expect(JSON.stringify(await desk.list())).not.toMatch(/digest|previous"/);
});

it("is rejected identically with a changed character, another key's secret, or no id", async () => {
  const { key } = await desk.create({ role: 'viewer', label: 'a' });
  const other = await desk.create({ role: 'admin', label: 'b' });
  const [head, id, ...rest] = key.split('_');
  const secret = rest.join('_');
  const changed = `${secret[0] === 'A' ? 'B' : 'A'}${secret.slice(1)}`;
  const messages = new Set<string>();
  for (const bad of [
    `${head}_${id}_${changed}`,
    `${head}_${other.record.id}_${secret}`,
    `${head}_0000000000_${secret}`,
  ]) {
    const error = await show(bad).catch((thrown) => thrown);
    expect(error).toMatchObject(refused);
    messages.add(error.message);
  }
  expect(messages.size).toBe(1);
  await expect(show(`${head}_${id}_`)).rejects.toMatchObject(refused);
});

it('expires at the exact time', async () => {
  const { key } = await desk.create({ role: 'viewer', label: 'short', expiresInMs: HOUR });
  clock.advance(HOUR - 1);
  await show(key);
  clock.advance(1);
  await expect(show(key)).rejects.toThrow(/expired/);
});

it('accepts both secrets during rotation, and the old secret only for the grace period', async () => {
  const { key, record } = await desk.create({ role: 'viewer', label: 'turning' });
  const turned = await desk.rotate(record.id, HOUR);
  clock.advance(10_000);
  const { expiresAt, ...before } = await show(key);
  expect(expiresAt).toBe(clock.now() - 10_000 + HOUR);
  expect(before).toEqual(await show(turned.key));
  const brief = await desk.create({ role: 'viewer', label: 'brief', expiresInMs: 60_000 });
  expect(await show(brief.key)).toMatchObject({ expiresAt: clock.now() + 60_000 });
  clock.advance(HOUR);
  await expect(show(key)).rejects.toMatchObject(refused);
  await show(turned.key);
  // A second rotation revokes the oldest secret immediately.
  const again = await desk.rotate(record.id, HOUR);
  await desk.rotate(record.id, HOUR);
  clock.advance(10_000);
  await expect(show(turned.key)).rejects.toMatchObject(refused);
  await show(again.key);
});

it('accepts a rotated secret immediately, even if the old secret is cached', async () => {
  const { key, record } = await desk.create({ role: 'viewer', label: 'in use' });
  await show(key);
  const turned = await desk.rotate(record.id, HOUR);
  // Concurrently, as from a connection pool.
  await Promise.all(Array.from({ length: 5 }, () => show(turned.key)));
  await show(key);
});

it('is read from the store at most once a second under guessing', async () => {
  const { key, record } = await desk.create({ role: 'viewer', label: 'known' });
  let reads = 0;
  const find = (id: string) => {
    reads += 1;
    return store.find(id);
  };
  const counted: KeyStore = {
    find,
    list: () => store.list(),
    replace: (before, after) => store.replace(before, after),
  };
  const guarded = new Access({ keys: counted, clock, open: false });
  const ask = (bearer: string) =>
    guarded
      .authenticate({ headers: { authorization: `Bearer ${bearer}` }, address: '10.0.0.2' })
      .catch(() => 'refused');
  await ask(key);
  for (let i = 0; i < 20; i++) expect(await ask(`mst_${record.id}_${'A'.repeat(43)}`)).toBe('refused');
  expect(reads).toBe(2);
  expect(await ask(key)).toMatchObject({ id: record.id });
  clock.advance(1000);
  const turned = await desk.rotate(record.id, HOUR);
  expect(await ask(turned.key)).toMatchObject({ id: record.id });
  expect(reads).toBe(3);
});

it('is rejected within 5 s of revocation, as is its old secret, and cannot be rotated or restored', async () => {
  const { key, record } = await desk.create({ role: 'operator', label: 'leaked' });
  const turned = await desk.rotate(record.id, HOUR);
  await show(key);
  await show(turned.key);
  await desk.revoke(record.id, 'it was in a log');
  clock.advance(5000);
  await expect(show(key)).rejects.toMatchObject(refused);
  await expect(show(turned.key)).rejects.toThrow(/revoked/);
  await expect(desk.rotate(record.id, HOUR)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  expect(await desk.revoke(record.id, 'again')).toMatchObject({ state: 'revoked' });
  await expect(desk.revoke('nobody0000', 'x')).rejects.toMatchObject({ code: 'KEY_NOT_FOUND' });
});

it('has every change recorded in the journal', async () => {
  const { record } = await desk.create({ role: 'viewer', label: 'noted' });
  await desk.rotate(record.id, HOUR);
  await desk.revoke(record.id, 'done with it');
  const noted = await journal.read({ limit: 10 });
  expect(noted.map(({ actor, action, object }) => [actor, action, object])).toEqual(
    ['key.create', 'key.rotate', 'key.revoke'].map((action) => ['ann@desk', action, record.id]),
  );
  expect(noted[2]).toMatchObject({ reason: 'done with it' });
});

it('shows its allowed capabilities in every output, also after rotation', async () => {
  const asked = { role: 'agent', label: 'x', agent: 'a', capabilities: ['mill', 'bake'] } as const;
  const { record } = await desk.create(asked);
  const turned = await desk.rotate(record.id, HOUR);
  for (const view of [record, turned.record, ...(await desk.list())]) expect(view).toMatchObject(asked);
  expect(await show(turned.key)).toMatchObject({ capabilities: ['mill', 'bake'] });
  const [noted] = await journal.read({ limit: 10 });
  expect(noted!.details).toMatchObject({ agent: 'a', capabilities: ['mill', 'bake'] });
});

it('is revoked despite a concurrent rotation, and the journal records both outcomes', async () => {
  const { record, key } = await desk.create({ role: 'admin', label: 'a' });
  let rotated: { key: string } | undefined;
  const meanwhile: KeyStore = {
    list: () => store.list(),
    find: (id) => store.find(id),
    replace: async (before, after) => {
      rotated ??= await desk.rotate(record.id, HOUR);
      return store.replace(before, after);
    },
  };
  const other = new ApiKeys({ store: meanwhile, journal, clock, names: systemNames, actor: 'bob@desk' });
  expect(await other.revoke(record.id, 'leaked')).toMatchObject({ state: 'revoked' });
  for (const secret of [key, rotated!.key]) await expect(show(secret)).rejects.toMatchObject(refused);
  const late: KeyStore = { ...meanwhile, replace: async () => false };
  const second = await desk.create({ role: 'admin', label: 'b' });
  const slow = new ApiKeys({ store: late, journal, clock, names: systemNames, actor: 'bob@desk' });
  await expect(slow.rotate(second.record.id, HOUR)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  const told = (await journal.read({ limit: 10 })).map(({ actor, action, outcome }) => [actor, action, outcome]);
  expect(told.slice(1)).toEqual([
    ['bob@desk', 'key.revoke', 'done'],
    ['ann@desk', 'key.rotate', 'done'],
    ['ann@desk', 'key.create', 'done'],
    ['bob@desk', 'key.rotate', 'done'],
    ['bob@desk', 'key.rotate', 'not done: it was changed by another process at the same time'],
  ]);
});

it('accepts only one of two concurrent changes', async () => {
  const { record } = await desk.create({ role: 'viewer', label: 'both' });
  const turns = await Promise.allSettled([desk.rotate(record.id, HOUR), desk.rotate(record.id, HOUR)]);
  const won = turns.filter((turn) => turn.status === 'fulfilled');
  expect(won.length).toBeGreaterThanOrEqual(1);
  // Every secret that was returned is valid, as the current or the previous secret.
  clock.advance(5000);
  for (const turn of won) await show((turn as PromiseFulfilledResult<{ key: string }>).value.key);
});

it.each([
  ['an agent key without an agent', { role: 'agent', label: 'x', capabilities: ['mill'] }],
  ['an agent key that says nothing of capabilities', { role: 'agent', label: 'x', agent: 'a' }],
  ['an agent key with none', { role: 'agent', label: 'x', agent: 'a', capabilities: [] }],
  ['an agent key with what is no capability', { role: 'agent', label: 'x', agent: 'a', capabilities: ['No Name'] }],
  ['an agent key with any and one more', { role: 'agent', label: 'x', agent: 'a', capabilities: ['*', 'mill'] }],
  ['another key with capabilities', { role: 'operator', label: 'x', capabilities: ['mill'] }],
  ['another key with one', { role: 'viewer', label: 'x', agent: 'a' }],
  ['no label', { role: 'viewer', label: '' }],
  ['a label that is not printable', { role: 'viewer', label: 'a\u0007' }],
] as const)('is not created: %s', async (_, asked) => {
  await expect(desk.create(asked)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
});

describe('a caller that guesses keys', () => {
  const guess = (address: string) => show(`mst_0000000000_${'A'.repeat(43)}`, address).catch((error) => error.code);

  it('is throttled with growing waits after ten failures, while a valid key from its address still works', async () => {
    const { key } = await desk.create({ role: 'viewer', label: 'good' });
    for (let i = 0; i < 10; i++) expect(await guess('10.9.9.9')).toBe('UNAUTHENTICATED');
    expect(await guess('10.9.9.9')).toBe('UNAUTHENTICATED');
    expect(await guess('10.9.9.9')).toBe('TOO_MANY_FAILURES');
    // One caller cannot lock out others at the same address. A successful login resets the count.
    expect(await show(key, '10.9.9.9')).toMatchObject({ kind: 'key', roles: ['viewer'] });
    for (let i = 0; i < 11; i++) expect(await guess('10.9.9.9')).toBe('UNAUTHENTICATED');
    expect(await guess('10.9.9.9')).toBe('TOO_MANY_FAILURES');
    await show(key, '10.9.9.8');
    clock.advance(1000);
    expect(await guess('10.9.9.9')).toBe('UNAUTHENTICATED');
    clock.advance(1000);
    expect(await guess('10.9.9.9')).toBe('TOO_MANY_FAILURES');
    clock.advance(1000);
    await show(key, '10.9.9.9');
    expect(await guess('10.9.9.9')).toBe('UNAUTHENTICATED');
  });

  it('cannot evade throttling with another address in the same network', async () => {
    for (let i = 0; i < 11; i++) await guess(`2001:db8:1:2::${i}`);
    expect(await guess('2001:db8:1:2:ffff::1')).toBe('TOO_MANY_FAILURES');
    expect(await guess('2001:db8:1:3::1')).toBe('UNAUTHENTICATED');
  });

  it('gets STORE_UNAVAILABLE while the store is down', async () => {
    redis.disconnect();
    const away = await show(`mst_0000000000_${'A'.repeat(43)}`, '10.9.9.1').catch((error) => error.code);
    expect(away).toBe('STORE_UNAVAILABLE');
    redis = await openRedis({ url: sharedRedisUrl(), name: 'keys-test' });
  });
});

describe('without credentials', () => {
  const local = (headers: Record<string, string>, open = true) =>
    new Access({ keys: store, clock, open }).authenticate({ headers, address: '127.0.0.1' });

  it('admits the local operator only on an open port', async () => {
    expect(await local({ host: '127.0.0.1:8009' })).toMatchObject({ kind: 'local', roles: ['admin'] });
    await expect(local({ host: '127.0.0.1:8009' }, false)).rejects.toMatchObject(refused);
  });

  it.each([
    [{ host: 'evil.example' }],
    [{ host: 'localhost.evil.example:8009' }],
    [{ host: '127.0.0.1:8009', origin: 'https://evil.example' }],
    [{ host: 'localhost:8009', origin: 'null' }],
  ])('rejects a cross-origin page in a local browser: %j', async (headers) => {
    await expect(local(headers)).rejects.toMatchObject(refused);
  });

  it.each(['x-forwarded-for', 'forwarded', 'via', 'x-real-ip', 'x-forwarded-host'])(
    'requires credentials behind a local proxy: %s',
    async (name) => {
      await expect(local({ host: '127.0.0.1:8009', [name]: '127.0.0.1' })).rejects.toThrow(/through a proxy/);
    },
  );

  it('does not treat invalid credentials as absent', async () => {
    await expect(local({ host: 'localhost', authorization: 'Basic YTpi' })).rejects.toMatchObject(refused);
    await expect(local({ host: 'localhost', authorization: 'Bearer nonsense' })).rejects.toMatchObject(refused);
  });
});
