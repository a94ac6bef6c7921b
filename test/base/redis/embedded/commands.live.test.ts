// The embedded server answers commands and scripts as Redis does. The stores' own tests run on both servers too.
import * as fc from 'fast-check';
import type { Redis } from 'ioredis';
import { runScript } from '../../../../src/base/redis/script.js';
import { embeddedRedis } from '../../../support/embedded.js';
import { type LiveTasks, liveTasks } from '../../../support/live-tasks.js';
import { caseCount } from '../../../support/seeds.js';
import { scriptOf } from './script-of.js';

let live: LiveTasks;
beforeAll(async () => {
  live = await liveTasks();
});
afterAll(() => live.close());

/** Of an error, only the code is compared. */
const outcomeOf = (reply: Promise<unknown>): Promise<unknown> =>
  reply.catch((error: Error) => /\b(ERR|WRONGTYPE)\b/.exec(error.message)?.[0] ?? error.message);

const VALUES: Record<string, readonly string[]> = {
  name: ['a', 'b', 'c', 'ab', 'ü', '😀', '\uffff', ''],
  index: ['0', '1', '2', '-1', '-2', '-9', '9', 'x'],
  count: ['1', '2', '9'],
  score: ['0', '1', '1.5', '-2', '+inf', '-inf', '1767225600000.5'],
  bound: ['0', '(0', '1', '(1.5', '-inf', '+inf', 'x'],
  lex: ['-', '+', '[a', '(a', '[b', '(ü', 'a'],
  id: ['1-1', '1-2', '2', '3-0', '3-18446744073709551615'],
  end: ['-', '+', '1', '1-2', '(1-1', '(3-0'],
  if: ['NX', 'XX', 'GT', 'LT', 'CH'],
};

/** A word in lower case stands for one of its VALUES. */
const COMMANDS = {
  strings: 'SET name, SET name NX, SET name XX GET, SET name PX 900000, GET, STRLEN, PEXPIRE 900000, PERSIST',
  hashes:
    'HSET name index, HSET name name name, HSETNX name name, HDEL name name, HINCRBY name index, HGET name, ' +
    'HMGET name name, HGETALL, HKEYS, HVALS, HLEN, HEXISTS name, HSCAN 0 MATCH a*',
  sets: 'SADD name name, SREM name, SCARD, SISMEMBER name',
  lists:
    'RPUSH name name name, LPOP, LPOP count, LLEN, LINDEX count, LINDEX -2, LRANGE index index, LTRIM index index, ' +
    'LPOS name, LPOS name RANK -1 MAXLEN count',
  'sorted sets':
    'ZADD score name score name, ZADD if score name, ZADD if if score name, ZREM name, ZCARD, ZSCORE name, ' +
    'ZMSCORE name name, ZRANK name, ZCOUNT bound bound, ZRANGE index index WITHSCORES, ZREVRANGE index index, ' +
    'ZRANGEBYSCORE bound bound LIMIT count count, ZREVRANGEBYSCORE bound bound LIMIT 0 count, ' +
    'ZRANGE bound bound BYSCORE REV LIMIT count -1, ZPOPMIN count, ZREMRANGEBYRANK index index, ' +
    'ZREMRANGEBYSCORE bound bound',
  'sorted sets by name': 'ZADD 0 name 0 name, ZRANGE lex lex BYLEX, ZRANGE lex lex BYLEX REV LIMIT 0 count',
  streams:
    'XADD id name name, XADD MAXLEN count id name name, XLEN, XRANGE end end, XREVRANGE end end COUNT count, ' +
    'XTRIM MINID id',
};

/** Most commands come from scripts, which get the replies of RESP2 on any connection. */
const CALL = scriptOf('return redis.call(ARGV[2], ARGV[1], unpack(ARGV, 3))');

function commandOf(template: string): fc.Arbitrary<string[]> {
  return fc.tuple(...template.split(' ').map((word) => fc.constantFrom(...(VALUES[word] ?? [word]))));
}

it.each(Object.entries(COMMANDS))('gives the same replies for %s', async (_, templates) => {
  const command = fc.oneof(...[...templates.split(', '), 'TYPE', 'EXISTS'].map(commandOf));
  const key = `${live.keys.prefix}:key`;
  const property = fc.property(fc.array(command, { minLength: 20, maxLength: 60 }), async (commands) => {
    const repliesOf = async (redis: Redis) => {
      await runScript(redis, CALL, [key, 'DEL']);
      return Promise.all(commands.map(([name, ...args]) => outcomeOf(runScript(redis, CALL, [key, name!, ...args]))));
    };
    expect(await repliesOf(embeddedRedis())).toEqual(await repliesOf(live.redis));
  });
  await fc.assert(property, { numRuns: caseCount(500) });
});

it.each([
  'return { 1, 2.9, -2.9, "ü", true, false, { {} }, nil, 3 }',
  'return { #ARGV[2], string.upper(ARGV[2]), redis.sha1hex(ARGV[2]) }',
  'return { tostring(2^53), tostring(0.1), string.format("%.0f", 1767225600000123) }',
  'return cjson.encode({ 1, 0.1, 1767225600000, "a/\\n\\1\\127" .. ARGV[2], true, cjson.null, {}, { a = { 1, nil, 3 } } })',
  'return cjson.decode(\'["\\\\u00fc\\\\ud83d\\\\ude00", 1e3, null, 2]\')',
  'return cjson.encode(1 / 0)',
  'return cjson.decode("{")',
  'math.randomseed(42) return { math.random(1000), math.random(5, 500), math.random() * 1e6 }',
  'return { redis.call("SET", ARGV[1], 1), redis.pcall("HGET", ARGV[1], "a").err }',
  'redis.call("SET", ARGV[1], 1) return redis.call("HGET", ARGV[1], "a")',
  'redis.call("SET", ARGV[1], 1767225600000123) return redis.call("GET", ARGV[1])',
  'return redis.call("SET", ARGV[1], {})',
  'return { pcall(redis.call, "HGET") }',
  '#!lua flags=no-writes\nreturn redis.call("DEL", ARGV[1])',
  'return missing',
  'created = 1',
  'error({ err = "WRONGTYPE of its own" })',
])('gives the same result for: %s', async (source) => {
  const run = async (redis: Redis) => {
    const reply = await outcomeOf(runScript(redis, scriptOf(source), [`${live.keys.prefix}:script`, 'aü😀']));
    // The texts of errors differ between versions of Redis.
    return source.includes('pcall(redis.call') ? (reply as unknown[]).map((item) => typeof item) : reply;
  };
  expect(await run(embeddedRedis())).toEqual(await run(live.redis));
});
