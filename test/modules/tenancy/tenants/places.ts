// Reads everything that an installation stores, without the code under test.
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gunzipSync } from 'node:zlib';
import { keyPrefix, openRedis } from '../../../../src/base/redis/client.js';
import { namesWithQueues, queuesOf } from '../../../support/prefixes.js';
import type { World } from '../../../support/world.js';

type Place = readonly [name: string, content: string];

async function* inRedis({ client, settings }: World): AsyncGenerator<Place> {
  for (const prefix of client.instance.ports.redis!.prefixes) {
    const redis = await openRedis({ url: String(settings.REDIS_URL), prefix, name: 'test' });
    const readers: Record<string, (key: string) => Promise<unknown>> = {
      string: (key) => redis.get(key),
      hash: (key) => redis.hgetall(key),
      list: (key) => redis.lrange(key, 0, -1),
      set: (key) => redis.smembers(key),
      zset: (key) => redis.zrange(key, 0, '-1'),
      stream: (key) => redis.xrange(key, '-', '+'),
      none: async () => '',
    };
    const own = `${keyPrefix(redis, prefix)}:`;
    for (const key of await redis.keys(`${own}*`))
      yield [`redis ${key.slice(own.length)}`, key + JSON.stringify(await readers[await redis.type(key)]!(key))];
    redis.disconnect();
  }
}

async function* inPostgres({ client, prefix }: World): AsyncGenerator<Place> {
  const { postgres } = client.instance.ports;
  if (postgres === undefined) return;
  const tables = await postgres.query<{ name: string }>(
    'SELECT tablename AS name FROM pg_tables WHERE schemaname = $1',
    [prefix],
  );
  const readable = (value: unknown) => (Buffer.isBuffer(value) ? gunzipSync(value).toString() : JSON.stringify(value));
  for (const { name } of tables)
    for (const row of await postgres.query<object>(`SELECT * FROM ${postgres.schema}.${name}`))
      yield [`postgres ${name}`, Object.values(row).map(readable).join(' ')];
}

/** Leaves out the queues that a running process consumes alone. */
async function* inQueues({ client, redis, prefix, keyPrefix }: World): AsyncGenerator<Place> {
  const { bus } = client.instance.ports;
  const shelves = await redis.smembers(`${keyPrefix}:shelves`);
  for (const queue of new Set([...queuesOf(prefix, await namesWithQueues(redis, prefix)), ...shelves])) {
    if (/\.(feed|published)$/.test(queue) || (await bus.inspect(queue)) === undefined) continue;
    const held = [];
    for (let delivery = await bus.get(queue); delivery !== undefined; delivery = await bus.get(queue))
      held.push(delivery);
    for (const delivery of held) delivery.requeue();
    for (const { message } of held)
      yield [`queue ${queue.slice(prefix.length + 1)}`, `${JSON.stringify(message.headers)} ${message.body}`];
  }
}

function* inBlobs({ settings }: World): Generator<Place> {
  if (settings.MUSTER_BLOBS === undefined) return;
  const folder = fileURLToPath(String(settings.MUSTER_BLOBS));
  for (const file of readdirSync(folder, { recursive: true }) as string[])
    if (statSync(join(folder, file)).isFile()) yield [`blob ${file}`, readFileSync(join(folder, file), 'utf8')];
}

/** For each marker, the keys, rows, messages and blobs that contain it. */
export async function placesWith(w: World, ...markers: readonly string[]): Promise<string[][]> {
  const found = markers.map((): string[] => []);
  for (const read of [inRedis, inPostgres, inQueues, inBlobs])
    for await (const [name, content] of read(w))
      for (const [i, marker] of markers.entries()) if (content.includes(marker)) found[i]!.push(name);
  return found.map((names) => names.sort());
}

/** Such as 'redis body', 'postgres journal', 'queue dlq' and 'blob'. */
export const kindsOf = (places: readonly string[]): string[] => [
  ...new Set(places.map((place) => /^blob|^\w+ [\w-]+(:(#\w+|costs|day))?/.exec(place)![0])),
];
