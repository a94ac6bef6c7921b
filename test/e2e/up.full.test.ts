// `muster up` with the real programs from dist/, observed through their output and `ps`.
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client } from 'pg';
import { settingsPath } from '../../src/base/process/settings-file.js';
import { isRunning } from '../../src/interfaces/local/leftover-processes.js';
import { freePorts } from '../../src/interfaces/local/ports.js';
import { descendants, ended } from '../interfaces/local/processes.js';
import { aRepository } from '../samples/reference/support.js';
import { strangerAt } from '../support/amqp.js';
import { eventually } from '../support/eventually.js';
import { aFolder, anAgent, muster, printed, root, run, settingsOf } from '../support/muster-program.js';
import { world } from '../support/world.js';

describe('muster up', () => {
  it('serves every terminal in its folder, restarts an exited agent, keeps its data, and recovers after a kill', async () => {
    const folder = aFolder();
    const first = muster(folder, 'up', '--agents');
    await printed(first, 'Ctrl-C stops everything');
    expect(statSync(settingsPath(folder)).mode & 0o777).toBe(0o600);
    expect(settingsOf(folder)).toEqual({
      AMQP_URL: expect.stringMatching(/^amqp:/),
      REDIS_URL: expect.stringMatching(/^redis:/),
      MUSTER_PREFIX: 'muster',
      pid: first.process.pid,
      metrics: expect.stringMatching(/^http:/),
      api: expect.stringMatching(/^http:/),
    });
    expect(await (await fetch(`${settingsOf(folder).api}/readyz`)).json()).toMatchObject({ status: 'ready' });
    const below = join(folder, 'deeper');
    mkdirSync(below);
    const repo = await aRepository({ 'index.js': '/** One. */\nexports.one = 1;\n' });
    const input = JSON.stringify({ repo, head: 'main' });
    const submit = muster(below, 'submit', 'write-docs', '--input', input, '--wait', '--json');
    expect(await submit.ended).toBe(0);
    const later = muster(below, 'submit', 'nobody-offers-this', '--json');
    expect(await later.ended).toBe(0);

    const doctor = muster(below, 'doctor');
    await doctor.ended;
    expect(doctor.out()).toContain('.muster/data/blobs can be written');

    const second = muster(folder, 'up');
    expect(await second.ended).not.toBe(0);
    expect(second.err()).toContain(`Process ${first.process.pid} (muster up) is already running`);

    const agent = anAgent(descendants(first.process.pid));
    process.kill(agent.pid, 'SIGKILL');
    await printed(first, 'restarted as process');
    expect(isRunning(agent)).toBe(false);

    const processes = descendants(first.process.pid);
    first.process.kill('SIGKILL');
    await ended(processes);

    const third = muster(folder, 'up', '--json');
    await printed(third, 'metrics');
    const list = muster(folder, 'task', 'list', '--json');
    expect(await list.ended).toBe(0);
    expect(list.out()).toContain('nobody-offers-this');
    third.process.kill('SIGTERM');
    expect(await third.ended).toBe(0);
    expect(existsSync(settingsPath(folder))).toBe(false);
  }, 300_000);

  it('keeps a task that is published to an unknown agent', async () => {
    const folder = aFolder();
    const up = muster(folder, 'up');
    await printed(up, 'Ctrl-C stops everything');
    const connection = await strangerAt(String(settingsOf(folder).AMQP_URL));
    const channel = await connection.createConfirmChannel();
    channel.publish('muster.agent', 'newcomer', Buffer.from('{"id":"early","capability":"work"}'));
    await channel.waitForConfirms();
    await connection.close();
    const response = await eventually(
      () => fetch(`${settingsOf(folder).api}/api/v1/tasks/early`),
      ({ ok }) => ok,
    );
    expect(await response.json()).toMatchObject({ assigned_to: 'newcomer' });
    up.process.kill('SIGTERM');
    expect(await up.ended).toBe(0);
  }, 300_000);

  it('gives every terminal a private PostgreSQL, and starts it with its data from then on', async () => {
    const folder = aFolder();
    const connected = async (): Promise<Client> => {
      const client = new Client(String(settingsOf(folder).MUSTER_POSTGRES_URL)).on('error', () => undefined);
      await client.connect();
      return client;
    };
    const first = muster(folder, 'up', '--postgres');
    await printed(first, 'Ctrl-C stops everything');
    expect(first.out()).toMatch(/MUSTER_POSTGRES_URL +postgres:\/\/muster:\w+@127\.0\.0\.1:/);
    const doctor = muster(folder, 'doctor');
    await doctor.ended;
    expect(doctor.out()).toMatch(/✓ PostgreSQL: \d+.* at 127\.0\.0\.1/);
    // This client stays connected, as an agent in another terminal would.
    await (await connected()).query('CREATE TABLE kept AS SELECT 42 AS answer');
    const processes = descendants(first.process.pid);
    first.process.kill('SIGTERM');
    expect(await first.ended).toBe(0);
    await ended(processes);
    expect(readFileSync(join(folder, '.muster/data/log/postgresql.log'), 'utf8')).toContain('system is shut down');

    const second = muster(folder, 'up');
    await printed(second, 'Ctrl-C stops everything');
    expect((await (await connected()).query('SELECT answer FROM kept')).rows).toEqual([{ answer: 42 }]);
    second.process.kill('SIGTERM');
    expect(await second.ended).toBe(0);

    writeFileSync(join(folder, '.muster/data/postgres/data/PG_VERSION'), '9\n');
    const third = muster(folder, 'up');
    expect(await third.ended).not.toBe(0);
    expect(third.err()).toContain('Next: install PostgreSQL 9');
  }, 300_000);

  it('uses the next port for a second API, and never prints the credentials of configured servers', async () => {
    const w = await world();
    try {
      const redis = new URL(String(w.settings.REDIS_URL));
      const amqp = new URL(w.amqpUrl);
      const [port] = (await freePorts([undefined])) as [number];
      const settings = {
        AMQP_URL: amqp.href,
        REDIS_URL: redis.href,
        MUSTER_PREFIX: w.prefix,
        MUSTER_API_PORT: `${port}`,
      };
      // Concurrently: whichever picks the port first, the other finds it in use.
      const both = [[], ['--json']].map((words) => {
        const folder = aFolder();
        return { folder, words, program: run(folder, [join(root, 'bin/muster.cjs'), 'up', ...words], settings) };
      });
      for (const { folder, words, program } of both) {
        await printed(program, words.length === 0 ? 'Ctrl-C stops everything' : '"api"');
        const said = program.out() + program.err();
        expect(said).toContain(`amqp://${amqp.host}`);
        expect(said).toContain(`redis://${redis.host}`);
        expect(said).toContain(String(settingsOf(folder).api));
        for (const { password } of [amqp, redis]) {
          expect(password).not.toBe('');
          expect(said).not.toContain(`:${password}@`);
        }
        // Other terminals need them.
        expect(settingsOf(folder)).toMatchObject({ AMQP_URL: amqp.href, REDIS_URL: redis.href });
      }
      const served = both.map(({ folder }) => Number(new URL(String(settingsOf(folder).api)).port));
      const [first, next] = served.sort() as [number, number];
      expect(first).toBe(port);
      // Servers of other tests may be using the next port.
      expect(next).toBeGreaterThan(port);
      expect(both.map(({ program }) => program.err()).join('')).toContain(
        `port ${port} is in use, so the API listens on ${next}`,
      );
      for (const { program } of both) program.process.kill('SIGINT');
      for (const { program } of both) expect(await program.ended).toBe(0);
    } finally {
      await w.close();
    }
  }, 240_000);

  it('says which processes a slow start waits for, and stops on Ctrl-C', async () => {
    const silent = createServer((socket) => socket.resume().on('error', () => socket.destroy()));
    await once(silent.listen(0, '127.0.0.1'), 'listening');
    const address = `127.0.0.1:${(silent.address() as AddressInfo).port}`;
    const settings = { AMQP_URL: `amqp://${address}`, REDIS_URL: `redis://${address}`, MUSTER_API_PORT: '0' };
    const program = run(aFolder(), [join(root, 'bin/muster.cjs'), 'up'], settings);
    try {
      await printed(program, 'waiting for');
      expect(program.err()).toMatch(/starting, \d+ s so far\n {2}waiting for manager(, api)?: \w/);
    } finally {
      program.process.kill('SIGINT');
      await program.ended;
      silent.close();
    }
    expect(await program.ended).toBe(130);
  }, 120_000);

  it('explains an incomplete server configuration', async () => {
    const program = run(aFolder(), [join(root, 'bin/muster.cjs'), 'up'], { REDIS_URL: 'redis://127.0.0.1:1' });
    expect(await program.ended).toBe(2);
    expect(program.err()).toContain('AMQP_URL and REDIS_URL must be set together');
  }, 120_000);
});

describe('one agent process', () => {
  it.each([
    ['nowhere to connect to', {}, 'cicd', 1, 'AMQP_URL and REDIS_URL are not set'],
    ['an unknown agent', {}, 'gardener', 2, "There is no sample agent 'gardener'"],
  ])(
    'exits with a clear message: %s',
    async (_case, environment, id, code, said) => {
      const program = run(tmpdir(), [join(root, 'dist/cli/reference-agent.js'), id], environment);
      expect(await program.ended).toBe(code);
      expect(program.err()).toContain(said);
    },
    120_000,
  );

  it('waits for unavailable servers, and reports that', async () => {
    const away = { AMQP_URL: 'amqp://127.0.0.1:1', REDIS_URL: 'redis://127.0.0.1:1' };
    const program = run(tmpdir(), [join(root, 'dist/cli/reference-agent.js'), 'cicd'], away);
    await printed(program, 'Waiting and retrying');
    program.process.kill('SIGTERM');
    await program.ended;
  }, 180_000);
});
