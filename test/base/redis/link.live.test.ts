// Linking changes where a script's functions are created, and nothing about what the script does.

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { ALL_HOOKS } from '../../../src/base/redis/hooks.js';
import { assemble } from '../../../src/base/redis/includes.js';
import { link } from '../../../src/base/redis/link.js';
import { luaText } from '../../../src/base/redis/lua.js';
import { loadScript } from '../../../src/base/redis/script.js';
import { liveTasks } from '../../support/live-tasks.js';

let redis: Redis;
let close: () => Promise<unknown>;
beforeAll(async () => {
  ({ redis, close } = await liveTasks());
});
afterAll(() => close());

const FILES: Record<string, string> = {
  'a/common': `-- @include base/redis/lazy
local STEP = 10
local total = 0
local function add() total = total + STEP end
local function add_twice()
  add()
  add()
  return total
end
local function unused() return 'never sent' end
-- @lazy counter`,
  'a/counter': `local calls = 0
local function count()
  calls = calls + 1
  return calls + lazy.add_twice()
end
return { count = count }`,
};

const linked = (main: string) =>
  link(
    assemble('a/main', (path) => (path === 'a/main' ? `-- @include common\n${main}` : (FILES[path] ?? luaText(path)))),
  );

it.each([
  ['a lazy function changes the variables of the script', 'add()\nlazy.add_twice()\nreturn total', 30],
  ['a module keeps its state between uses', 'lazy.counter.count()\nreturn lazy.counter.count()', 42],
  [
    'a module is not created before its first use',
    "local before = is_loaded('counter')\nlazy.counter.count()\nreturn { tostring(before), tostring(is_loaded('counter')) }",
    ['false', 'true'],
  ],
])('%s', async (_, main, reply) => {
  expect(await redis.eval(linked(main), 0)).toEqual(reply);
});

it('names the lazy code that a script lacks', async () => {
  await expect(redis.eval(linked('lazy.add_twice()\nreturn lazy.absent'), 0)).rejects.toThrow('has no lazy.absent');
});

it('omits what a script cannot reach', () => {
  expect(linked('add()')).toContain('STEP = 10');
  expect(linked('add()')).not.toMatch(/add_twice|never sent|calls/);
});

describe('the scripts of the product', () => {
  const files = readdirSync(join(__dirname, '../../../src'), { recursive: true, encoding: 'utf8' });
  const paths = files.filter((file) => file.endsWith('.lua')).map((file) => file.slice(0, -'.lua'.length));
  const assembled = paths
    .filter((path) => path !== ALL_HOOKS)
    .map((path) => ({ path, lines: assemble(path, luaText) }));
  const included = new Set(
    assembled.flatMap(({ path, lines }) => lines.map((line) => line.path).filter((other) => other !== path)),
  );
  const scripts = assembled.filter(({ path }) => !included.has(path));

  // Lua refuses a function that uses more than 60 outer names, or has more than 200 variables.
  it('compile', async () => {
    expect(scripts.length).toBeGreaterThan(200);
    for (const { path } of scripts)
      await expect(redis.script('LOAD', loadScript('', path).source)).resolves.toHaveLength(40);
  }, 120_000);

  it('assign to no constant, of which lazy code would change only its copy', () => {
    const assignments = scripts.flatMap(({ lines }) => lines.filter(({ text }) => /^ *[A-Z_]+ = .*[^,]$/.test(text)));
    expect(assignments).toEqual([]);
  });

  it('run no lazy code before it can be created', () => {
    for (const { path, lines } of scripts) {
      const [before, after] = link(lines).split('function create_lazy(');
      const code = before!.replace(/^(local )?function (.* end$|[\s\S]*?^end$)/gm, '');
      const calls = after === undefined ? [] : code.match(/\b[a-z_]+(?=\()/g)!;
      const others = calls.filter(
        (name) => !/^(redis_time_us|floor|setmetatable|function|create_lazy|error|tonumber|digits)$/.test(name),
      );
      expect({ path, others }).toEqual({ path, others: [] });
    }
  });

  it('name no top-level variable after a function of Lua, which lazy code could then not call', () => {
    const SHADOW = /^local (?:function )?(?:\w+, )*(?:type|next|select|error|unpack|pairs|ipairs|string|table|math)\b/;
    const withLazy = scripts.filter(({ lines }) => lines.some(({ module }) => module !== undefined));
    expect(withLazy.flatMap(({ lines }) => lines.filter(({ text }) => SHADOW.test(text)))).toEqual([]);
  });
});
