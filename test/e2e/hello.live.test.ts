// The program of docs/start/first-task.md runs without services, and unchanged on RabbitMQ and Redis. Also covers the
// worker and client of the guides.
// As an administrator: one test runs without a manager, and only such a login may stand in.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { Foreign } from '../protocol/foreign.js';
import { world } from '../support/world.js';

jest.setTimeout(180_000);

const root = path.resolve(__dirname, '../..');
const file = path.join(root, 'examples/hello.mjs');
const source = readFileSync(file, 'utf8');

function hello(
  environment: Record<string, string>,
  args = [file],
): Promise<{ code: number; out: string; err: string }> {
  if (!existsSync(path.join(root, 'dist/index.js'))) throw new Error('dist/ is missing: npm run build');
  const { AMQP_URL: _, REDIS_URL: __, ...rest } = process.env;
  return new Promise((resolve) => {
    // In a folder where `muster up` has never run.
    const options = { cwd: tmpdir(), env: { ...rest, ...environment }, timeout: 90_000 };
    execFile(process.execPath, args, options, (error, out, err) =>
      resolve({ code: error === null ? 0 : Number(error.code ?? 1), out, err }),
    );
  });
}

it('runs with no services at all', async () => {
  const { code, out, err } = await hello({});
  expect([code, out]).toEqual([0, 'Hello, world!\n']);
  // Only once, although the agent and the client are opened separately.
  expect(err.split('\n')).toEqual([expect.stringContaining('in memory: state is not shared with other processes'), '']);
  expect(err).toContain("Next: run 'npx muster up'");
});

it('completes a delayed task without a manager, on servers and alone', async () => {
  const delayed = source
    .replace("'muster'", JSON.stringify(path.join(root, 'dist/index.js')))
    .replace("'zod'", JSON.stringify(require.resolve('zod')))
    .replace("{ name: 'world' }", '$&, { delayMs: 1500 }');
  const args = ['--input-type=module', '-e', delayed];
  const w = await world();
  try {
    const onServers = {
      AMQP_URL: w.amqpUrl,
      REDIS_URL: String(w.settings.REDIS_URL),
      MUSTER_PREFIX: w.prefix,
      MUSTER_STAND_IN: 'on',
    };
    expect(await Promise.all([hello(onServers, args), hello({}, args)])).toEqual([
      { code: 0, out: 'Hello, world!\n', err: '' },
      { code: 0, out: 'Hello, world!\n', err: expect.stringMatching(/^muster: in memory.*\n$/) },
    ]);
  } finally {
    await w.close();
  }
});

it('runs unchanged on RabbitMQ and Redis', async () => {
  const foreign = await Foreign.open();
  try {
    const { AMQP_URL, REDIS_URL, MUSTER_PREFIX } = foreign.settings;
    expect(await hello({ AMQP_URL, REDIS_URL, MUSTER_PREFIX })).toEqual({ code: 0, out: 'Hello, world!\n', err: '' });
    const [task] = await foreign.client.tasks();
    expect(task).toMatchObject({ capability: 'greet', status: 'completed', result: 'Hello, world!' });
  } finally {
    await foreign.close();
  }
});

it('runs a worker and a client in two processes', async () => {
  const foreign = await Foreign.open();
  const { AMQP_URL, REDIS_URL, MUSTER_PREFIX } = foreign.settings;
  const env = { ...process.env, AMQP_URL, REDIS_URL, MUSTER_PREFIX };
  const start = (name: string) =>
    spawn(process.execPath, [path.join(root, 'examples/two-processes', name)], {
      env,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
  const worker = start('worker.mjs');
  try {
    expect(String((await once(worker.stdout, 'data'))[0])).toBe('resizer is ready\n');
    const client = start('client.mjs');
    let printed = '';
    client.stdout.on('data', (text) => {
      printed += text;
    });
    expect((await once(client, 'close'))[0]).toBe(0);
    expect(printed).toBe("{ file: 'cat-200.png' }\n");
  } finally {
    worker.kill('SIGTERM');
    await once(worker, 'close');
    await foreign.close();
  }
});
