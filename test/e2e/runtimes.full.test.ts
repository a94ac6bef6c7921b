// The packed package in a project of pnpm: on Bun and Deno, and with the recipes for NestJS and Sentry.
import { execFile, execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { transformSync } from 'esbuild';
import { serving } from '../support/http.js';
import { RECIPES } from '../support/recipes.js';
import { World } from '../support/world.js';

jest.setTimeout(400_000);

const root = join(__dirname, '../..');
const folder = mkdtempSync(join(tmpdir(), 'muster-runtimes-'));
const project = join(folder, 'project');
const tool = (name: string): string => join(folder, 'node_modules/.bin', name);
const TOOLS = ['bun@1.5.0', 'deno@2.9.6', 'pnpm@12.31.0'];
const PACKAGES = ['@sentry/node@11.32.0', '@nestjs/common@12', '@nestjs/core@12', 'reflect-metadata', 'rxjs'];

let world: World;
async function run(program: string, words: string[], settings: object = {}): Promise<string> {
  const env = { ...process.env, MUSTER_LOG_LEVEL: 'silent', ...settings };
  return (await promisify(execFile)(program, words, { cwd: project, env })).stdout.trim();
}

beforeAll(async () => {
  const npm = (cwd: string, ...words: string[]): string => String(execFileSync('npm', words, { cwd })).trim();
  mkdirSync(project);
  const allowScripts = Object.fromEntries(TOOLS.map((name) => [name, true]));
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ private: true, allowScripts }));
  writeFileSync(join(project, 'package.json'), '{"private": true, "type": "module"}');
  npm(folder, 'install', '--prefer-offline', '--no-audit', '--no-fund', ...TOOLS);
  const tarball = npm(root, 'pack', '--silent', '--pack-destination', folder).split('\n').at(-1)!;
  // pnpm exits with 1 if a package has an install script.
  await run(tool('pnpm'), ['add', join(folder, tarball)]);
  await run(tool('pnpm'), ['add', '--ignore-scripts', ...PACKAGES]);
  world = await World.open();
});
afterAll(async () => {
  await world?.close();
  rmSync(folder, { recursive: true, force: true });
});

const SMOKE = `
import { agent, connect, workflow } from 'muster';
import { createClient } from 'muster/client';
const double = workflow('double', async (n, flow) => {
  await flow.context.emit('working');
  return flow.step('double', () => 2 * n);
});
const client = await connect();
const running = await agent('ann', double).start(client);
const http = createClient({ url: process.env.MUSTER_API_URL });
const task = await http.submit(double, 2);
const entries = [];
for await (const { type } of http.stream(task)) entries.push(type);
console.log([await client.result(await client.submit(double, 1)), await http.result(task), ...entries].join());
await running.stop();
await client.close();
`;

it.each([
  ['bun', []],
  ['deno', ['run', '--allow-all']],
])('an agent and both clients run on %s', async (runtime, words) => {
  writeFileSync(join(project, 'smoke.js'), SMOKE);
  const server = await serving(world.client);
  const printed = run(tool(runtime), [...words, 'smoke.js'], { ...world.settings, MUSTER_API_URL: server.api.url });
  expect(await printed.finally(server.stop)).toBe('2,4,chunk,end');
});

function runRecipe(file: string, program: string): Promise<string> {
  const tsconfigRaw = { compilerOptions: { experimentalDecorators: true } };
  writeFileSync(join(project, 'recipe.js'), transformSync(RECIPES[file]!, { loader: 'ts', tsconfigRaw }).code);
  writeFileSync(join(project, 'main.js'), program);
  return run(process.execPath, ['main.js'], { AMQP_URL: '', REDIS_URL: '' });
}

it('NestJS provides the client, and closes it', async () => {
  const program = `
    import { NestFactory } from '@nestjs/core';
    import { Client } from 'muster';
    import { MusterModule } from './recipe.js';
    const app = await NestFactory.createApplicationContext(MusterModule, { logger: false });
    const client = app.get(Client);
    await client.cancel(await client.submit('order'));
    await app.close();
    console.log(await client.submit('order').catch(({ code }) => code));`;
  expect(await runRecipe('muster.module.ts', program)).toBe('CLOSED');
});

it('Sentry gets the failure of a handler, and not its suspension', async () => {
  const program = `
    import * as Sentry from '@sentry/node';
    import { agent, connect, NonRetryableError, workflow } from 'muster';
    import { sentry } from './recipe.js';
    const beforeSend = ({ exception, tags }) => console.log(exception.values[0].value, tags.name, tags.attempt) ?? null;
    const transport = () => ({ send: async () => ({}), flush: async () => true });
    Sentry.init({ dsn: 'http://key@localhost/1', beforeSend, transport });
    const client = await connect({ hooks: { middleware: sentry } });
    const order = workflow('order', async (_, flow) => {
      await flow.approval('go');
      throw new NonRetryableError('out of stock');
    });
    const running = await agent('ann', order).start(client);
    const task = await client.submit(order);
    while ((await client.task(task)).status !== 'suspended') await new Promise(setImmediate);
    await client.approve(task);
    await client.outcome(task);
    await Sentry.close();
    await running.stop();
    await client.close();`;
  expect(await runRecipe('sentry.ts', program)).toBe('out of stock order 2');
});
