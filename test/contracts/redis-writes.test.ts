// No store sends a command that a full Redis would refuse.
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';

const src = path.resolve(__dirname, '../../src');
/** MULTI, and the commands that Redis flags as `denyoom`. */
const GROWING =
  'multi|setex|psetex|setnx|mset|incr|incrby|decr|decrby|hset|hsetnx|hmset|hincrby|hincrbyfloat|lpush|rpush|lset|sadd|zadd|zincrby|zunionstore|zinterstore|xadd';
const REFUSED = new RegExp(String.raw`\.(?:${GROWING})\(|(?:\bredis|[pP]ipeline(?:\(\))?)\s*\.(?:set|append)\(`, 'g');

it('stores send MULTI and commands that add data through base/redis/commands.ts', () => {
  const files = (readdirSync(src, { recursive: true }) as string[]).filter((file) => file.endsWith('.ts'));
  const found = files.flatMap((file) =>
    [...readFileSync(path.join(src, file), 'utf8').matchAll(REFUSED)].map(([call]) => `${file}: ${call}`),
  );
  expect(found).toEqual([]);
});
