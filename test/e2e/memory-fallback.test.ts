// A program without servers: the error that it logs in production, and MUSTER_REQUIRE_SERVERS.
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

it('logs one error in production, and still runs the task', async () => {
  const { code, out, err } = await program(
    `const running = await greeter.start();
     const client = await connect();
     console.log(await client.result(await client.submit('greet', {})));
     await running.stop();
     await client.close();`,
    { ...PRODUCTION, MUSTER_LOG_LEVEL: 'error' },
  );
  expect([code, out]).toEqual([0, 'hi\n']);
  expect(JSON.parse(err)).toMatchObject({
    level: 'error',
    msg: expect.stringMatching(/AMQP_URL and REDIS_URL are not set.*lost on exit.*Next: .*MUSTER_REQUIRE_SERVERS=true/),
  });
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
     await (await connect({ memory: true })).close();
     await (await ManualWorld.open()).close();
     console.log('done');`,
    { ...PRODUCTION, ...REQUIRED },
  );
  expect(ended).toEqual({ code: 0, out: 'done\n', err: '' });
});
