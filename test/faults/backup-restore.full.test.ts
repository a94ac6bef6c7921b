// The commands of "Back up" and "Restore" in docs/operations/deployment.md, as printed there, on an installation that
// loses all three servers.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { Redis } from 'ioredis';
import { agent } from '../../src/app/agent/define.js';
import { connect } from '../../src/app/client/connect.js';
import { serve } from '../../src/app/client/serve.js';
import { capability } from '../../src/core/worker/capability.js';
import { workflow } from '../../src/core/workflows/flow/workflow.js';
import { freePorts } from '../../src/interfaces/local/ports.js';
import { startServices } from '../../src/interfaces/local/services.js';
import { audit } from '../../src/modules/views/audit/run.js';
import { eventually } from '../support/eventually.js';
import { countingWork, submitLoad } from '../support/load.js';
import { describeWithPostgres, startPostgres } from '../support/postgres.js';

const ROOT = resolve(__dirname, '../..');
const PASSWORD = 's3cret';
const LONG = { withinMs: 60_000, everyMs: 200 };
const SETTINGS = { MUSTER_LOG_LEVEL: 'silent', MUSTER_TRACES: 'none', MUSTER_LEASE_MS: '6000', MUSTER_DRAIN_MS: '0' };

const folder = mkdtempSync(join(tmpdir(), 'muster-backup-'));
const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');

/**
 * Steps that the documented commands leave to the deployment: the shell prints their name, and waits until the test has
 * done them.
 */
const FUNCTIONS = `
  in_redis() { if [ "$1" = redis-cli ]; then shift; redis-cli -p "$REDIS_PORT" "$@"; else "$@"; fi; }
  in_postgres() { "$@"; }
  muster() { "$NODE" -r "$ROOT/test/support/register.cjs" "$ROOT/src/interfaces/cli/main.ts" "$@"; }
  restart_redis() { echo restart_redis >&3; read -r _; }
  start_managers() { echo start_managers >&3; read -r _; }`;

/** Three empty servers, with Redis started by the script of the deployments. */
async function install() {
  const home = mkdtempSync(join(folder, 'servers-'));
  const data = join(home, 'redis');
  mkdirSync(data);
  const [port] = (await freePorts([undefined])) as [number];
  const [broker, postgres] = await Promise.all([
    startServices({ directory: join(home, 'broker'), redis: false }),
    startPostgres(),
  ]);
  let redis: ChildProcess | undefined;
  let manager: Awaited<ReturnType<typeof serve>> | undefined;
  const killRedis = async (): Promise<void> => {
    if (redis?.kill('SIGKILL')) await once(redis, 'exit');
  };
  const settings = {
    ...SETTINGS,
    AMQP_URL: broker.amqpUrl!,
    REDIS_URL: `redis://:${PASSWORD}@127.0.0.1:${port}`,
    MUSTER_POSTGRES_URL: postgres.url,
  };
  const steps = {
    async restart_redis() {
      await killRedis();
      const script = read('deploy/redis/start.sh')
        .replaceAll('/data', data)
        .replace(/^exec redis-server "\$conf"/m, `$& --bind 127.0.0.1 --port ${port} --repl-diskless-sync-delay 0`);
      redis = spawn('sh', ['-c', script], {
        env: { PATH: process.env.PATH, REDISCLI_AUTH: PASSWORD },
        stdio: 'ignore',
      });
      const probe = new Redis(settings.REDIS_URL, { retryStrategy: () => 50, maxRetriesPerRequest: null });
      await probe.on('error', () => undefined).ping();
      probe.disconnect();
    },
    async start_managers() {
      manager = await serve({ settings });
    },
  };
  await steps.restart_redis();
  const { hostname, port: PGPORT, username, password } = new URL(postgres.url);
  const env = {
    ...settings,
    PATH: process.env.PATH,
    NODE: process.execPath,
    ROOT,
    REDIS_PORT: String(port),
    REDISCLI_AUTH: PASSWORD,
    PGHOST: hostname,
    PGPORT,
    PGUSER: username,
    PGPASSWORD: password,
    PGDATABASE: 'postgres',
  };
  return {
    settings,
    steps,
    /** `between`: a step of the test after the first command. */
    async run(name: 'backup' | 'restore', between?: () => Promise<void>): Promise<void> {
      const [, block] = new RegExp(`<!-- ${name} -->\\n\`\`\`sh\\n([^\`]+)`).exec(
        read('docs/operations/deployment.md'),
      )!;
      const commands = between === undefined ? block! : block!.replace('\n', '\necho between >&3; read -r _\n');
      const script = `${FUNCTIONS}\n${commands.replaceAll('/data', data)}`;
      const shell = spawn('sh', ['-ec', script], { cwd: folder, env, stdio: ['pipe', 'pipe', 'pipe', 'pipe'] });
      const ended = Promise.all([once(shell, 'close'), text(shell.stdout), text(shell.stderr)]);
      for await (const step of shell.stdio[3] as NodeJS.ReadableStream) {
        await { ...steps, between }[String(step).trim()]!();
        shell.stdin.write('\n');
      }
      const [[code], ...printed] = await ended;
      if (code !== 0) throw new Error(`The ${name} exited with ${code}:\n${printed.join('\n')}`);
    },
    async destroy(): Promise<void> {
      await Promise.all([killRedis(), broker.broker!.kill(), postgres.kill()]);
      await Promise.all([manager?.stop(), broker.stop(), postgres.stop()]);
      rmSync(home, { recursive: true, force: true });
    },
  };
}

describeWithPostgres('backup and restore', () => {
  const cleanups: (() => Promise<unknown>)[] = [];
  const cleanUp = () => Promise.all(cleanups.splice(0).map((cleanup) => cleanup()));
  afterAll(async () => {
    await cleanUp();
    rmSync(folder, { recursive: true, force: true });
  }, 120_000);

  it('an installation that is destroyed under load finishes all its work after the restore', async () => {
    let isRestored = false;
    const effects: Record<string, string> = {};
    const note = (id: string, effect: string): null => {
      effects[id] = `${effects[id] ?? ''}${effect};`;
      return null;
    };
    const offers = [
      countingWork(20).offer,
      capability('hold').handle((_, { signal }) => (isRestored ? 'released' : once(signal, 'abort'))),
      capability('flaky').handle(() => (isRestored ? 'recovered' : Promise.reject(new Error('Not yet')))),
      capability('broken').handle(() => Promise.reject(Object.assign(new Error('No'), { retryable: false }))),
      workflow('order', async (_, flow) => {
        await flow.step('book', () => note(flow.id, 'book'), { undo: () => note(flow.id, 'undo') });
        const payment = await flow.event('paid');
        if (payment === 'forged') throw Object.assign(new Error('Forged'), { retryable: false });
        return payment;
      }),
      workflow('journey', async (_, flow) => {
        for (let n = 0; n < 5; n++) {
          await flow.task(`leg ${n}`, 'work', {});
          await flow.sleep(`rest ${n}`, 1100);
        }
        return 'arrived';
      }),
    ];
    const work = async (settings: Record<string, string>) => {
      const client = await connect({ settings });
      const running = await agent('ann', offers, { concurrency: 8 }).start(client);
      cleanups.push(() => running.stop().then(() => client.close()));
      return client;
    };

    const old = await install();
    cleanups.push(old.destroy);
    await old.steps.start_managers();
    let client = await work(old.settings);
    const reaches = (id: string, status: string) =>
      eventually(
        () => client.task(id),
        (task) => task?.status === status,
        LONG,
      );
    const held = await client.submit('hold');
    const retried = await client.submit('flaky', {}, { retry: { max_attempts: 100, base_ms: 5000, factor: 1 } });
    const dead = await client.submit('broken');
    const gated = await client.submit('work', {}, { requiresApproval: true });
    const order = () => client.submit('order');
    const [paid, unpaid, cancelled, failed] = await Promise.all([order(), order(), order(), order()]);
    await Promise.all([reaches(held.id, 'running'), reaches(dead.id, 'dead'), reaches(retried.id, 'retrying')]);
    await Promise.all([paid, unpaid, cancelled, failed].map(({ id }) => reaches(id, 'suspended')));
    const journeys = await Promise.all(Array.from({ length: 10 }, () => client.submit('journey')));
    const load = await submitLoad(client, 30);

    // PostgreSQL is ahead of Redis: it has the ends of three workflows, and a whole workflow, that the snapshot lacks.
    let late = '';
    await old.run('backup', async () => {
      await client.workflows.send(paid, 'paid', 'cash');
      await client.workflows.send(failed, 'paid', 'forged');
      await client.cancel(cancelled);
      late = (await order()).id;
      await Promise.all([client.result(paid), reaches(late, 'suspended'), reaches(failed.id, 'dead')]);
    });
    await submitLoad(client, 10);
    const destroyed = cleanUp();

    const restored = await install();
    cleanups.push(restored.destroy);
    await destroyed;
    isRestored = true;
    // A later version has added a table that the backup lacks.
    const { MUSTER_POSTGRES_URL, MUSTER_PREFIX = 'muster' }: Record<string, unknown> = restored.settings;
    execFileSync('psql', ['-c', `CREATE SCHEMA "${MUSTER_PREFIX}" CREATE TABLE added ()`, String(MUSTER_POSTGRES_URL)]);
    await restored.run('restore');
    client = await connect({ settings: restored.settings });
    const completed = await Promise.all(load.runs.map((run) => client.tasks({ run, states: ['completed'] })));
    await client.close();
    expect(completed.flat().length).toBeLessThan(load.tasks.length);

    client = await work(restored.settings);
    await client.approve(gated);
    await Promise.all([unpaid.id, late].map((id) => client.workflows.send(id, 'paid', 'card')));
    const result = (task: unknown) => client.result(String(task), { timeoutMs: LONG.withinMs });
    expect(await Promise.all([held, retried, paid, unpaid, late].map(result))).toEqual([
      'released',
      'recovered',
      'cash',
      'card',
      'card',
    ]);
    expect(await Promise.all(journeys.map(result))).toEqual(journeys.map(() => 'arrived'));
    await Promise.all([gated, ...load.tasks].map(result));
    await Promise.all([reaches(cancelled.id, 'cancelled'), reaches(failed.id, 'dead')]);
    await Promise.all([cancelled, failed].map(({ id }) => reaches(`${id}.undo-1`, 'completed')));
    const report = await eventually(
      () => audit(client.instance),
      ({ conserved, states }) => conserved && Object.keys(states).sort().join() === 'cancelled,completed,dead',
      LONG,
    );
    expect(report).toMatchObject({ drift: 0, letters: 2 });
    expect(effects).toEqual({
      [paid.id]: 'book;',
      [unpaid.id]: 'book;',
      [late]: 'book;',
      [cancelled.id]: 'book;undo;',
      [failed.id]: 'book;undo;',
    });
  }, 480_000);
});
