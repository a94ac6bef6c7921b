// What the embedded server does that a comparison with Redis cannot show.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { EmbeddedConnection } from '../../../../src/base/redis/embedded/connection.js';
import { EmbeddedServer } from '../../../../src/base/redis/embedded/server.js';
import { runScript } from '../../../../src/base/redis/script.js';
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { scriptOf } from './script-of.js';

function open() {
  const clock = new ManualClock();
  const server = new EmbeddedServer(clock, Math.random);
  return { clock, server, redis: new EmbeddedConnection(server) };
}

const names = (count: number): string[] => Array.from({ length: count }, (_, n) => `n${n}`);

it.each([
  ['FLUSHALL', /unknown command/],
  ['SET a 1 EX 5', /unsupported option 'EX'/],
  ['ZRANGE a 0 1 SIDEWAYS', /unsupported option/],
  ['SCAN 0 TYPE hash', /unsupported option/],
  ['XADD a NOMKSTREAM * b c', /ERR/],
  ['GET a b', /wrong number of arguments/],
])('refuses %s', (command, error) => {
  expect(() => open().server.execute(command.split(' '))).toThrow(error);
});

it('has every command that a script names', () => {
  const sources = join(__dirname, '../../../../src');
  const files = readdirSync(sources, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.lua'));
  const text = files.map((file) => readFileSync(join(sources, file), 'utf8')).join();
  const commands = new Set(Array.from(text.matchAll(/redis\.p?call\(\s*'(\w+)'/g), ([, name]) => name!));
  expect(commands.size).toBeGreaterThan(50);
  const { server } = open();
  const isUnknown = (name: string): boolean => {
    try {
      server.execute([name]);
      return false;
    } catch (error) {
      return /unknown command/.test(String(error));
    }
  };
  expect([...commands].filter(isUnknown)).toEqual([]);
});

it('expires a key by its clock', async () => {
  const { clock, redis } = open();
  await redis.set('a', '1', 'PX', 1000);
  clock.advance(999);
  expect(await redis.pttl('a')).toBe(1);
  clock.advance(1);
  expect(await redis.get('a')).toBeNull();
});

it('frees expired keys that nobody reads', async () => {
  const { clock, server, redis } = open();
  for (const key of names(100)) await redis.set(`long:${key}`, '1', 'PX', 3_600_000);
  for (const key of names(5000)) await redis.set(key, '1', 'PX', 1000);
  for (let poll = 0; poll < 20; poll++) {
    clock.advance(100);
    await redis.ping();
  }
  expect(server.keyspace.size).toBe(100);
});

it('scans in pages, and returns every member that exists throughout', async () => {
  const all = names(400);
  const removals = fc.array(fc.subarray(all, { maxLength: 20 }));
  await fc.assert(
    fc.property(removals, async (removed) => {
      const { redis } = open();
      await redis.sadd('set', all);
      const pages: string[][] = [];
      let cursor = '0';
      do {
        const [next, page] = await redis.sscan('set', cursor, 'COUNT', 30);
        await redis.srem('set', 'none', ...(removed[pages.length] ?? []));
        await redis.sadd('set', `added-${pages.push(page)}`);
        cursor = next;
      } while (cursor !== '0');
      const left = (await redis.smembers('set')).filter((member) => !member.startsWith('added'));
      expect(pages[0]).toHaveLength(30);
      expect(left.filter((member) => !pages.flat().includes(member))).toEqual([]);
    }),
    { numRuns: 20 },
  );
});

it('samples distinct members, and each member at some time', async () => {
  const { redis } = open();
  await redis.sadd('set', names(10));
  const samples = await Promise.all(names(300).map(() => redis.srandmember('set', 3)));
  expect(samples.filter((sample) => new Set(sample).size !== 3)).toEqual([]);
  expect(new Set(samples.flat()).size).toBe(10);
});

it('keeps a large sorted set in order', async () => {
  const { redis } = open();
  const all = names(20_000);
  await redis.zadd('set', ...all.flatMap((member, n) => [n, member]));
  await redis.zremrangebyscore('set', 100, 9999);
  expect(await redis.zrange('set', 99, '100')).toEqual(['n99', 'n10000']);
  expect(await redis.zrank('set', 'n19999')).toBe(10_099);
});

it('ends a blocking read with an entry of its stream, or after its time', async () => {
  const { clock, redis } = open();
  const read = (after: string) => redis.xread('BLOCK', 1000, 'STREAMS', 'feed', after);
  const first = read('0-0');
  await redis.xadd('other', '1-1', 'a', 'b');
  await redis.xadd('feed', '1-1', 'a', 'b');
  expect(await first).toEqual([['feed', [['1-1', ['a', 'b']]]]]);
  const second = read('1-1');
  clock.advance(1000);
  expect(await second).toBeNull();
});

it('ends the subscriptions and commands of a closed connection', async () => {
  const { server, redis } = open();
  await redis.subscribe('news');
  expect(server.execute(['PUBLISH', 'news', 'a'])).toBe(1);
  redis.disconnect();
  expect(server.execute(['PUBLISH', 'news', 'b'])).toBe(0);
  await expect(redis.get('a')).rejects.toThrow('The connection to the in-memory store is closed');
});

it('restarts from saved data as another process', async () => {
  const { server, redis } = open();
  await redis.hset('hash', 'a', 1);
  const info = await redis.info();
  const restart = server.save();
  await redis.hset('hash', 'a', 2);
  await redis.set('later', 1);
  restart();
  expect([await redis.keys('*'), await redis.hget('hash', 'a')]).toEqual([['hash'], '1']);
  expect(await redis.info()).not.toBe(info);
});

it('runs scripts after many others have failed, and after its memory has grown', async () => {
  const { redis } = open();
  const failing = scriptOf('return redis.call("NONE")');
  for (let i = 0; i < 2000; i++) await expect(runScript(redis, failing, ['p'])).rejects.toThrow('unknown command');
  const large = 'ü'.repeat(20_000_000);
  expect(await runScript(redis, scriptOf('return #(ARGV[2] .. ARGV[2])'), ['p', large])).toBe(80_000_000);
});
