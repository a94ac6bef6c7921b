// A program without servers: where it is refused, and how it ends with unfinished work.
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

jest.setTimeout(60_000);

const root = path.resolve(__dirname, '../..');
const folder = mkdtempSync(path.join(tmpdir(), 'muster-fallback-'));
afterAll(() => rmSync(folder, { recursive: true }));

const PREAMBLE = `const { agent, capability, connect, serve } = require(${JSON.stringify(root)});
  const greeter = agent('greeter', capability('greet').handle(() => 'hi'));`;
const REQUIRED = { MUSTER_REQUIRE_SERVERS: 'true' };
const PRODUCTION = { NODE_ENV: 'production' };

function node(args: string[], env: Record<string, string>): Promise<{ code: unknown; out: string; err: string }> {
  return new Promise((resolve) => {
    execFile(process.execPath, args, { cwd: folder, env, timeout: 50_000 }, (error, out, err) =>
      resolve({ code: error === null ? 0 : error.code, out, err }),
    );
  });
}
const program = (body: string, env: Record<string, string>) =>
  node(['-e', `${PREAMBLE} (async () => { ${body} })()`], env);

it.each([
  ['NODE_ENV', 'production'],
  ['KUBERNETES_SERVICE_HOST', '127.0.0.1'],
  ['MUSTER_POSTGRES_URL', 'postgres://127.0.0.1:1/muster'],
  ['MUSTER_OUTBOX_URL', 'postgres://127.0.0.1:1/shop'],
])('refuses the fallback with %s', async (name, value) => {
  const { code, err } = await program('await connect();', { [name]: value });
  expect([code, err]).toEqual([1, expect.stringMatching(`${name}.* forbids running in memory.*memory: true`)]);
});

const SUBMIT = "const client = await connect(); await client.submit('greet', {});";

it.each([
  ['closes its client', `${SUBMIT} await client.close();`, '1 task'],
  ['calls process.exit(0)', `${SUBMIT} process.exit(0);`, '1 task'],
  ['does both', `${SUBMIT} await client.close(); process.exit(0);`, '1 task'],
  [
    'leaves an event to a durable subscription',
    `const client = await connect();
     await (await client.subscribe('order.paid', () => {}, { durable: 'billing' })).cancel();
     await client.publish('order.paid', {});
     await client.close();`,
    '1 event',
  ],
  [
    'exits while a durable subscription handles an event',
    `const client = await connect();
     await client.subscribe('order.paid', () => process.exit(0), { durable: 'billing' });
     await client.publish('order.paid', {});`,
    '1 event',
  ],
  [
    'closes while an event awaits its retry',
    `const client = await connect();
     const fail = () => (setImmediate(() => client.close()), Promise.reject(new Error('down')));
     await client.subscribe('order.paid', fail, { durable: 'billing' });
     await client.publish('order.paid', {});`,
    '1 event',
  ],
])('fails with unfinished work if the program %s', async (_, body, lost) => {
  const { code, err } = await program(body, { MUSTER_LOG_LEVEL: 'silent' });
  expect([code, err]).toEqual([1, expect.stringMatching(`^muster: unfinished work is lost.*: ${lost}\\. Next: .*\n$`)]);
});

it('succeeds if all work has ended', async () => {
  const { code, out } = await program(
    `const running = await greeter.start();
     const client = await connect();
     console.log(await client.result(await client.submit('greet', {})));
     await client.cancel(await client.submit('nobody', {}));
     await running.stop();
     await client.close();`,
    {},
  );
  expect([code, out]).toEqual([0, 'hi\n']);
});

it('refuses the fallback in every function that connects', async () => {
  const { code, out, err } = await program(
    `const { serveApi } = require(${JSON.stringify(path.join(root, 'dist/interfaces/api/serve.js'))});
     for (const start of [connect, serve, serveApi, () => greeter.start()])
       await start().catch((error) => console.log(error.code, error.message));`,
    REQUIRED,
  );
  expect([code, err]).toEqual([0, '']);
  expect(out.trimEnd().split('\n')).toEqual(
    Array(4).fill(expect.stringMatching(/^INVALID_CONFIG .*MUSTER_REQUIRE_SERVERS.*set both URLs/)),
  );
});

it('refuses the fallback in `muster agent run`', async () => {
  writeFileSync(path.join(folder, 'greeter.cjs'), `${PREAMBLE} module.exports = greeter;`);
  const { code, err } = await node([path.join(root, 'bin/muster.cjs'), 'agent', 'run', 'greeter.cjs'], REQUIRED);
  expect([code, err]).toEqual([2, expect.stringContaining('MUSTER_REQUIRE_SERVERS=true forbids running in memory')]);
});

it('allows memory that the program asks for, without a message', async () => {
  const ended = await program(
    `const { ManualWorld } = require(${JSON.stringify(path.join(root, 'dist/interfaces/testing/index.js'))});
     const client = await connect({ memory: true });
     await client.submit('greet', {});
     await client.close();
     await (await ManualWorld.open()).close();
     console.log('done');`,
    { ...PRODUCTION, ...REQUIRED, MUSTER_LOG_LEVEL: 'error' },
  );
  expect(ended).toEqual({ code: 0, out: 'done\n', err: '' });
});
