/** Which server binary is chosen, and what is reported if none is suitable. */
import { chmodSync, mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { type Found, findServices } from '../../../src/interfaces/local/find-servers.js';

const root = mkdtempSync(join(tmpdir(), 'muster-find-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));

function program(path: string, text: string): string {
  const file = join(root, path);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, `#!/bin/sh\n${text}\n`);
  chmodSync(file, 0o755);
  return file;
}

async function find(service: 'rabbitmq' | 'redis', env: NodeJS.ProcessEnv): Promise<[Found | undefined, string[]]> {
  const lines: string[] = [];
  const log = (line: string) => lines.push(line);
  const found = await findServices({ services: [service], log, env: { ...process.env, ...env }, install: false });
  return [found[service], lines];
}

const path = (file: string) => ({ PATH: `${dirname(file)}:${process.env.PATH}` });

it('prefers the configured installation', async () => {
  const server = program('opt/rabbitmq_server-4.1.2/sbin/rabbitmq-server', 'exit 1');
  const [found, lines] = await find('rabbitmq', { MUSTER_RABBITMQ_HOME: dirname(dirname(server)) });
  expect(found).toMatchObject({ kind: 'binary', path: server, version: '4.1.2' });
  expect(lines).toEqual([`RabbitMQ: using ${server} (4.1.2)`]);
});

it("skips a distribution's wrapper script that switches to another user", async () => {
  const script = program(
    'wrapped/rabbitmq-server',
    'su rabbitmq -s /bin/sh -c "/usr/lib/rabbitmq/bin/rabbitmq-server"',
  );
  const [found] = await find('rabbitmq', path(script));
  expect(found).not.toMatchObject({ path: script });
});

it("uses the program behind conda's wrapper script, which matches the Erlang on the same PATH", async () => {
  const server = program('conda/lib/rabbitmq/sbin/rabbitmq-server', 'exit 1');
  const link = join(dirname(program('conda/bin/erl', 'exit 1')), 'rabbitmq-server');
  symlinkSync(program('conda/lib/rabbitmq/sbin/rabbitmq-script-wrapper', 'exit 1'), link);
  const [found] = await find('rabbitmq', { ...path(link), MUSTER_RABBITMQ_HOME: undefined });
  expect(found).toMatchObject({ path: realpathSync(server) });
});

it('skips a version that is too old for Muster, and reports that', async () => {
  const old = program('old/redis-server', 'echo "Redis server v=6.0.16 sha=00000000:0 malloc=libc bits=64 build=0"');
  const [found, lines] = await find('redis', path(old));
  expect(found).not.toMatchObject({ path: old });
  expect(lines[0]).toBe(`Redis: ignoring ${old} (6.0.16): Muster needs 7.0 or newer`);
});

it('uses the first suitable binary on PATH', async () => {
  const recent = program('recent/redis-server', 'echo "Redis server v=8.2.1 sha=00000000:0"');
  const [found] = await find('redis', path(recent));
  expect(found).toMatchObject({ kind: 'binary', path: recent, version: '8.2.1' });
});
