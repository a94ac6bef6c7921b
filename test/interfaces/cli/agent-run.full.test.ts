// `muster agent run FILE`: supported exports, errors for files that cannot run, and --watch.
import { existsSync, mkdtempSync, renameSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { agentsOf } from '../../../src/interfaces/cli/commands/agent/agent-file.js';
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';
import { BUILT, type Environment, environmentOf, json, type Started, start } from './terminal.js';

jest.setTimeout(240_000);

/** Resolves the package as a user's file would resolve an installed copy. */
const MUSTER = JSON.stringify(resolve(__dirname, '../../..'));

let w: World;
let env: Environment;
const folder = mkdtempSync(join(tmpdir(), 'muster-agent-run-'));
const running: Started[] = [];
beforeAll(async () => {
  w = await world();
  env = environmentOf(w);
  await w.manager();
});
afterAll(async () => {
  for (const { child } of running) child.kill('SIGKILL');
  await w.close();
});

/** Writes atomically, so that a watcher never sees an empty file. */
function write(name: string, text: string): string {
  const file = join(folder, name);
  writeFileSync(`${file}.new`, text);
  renameSync(`${file}.new`, file);
  return file;
}
const begin = (words: readonly string[], more: Environment = {}): Started =>
  start(['agent', 'run', ...words], { ...env, ...more }, null, undefined, BUILT);
async function run(words: readonly string[], more?: Environment): Promise<Started> {
  const started = begin(words, more);
  running.push(started);
  await eventually(started.out, (out) => out.includes('offers'), { withinMs: 60_000 });
  return started;
}

it('runs the example until Ctrl-C', async () => {
  const { out, child, ended } = await run([resolve(__dirname, '../../../examples/greeter.mjs')]);
  expect(out()).toBe('greeter offers greet; press Ctrl-C to stop\n');
  const greeted = await json(['submit', 'greet', '--input', '{"name": "you"}', '--wait'], env);
  expect(greeted.document).toMatchObject({ status: 'completed', output: 'Hello, you!' });
  child.kill('SIGINT');
  expect((await ended).code).toBe(130);
  expect(await w.client.agents()).toEqual([]);
});

it('exits on a signal even while the file is still loading', async () => {
  const started = begin([
    write('endless.mjs', "console.log('loading'); await new Promise((done) => setTimeout(done, 1e9));"),
  ]);
  running.push(started);
  await eventually(started.out, (out) => out.includes('loading'), { withinMs: 60_000 });
  started.child.kill('SIGTERM');
  expect(await started.ended).toMatchObject({ code: 0, err: expect.not.stringContaining('was not run') });
});

it('creates one agent from a TypeScript file with handlers, named after the file', async () => {
  const file = write(
    'Word Counter.ts',
    `import { capability } from 'muster';
     export const count = capability('count').handle((text: unknown): number => String(text).split(' ').length);
     export const shout = capability('shout').handle((text: unknown): string => String(text).toUpperCase());`,
  );
  // The loader that is installed here.
  const loader = { NODE_OPTIONS: `-r ${resolve(__dirname, '../../support/register.cjs')}` };
  const { out, child, ended } = await run([file], loader);
  expect(out()).toBe('word-counter offers count, shout; press Ctrl-C to stop\n');
  expect(await w.client.result(await w.client.submit('count', 'a b c'))).toBe(3);
  child.kill('SIGTERM');
  expect((await ended).code).toBe(0);
});

it('reloads a changed file after tasks finish, and keeps running after an error', async () => {
  const gate = join(folder, 'open');
  const source = (answer: string): string =>
    `const { agent, capability } = require(${MUSTER});
     const { existsSync } = require('node:fs');
     const slow = capability('slow').handle(async (_, context) => {
       await context.client.publish('slow.began', null);
       while (!existsSync(${JSON.stringify(gate)})) await new Promise((done) => setTimeout(done, 20));
       return ${answer};
     });
     module.exports = agent('changing', [slow, capability('answer').handle(() => ${answer})]);`;
  const file = write('changing.cjs', source('1'));
  const { out, err, child, ended } = await run([file, '--watch']);
  const times = (count: number) => (text: string) => text.split('offers').length > count;
  const answer = async () => w.client.result(await w.client.submit('answer'));

  let hasBegun = false;
  await w.client.subscribe('slow.began', () => {
    hasBegun = true;
  });
  const slow = await w.client.submit('slow');
  await eventually(
    () => hasBegun,
    (seen) => seen,
  );
  write('changing.cjs', source('2'));
  await eventually(err, (text) => text.includes('changing.cjs changed'), { withinMs: 60_000 });
  expect(existsSync(gate)).toBe(false);
  writeFileSync(gate, '');
  expect(await w.client.result(slow)).toBe(1);
  await eventually(out, times(2), { withinMs: 60_000 });
  expect(await answer()).toBe(2);

  write('changing.cjs', 'const { agent = require("x");');
  await eventually(err, (text) => text.includes('The previous version keeps running'), { withinMs: 60_000 });
  expect(err()).toMatch(/changing\.cjs:1\n(.*\n)+.*SyntaxError/);
  expect(await answer()).toBe(2);

  write('changing.cjs', source('3'));
  await eventually(out, times(3), { withinMs: 60_000 });
  expect(await answer()).toBe(3);
  child.kill('SIGINT');
  expect((await ended).code).toBe(130);
});

it('says that a watched agent has ended, and starts it again after a change', async () => {
  const source = `const { agent, capability } = require(${MUSTER});
     module.exports = agent('mortal', capability('pid').handle(() => process.pid));`;
  const { out, err, child, ended } = await run([write('mortal.cjs', source), '--watch']);
  process.kill((await w.client.result(await w.client.submit('pid'))) as number, 'SIGKILL');
  await eventually(err, (text) => text.includes("The agent's process has ended"));
  write('mortal.cjs', source.replace("'mortal'", "'reborn'"));
  await eventually(out, (text) => text.includes('reborn offers'));
  child.kill('SIGINT');
  await ended;
  expect(err().split('has ended')).toHaveLength(2);
});

it('does not promise to retry with invalid settings', async () => {
  const { err, ended } = begin([resolve(__dirname, '../../../examples/greeter.mjs')], { MUSTER_LEASE_MS: 'soon' });
  expect((await ended).code).not.toBe(0);
  expect(err()).toContain('MUSTER_LEASE_MS');
  expect(err()).not.toContain('retrying');
});

it('reloads a file that changed while it was loading', async () => {
  const gate = join(folder, 'loaded');
  const source = (answer: number): string =>
    `const { agent, capability } = require(${MUSTER});
     const { existsSync } = require('node:fs');
     console.log('loading');
     while (!existsSync(${JSON.stringify(gate)})) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
     module.exports = agent('late', capability('late').handle(() => ${answer}));`;
  const started = begin([write('late.cjs', source(1)), '--watch']);
  running.push(started);
  await eventually(started.out, (out) => out.includes('loading'), { withinMs: 60_000 });
  write('late.cjs', source(2));
  await eventually(started.err, (text) => text.includes('late.cjs changed'), { withinMs: 60_000 });
  writeFileSync(gate, '');
  await eventually(started.out, (out) => out.split('offers').length > 2, { withinMs: 60_000 });
  expect(await w.client.result(await w.client.submit('late'))).toBe(2);
  started.child.kill('SIGINT');
  expect((await started.ended).code).toBe(130);
});

it.each([
  ['exports nothing', '', "it exports nothing. Next: end it with `export default agent('my-agent', handler)`"],
  ['exports something else', 'module.exports = { port: 80 };', 'it exports neither an agent nor a capability'],
  ['has no handler', "exports.a = require('muster').capability('greet');", "its capability 'greet' has no handler"],
  ['needs what is not installed', "require('left-out');", 'npm install left-out'],
  ['throws', "throw new Error('no such table');", 'Error: no such table\n  at'],
])('suggests a fix for a file that %s', async (name, text, said) => {
  const loading = agentsOf(write(`${name}.cjs`, text), undefined);
  await expect(loading).rejects.toMatchObject({ code: 'FILE_NOT_RUN', message: expect.stringContaining(said) });
});

it('exits 2 for a file that cannot be run, and suggests a similar file', async () => {
  const file = write('known.cjs', 'process.exit();');
  const [loaded, missing] = await Promise.all([begin([file]).ended, begin([file.replace('known', 'knwon')]).ended]);
  expect([loaded.code, missing.code]).toEqual([2, 2]);
  expect(loaded.err).toContain('its process exited while loading it');
  expect(missing.err).toContain('it does not exist. Next: check whether you meant known.cjs.');
});

it("shows only the user's stack frames when a file throws while loading", async () => {
  const { err } = await begin([write('throwing.cjs', "throw new Error('no such table');")]).ended;
  expect(err).toMatch(/at .*throwing\.cjs:1/);
  expect(err).not.toContain('agent-file');
});
