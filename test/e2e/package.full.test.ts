// Muster in a user's project: packed by npm, and installed from the tarball without optional dependencies.
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { Foreign } from '../protocol/foreign.js';
import { eventually } from '../support/eventually.js';
import { describeUnless } from '../support/skip.js';

// Each test starts one or more programs.
jest.setTimeout(240_000);

const root = path.resolve(__dirname, '../..');
const folder = mkdtempSync(path.join(tmpdir(), 'muster-package-'));
const project = path.join(folder, 'project');
mkdirSync(project);
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const BUNDLER = `@esbuild/${process.platform}-${process.arch}`;
const { AMQP_URL: _, REDIS_URL: __, ...environment } = process.env;

/** Set if Muster could not be installed because no registry is reachable. Other failures are thrown. */
function install(): string | undefined {
  writeFileSync(path.join(project, 'package.json'), '{"private": true}');
  const packed = execFileSync('npm', ['pack', '--silent', '--pack-destination', project], { cwd: root });
  const tarball = path.join(project, String(packed).trim().split('\n').at(-1)!);
  const words = ['install', '--omit=optional', '--engine-strict', '--prefer-offline', '--no-audit', '--no-fund'];
  const { status, stderr } = spawnSync('npm', [...words, tarball, `${BUNDLER}@0.25.9`], {
    cwd: project,
    encoding: 'utf8',
  });
  if (status === 0) return undefined;
  if (/ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ETIMEDOUT|ENETUNREACH/.test(stderr)) return 'no package registry is reachable';
  throw new Error(stderr);
}

const why = install();

function run(file: string, settings: Record<string, string> = {}, ...words: string[]) {
  const child = spawn(process.execPath, [path.resolve(project, file), ...words], {
    cwd: project,
    env: { ...environment, ...settings },
  });
  let said = '';
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text: string) => {
      said += text;
    });
  const ended = once(child, 'close').then(([code]) => ({ code, said }));
  return { child, ended, said: () => said };
}

const PROGRAM = 'node_modules/muster/bin/muster.cjs';
const COMMONJS = `
const { agent, capability, connect } = require('muster');
async function main() {
  const client = await connect();
  const greeter = await agent('greeter', capability('greet').handle(({ name }) => 'Hello, ' + name + '!')).start(client);
  console.log(await client.result(await client.submit('greet', { name: 'world' })));
  await greeter.stop();
  await client.close();
}
`;

const TYPESCRIPT = `
import { agent, capability, connect } from 'muster';
import { ManualWorld } from 'muster/testing';
import { z } from 'zod';

const greet = capability('greet', { input: z.object({ name: z.string() }), output: z.string() });
export async function main(): Promise<string> {
  const client = await connect();
  await agent('greeter', greet.handle(({ name }) => 'Hello, ' + name)).start(client);
  // @ts-expect-error: a name is a text.
  await client.submit(greet, { name: 7 });
  return client.result(await client.submit(greet, { name: 'world' }));
}
export const world: Promise<ManualWorld> = ManualWorld.open();
`;

describeUnless(why)('the installed package', () => {
  beforeAll(() => {
    cpSync(path.join(project, 'node_modules/muster/examples'), project, { recursive: true });
    writeFileSync(path.join(project, 'hello.cjs'), `${COMMONJS}main();`);
  });

  it.each(['hello.mjs', 'hello.cjs'])('runs %s without any services', async (file) => {
    const { code, said } = await run(file).ended;
    expect(said).toMatch(/^muster: in memory: .*\nHello, world!\n$/);
    expect(code).toBe(0);
  });

  it.each(['nodenext', 'commonjs'])("has types for module %s that do not need Node's types", (module) => {
    writeFileSync(path.join(project, 'hello.ts'), TYPESCRIPT);
    const tsc = path.join(root, 'node_modules/typescript/bin/tsc');
    const words = [
      '--singleThreaded',
      '--ignoreConfig',
      '--strict',
      '--noEmit',
      '--target',
      'es2023',
      '--module',
      module,
      'hello.ts',
    ];
    const { stdout, status } = spawnSync(process.execPath, [tsc, ...words], { cwd: project, encoding: 'utf8' });
    expect({ status, stdout }).toEqual({ status: 0, stdout: '' });
  });

  it('can be tested in Jest without any configuration', () => {
    const test = `test('greets', main);`;
    writeFileSync(path.join(project, 'hello.live.test.js'), COMMONJS + test);
    const jest = path.join(root, 'node_modules/jest/bin/jest.js');
    const { stderr, status } = spawnSync(process.execPath, [jest, '--rootDir', project, '--no-watchman'], {
      cwd: project,
      encoding: 'utf8',
    });
    expect({ status, stderr }).toMatchObject({ status: 0 });
  });

  describe('with RabbitMQ and Redis', () => {
    let foreign: Foreign;
    beforeAll(async () => {
      foreign = await Foreign.open();
    });
    afterAll(() => foreign.close());

    it.each([
      ['manager', { MUSTER_METRICS_PORT: '1' }, 'prom-client'],
      ['manager', { MUSTER_TRACES: 'jaeger' }, '@opentelemetry/exporter-jaeger'],
      ['api', {}, 'fastify'],
    ])('%s with %j reports that %s must be installed', async (command, settings, name) => {
      const { code, said } = await run(PROGRAM, { ...foreign.settings, ...settings }, command).ended;
      expect(said).toContain(` needs the package ${name}, an optional dependency that is not installed`);
      expect(said).toContain(`Next: npm install ${name}@`);
      expect(code).toBe(2);
    });

    it('runs the demo', async () => {
      const { MUSTER_LOG_LEVEL: _, ...settings } = foreign.settings;
      const { code, said } = await run(PROGRAM, settings, 'demo', '--once').ended;
      expect(said).toContain('6 completed');
      expect(code).toBe(0);
    });

    async function workerAndClient(folder: string): Promise<void> {
      const worker = run(`${folder}/worker.mjs`, foreign.settings);
      try {
        expect(String((await once(worker.child.stdout, 'data'))[0])).toBe('resizer is ready\n');
        const client = await run(`${folder}/client.mjs`, foreign.settings).ended;
        expect(client).toEqual({ code: 0, said: "{ file: 'cat-200.png' }\n" });
      } finally {
        worker.child.kill('SIGTERM');
        await worker.ended;
      }
    }

    it('runs a worker and a client in two processes', () => workerAndClient('two-processes'));

    it('runs them bundled, too', async () => {
      // As esbuild's documentation recommends for CommonJS packages.
      const banner = `import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);`;
      const files = ['worker', 'client'].map((name) => `two-processes/${name}.mjs`);
      const words = ['--bundle', '--minify', '--platform=node', '--format=esm', '--out-extension:.js=.mjs'];
      execFileSync(
        path.join(project, 'node_modules', BUNDLER, 'bin/esbuild'),
        [...files, ...words, `--banner:js=${banner}`, '--outdir=../bundled', '--log-level=warning'],
        { cwd: project },
      );
      await workerAndClient('../bundled');
    });

    // Last, because the other tests must pass without `ai`.
    it('runs the research example', async () => {
      const { ai } = require('../../package.json').devDependencies;
      const words = ['install', '--omit=optional', '--prefer-offline', '--no-audit', '--no-fund', `ai@${ai}`];
      execFileSync('npm', words, { cwd: project });
      const settings = { ...foreign.settings, PORT: '0', ANTHROPIC_API_KEY: '', OPENAI_API_KEY: '' };
      const server = run('research/server.mjs', settings);
      try {
        const url = /Open (\S+)/.exec(await eventually(server.said, (said) => said.includes('Open ')))![1];
        const started = await fetch(`${url}/start`, { method: 'POST', body: '{"question":"What is a budget?"}' });
        const { id } = (await started.json()) as { id: string };
        await eventually(() => foreign.client.approve(id), Boolean);
        const report = expect.stringContaining('From budgets.md');
        expect(await foreign.client.result(id)).toEqual({ report, approved: true });
        expect(await (await fetch(`${url}/stream?id=${id}`)).text()).toContain('text-delta');
        expect(await (await fetch(`${url}/`)).text()).toContain('<h1>Research</h1>');
      } finally {
        server.child.kill('SIGTERM');
        await server.ended;
      }
    });
  });
});
