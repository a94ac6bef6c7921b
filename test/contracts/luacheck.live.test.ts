// Lints the Lua scripts as Redis receives them: with their includes, and with their macros expanded.
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { luaText } from '../../src/base/redis/lua.js';
import { hasLuacheck, luacheck } from '../support/luacheck.js';
import { describeUnless, missingProgram } from '../support/skip.js';

describeUnless(missingProgram('luacheck', hasLuacheck()))('luacheck', () => {
  it('finds nothing in any script', () => {
    const files = readdirSync(join(__dirname, '../../src'), { recursive: true, encoding: 'utf8' });
    const paths = files.filter((file) => file.endsWith('.lua')).map((file) => file.slice(0, -'.lua'.length));
    expect(paths).toContain('core/queue/attempt/settle');
    expect(luacheck(paths, luaText)).toEqual([]);
  }, 300_000);

  const FILES = {
    'a/common': 'local lazy = {}\nlocal shared = 1\n-- @lazy rare',
    'a/rare': '-- @include inner\nreturn inner',
    'a/inner': 'local inner = 2',
    'a/one': '#!lua\n-- @include common\n-- @include common\nreturn shared, lazy.rare',
    'b/two': '-- @include a/common\nreturn 2',
  };

  it.each([
    ['nothing for a name that only one script uses', {}, []],
    ['a missing include', { 'b/two': '\nreturn shared' }, ["b/two.lua:2: accessing undefined variable 'shared'"]],
    [
      'a fault in a lazy module once',
      { 'a/inner': '\n\nlocal inner = typo' },
      ["a/inner.lua:3: accessing undefined variable 'typo'"],
    ],
    [
      'a name that is local to a lazy module',
      { 'b/two': '-- @include a/common\nreturn inner' },
      ["b/two.lua:2: accessing undefined variable 'inner'"],
    ],
    [
      'a name that no script uses',
      { 'a/one': '-- @include common\nreturn lazy.rare' },
      ["a/common.lua:2: unused variable 'shared'"],
    ],
    [
      'an unused argument and variable of a shared function',
      { 'a/common': `${FILES['a/common']}\nlocal function f(a, b)\n  local c = a\nend\nf()` },
      ["a/common.lua:4: unused argument 'b'", "a/common.lua:5: unused variable 'c'"],
    ],
    [
      'a variable that a shared function sets and no script reads',
      { 'a/common': `${FILES['a/common']}\nlocal last\nlocal function f(a)\n  last = a\nend\nf()` },
      ["a/common.lua:4: variable 'last' is never accessed"],
    ],
    ['a misspelt lazy name', { 'b/two': 'return lazy.rar' }, ["b/two.lua:1: accessing undefined variable 'rar'"]],
    ['a syntax error', { 'b/two': 'local = 1' }, ["b/two.lua:1: expected identifier near '='"]],
  ])('reports %s', (_, changes, findings) => {
    const files: Record<string, string> = { ...FILES, ...changes };
    expect(luacheck(Object.keys(files), (path) => files[path]!)).toEqual(findings);
  });
});
