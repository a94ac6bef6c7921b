// Lua scripts refer to hash fields by name, and each feature's keys.ts maps those to the stored names. This test
// catches a wrong name before a script runs.
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { hashArguments, hashes, readHash } from '../../src/base/redis/fields.js';
import { withFields } from '../../src/base/redis/script-text.js';
import { TASK } from '../../src/core/policies/keys.js';

const src = path.resolve(__dirname, '../../src');
const scripts = (readdirSync(src, { recursive: true }) as string[])
  .filter((file) => file.endsWith('.lua'))
  .map((file) => ({ file, text: readFileSync(path.join(src, file), 'utf8') }));

/** HMGET results have the same variable names in all scripts: `task` has the fields of TASK. */
const records = new Map(
  scripts.flatMap(({ text }) =>
    [...text.matchAll(/local (\w+) =\s+HMGET\(.*?\b(?!KEY\.)([A-Z]+)\.\w/gs)].map(
      ([, variable, hash]) => [variable!, hash!] as const,
    ),
  ),
);

it('every field that a script names exists', () => {
  expect(scripts.length).toBeGreaterThan(40);
  for (const { file, text } of scripts) expect(withFields(text, file)).not.toMatch(/\bHMGET\(/);
});

it('every field of a record that a script uses exists', () => {
  expect(records.get('task')).toBe('TASK');
  const fields = (hash: string) => hashes.get(hash)!;
  const unknown = scripts.flatMap(({ file, text }) =>
    [...text.replace(/^ *--.*$/gm, '').matchAll(/(?<!')\b([a-z_]+)\.([a-z_]+)\b/g)]
      .filter(([, variable, name]) => records.has(variable!) && !(name! in fields(records.get(variable!)!)))
      .map(([use]) => `${file}: ${use}`),
  );
  expect(unknown).toEqual([]);
});

it('substitutes short field names, and returns multi-field reads under their long names', () => {
  expect(withFields("redis.call('HSET', key, TASK.state, 'ready')\n-- TASK.none\n", 'x')).toBe(
    "redis.call('HSET', key, 's', 'ready')\n\n",
  );
  expect(withFields("local task = HMGET(key_of('task', id), TASK.state,\n  TASK.token)", 'x')).toBe(
    "local task = redis.call('HMGET', key_of('task', id), 's',\n  'k') task = { state = task[1], token = task[2] }",
  );
  expect(withFields('return HMGET(key, RUN.total)', 'x')).toBe(
    "local values = redis.call('HMGET', key, 'n') return { total = values[1] }",
  );
  expect(() => withFields('return TASK.stat', 'tasks/x')).toThrow(
    'tasks/x.lua: no keys.ts declares the field TASK.stat.',
  );
  expect(() => withFields('return TUSK.state', 'tasks/x')).toThrow('TUSK.state');
});

it.each([
  ['KEY.timers', "(PREFIX .. ':timers')"],
  ['KEY.held(a or b)', "(PREFIX .. ':held:' .. (a or b))"],
  ['KEY.task(join(run, key))', "(PREFIX .. ':task:' .. tag(join(run, key)))"],
  ["KEY.withheld(t[1],'a,)')", "(PREFIX .. ':waiters:#gate:p' .. (t[1]) .. ':' .. ('a,)'))"],
  ['KEY.run(f(KEY.runs)) == 1', "(PREFIX .. ':run:{' .. (f((PREFIX .. ':runs'))) .. '}') == 1"],
])('expands %s', (written, expanded) => {
  expect(withFields(written, 'x')).toBe(expanded);
});

it.each([
  ['KEY.timer', 'x.lua: no keys.ts declares KEY.timer.'],
  ['KEY.held', 'x.lua: KEY.held takes 1 argument(s).'],
  ['KEY.timers(id)', 'x.lua: KEY.timers takes 0 argument(s).'],
])('refuses %s', (written, message) => {
  expect(() => withFields(written, 'x')).toThrow(message);
});

it('no two fields of a hash have the same short name', () => {
  for (const fields of hashes.values()) {
    const stored = Object.values(fields).map((field) => field.stored);
    expect(new Set(stored).size).toBe(stored.length);
  }
});

it('reads what it writes, and omits unset and unknown fields', () => {
  const values = { state: 'ready', priority: 2, least_connections: true, error: '{"code":"X"}', limit: undefined };
  const stored = hashArguments(TASK, values).map(String);
  expect(stored).toEqual(['s', 'ready', 'p', '2', 'lc', '1', 'er', '{"code":"X"}']);
  const pairs = stored.flatMap((name, i) => (i % 2 === 0 ? [[name, stored[i + 1]!]] : []));
  expect(readHash(TASK, Object.fromEntries([...pairs, ['of-later', '1']]))).toEqual({
    state: 'ready',
    priority: 2,
    least_connections: true,
    error: { code: 'X' },
  });
});
