// Which processes hold a stored format back, on a real Redis.
import type { Redis } from 'ioredis';
import { keysFor } from '../../../src/app/catalog.js';
import { openRedis } from '../../../src/base/redis/client.js';
import { ManualClock } from '../../../src/base/time/manual-clock.js';
import { FormatStore, RECONNECT_MS, UNLISTED } from '../../../src/core/formats/redis-store.js';
import { formatProblems } from '../../../src/core/formats/rules.js';
import { eventually } from '../../support/eventually.js';
import { sharedRedisUrl } from '../../support/shared-servers.js';
import { type World, world } from '../../support/world.js';

let w: World;
const opened: Redis[] = [];
beforeEach(async () => {
  w = await world();
});
afterEach(async () => {
  for (const redis of opened.splice(0)) redis.disconnect();
  await w.close();
});

async function connection(url = sharedRedisUrl()): Promise<Redis> {
  opened.push(await openRedis({ url, prefix: w.prefix, name: 'test' }));
  return opened.at(-1)!;
}

/** All that a client without PostgreSQL leaves in Redis. */
async function connectedClient(name: string): Promise<Redis> {
  const redis = await connection();
  await redis.subscribe(keysFor(w.keyPrefix).formatChannel(2, name));
  return redis;
}

it('names the processes without PostgreSQL', async () => {
  const { formats } = w.client.instance.ports;
  // PostgreSQL is connected to on first use.
  await w.connect('shop', { MUSTER_POSTGRES_URL: 'postgres://muster@127.0.0.1:1/muster' });
  const { id } = w.client.instance;
  expect(await formats.behind(3)).toEqual([id]);
  expect(await formats.behind(4)).toEqual([]);
  expect(formatProblems(await formats.readers(), false).map(({ cause }) => cause)).toEqual([
    `${id} started without MUSTER_POSTGRES_URL`,
  ]);
});

it('does not count an HTTP agent, which has a lease but reads nothing', async () => {
  const { agents, formats } = w.client.instance.ports;
  await agents.beat('http:pager-abc123', 60_000);
  expect(await formats.behind(4)).toEqual([]);
});

it('reports no problem in an installation without PostgreSQL', async () => {
  expect(formatProblems(await w.client.instance.ports.formats.readers(), false)).toEqual([]);
});

it('counts a disconnected process until it could have reconnected, or as long as it has a lease', async () => {
  const clock = new ManualClock();
  const formats = new FormatStore(w.redis, await connection(), keysFor(w.keyPrefix), clock);
  const client = await connectedClient('billing-abc123');
  await w.client.instance.ports.agents.beat('manager-abc123', 60_000);
  const { id } = w.client.instance;
  expect(await formats.behind(3)).toEqual(['billing-abc123', id, 'manager-abc123'].sort());
  client.disconnect();
  await eventually(
    () => formats.readers(),
    (readers) => readers?.length === 1,
  );
  expect(await formats.behind(3)).toEqual(['billing-abc123', id, 'manager-abc123'].sort());
  await clock.advance(RECONNECT_MS);
  expect(await formats.behind(3)).toEqual([id, 'manager-abc123'].sort());
});

it('holds every format back if its Redis user may not list the processes', async () => {
  await w.redis.acl('SETUSER', w.prefix, 'on', '>secret', '~*', '&*', '+@all', '-pubsub|channels');
  try {
    const url = Object.assign(new URL(sharedRedisUrl()), { username: w.prefix, password: 'secret' });
    const redis = await connection(url.href);
    const formats = new FormatStore(redis, redis, keysFor(w.keyPrefix));
    expect(await formats.behind(3)).toEqual([UNLISTED]);
    expect(formatProblems(await formats.readers(), true)).toMatchObject([{ next: 'muster access apply' }]);
  } finally {
    await w.redis.acl('DELUSER', w.prefix);
  }
});
