// The Redis of deploy/redis/start.sh loses power under load. strace shows how much of its append-only file was flushed,
// and the test cuts off the rest.
// As an administrator: it starts its own Redis.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { capability, workflow } from '../../src/index.js';
import { findServices } from '../../src/interfaces/local/find-servers.js';
import { freePorts } from '../../src/interfaces/local/ports.js';
import { eventually } from '../support/eventually.js';
import { describeUnless, missingProgram } from '../support/skip.js';
import { world } from '../support/world.js';

const LATER = { delayMs: 3_600_000 };
const WORKFLOWS = 300;

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

async function shippedRedis() {
  const { redis } = await findServices({ services: ['redis'], log: () => {} });
  if (redis?.kind !== 'binary') throw new Error('The script needs redis-server itself');
  const data = mkdtempSync(join(tmpdir(), 'muster-power-'));
  cleanups.push(() => rmSync(data, { recursive: true }));
  const [port] = await freePorts([undefined]);
  const [file, trace] = [join(data, 'appendonlydir/appendonly.aof.1.incr.aof'), join(data, 'trace')];
  const strace = `strace -f -qq -z -s 0 --seccomp-bpf -e trace=write,fsync,fdatasync -P ${file} -o ${trace}`;
  const script = readFileSync(join(__dirname, '../../deploy/redis/start.sh'), 'utf8')
    .replaceAll('/data', data)
    .replace(/^exec (redis-server .*)$/m, `exec ${strace} $1 --bind 127.0.0.1 --port ${port} --pidfile ${data}/pid`);
  const env = { PATH: `${dirname(redis.path)}${delimiter}${process.env.PATH}`, REDISCLI_AUTH: 'secret' };
  const start = () => once(spawn('sh', ['-c', script], { cwd: data, env, stdio: 'ignore' }), 'exit');
  let ended = start();
  const kill = () => {
    process.kill(Number(readFileSync(join(data, 'pid'), 'utf8')), 'SIGKILL');
    return ended;
  };
  cleanups.push(kill);
  return {
    url: `redis://:secret@127.0.0.1:${port}`,
    async losePower() {
      await kill();
      truncateSync(file, flushedBytes(readFileSync(trace, 'utf8')));
    },
    restart() {
      ended = start();
    },
  };
}

function flushedBytes(trace: string): number {
  let [written, flushed] = [0, 0];
  for (const [, call, result] of trace.matchAll(/(write|sync)\(.* = (\d+)$/gm)) {
    if (call === 'write') written += Number(result);
    else flushed = written;
  }
  return flushed;
}

/** Resolves to the number of acknowledged changes of each kind that are missing after the restart. */
async function lostInPowerFailure(appendfsync?: string) {
  const redis = await shippedRedis();
  const w = await world({ redisUrl: redis.url });
  cleanups.push(() => w.close());
  const { client } = w;
  if (appendfsync !== undefined) await w.redis.config('SET', 'appendfsync', appendfsync);
  const waits = workflow(capability('waits'), (_, flow) => flow.event('paid'));
  await (await w.join('ann', [waits, capability('remind').handle(() => 'done')])).stop();
  const submitAll = (name: string) =>
    Promise.all(Array.from({ length: WORKFLOWS }, async () => (await client.submit(name, {}, LATER)).id));
  const [flows, doomed] = [await submitAll('waits'), await submitAll('remind')];

  const acknowledged = { tasks: [] as string[], events: [] as string[], cancellations: [] as string[] };
  const changes = {
    tasks: async () => (await client.submit('remind', {}, LATER)).id,
    events: (id = flows.pop()!) => client.workflows.send(id, 'paid', 1).then(() => id),
    cancellations: (id = doomed.pop()!) => client.cancel(id).then(() => id),
  };
  let loaded!: () => void;
  const isLoaded = new Promise<void>((resolve) => (loaded = resolve));
  let hasPower = true;
  const kinds = Object.keys(changes) as (keyof typeof changes)[];
  const load = [...kinds, ...kinds, ...kinds].map(async (kind) => {
    while (hasPower && flows.length > 0 && doomed.length > 0) {
      // The calls that the failure interrupts may end either way.
      const id = await changes[kind]().catch((error) => (hasPower ? Promise.reject(error) : undefined));
      if (id !== undefined) acknowledged[kind].push(id);
      if (kinds.every((each) => acknowledged[each].length >= 20)) loaded();
    }
  });
  await Promise.race([isLoaded, Promise.all(load)]);
  hasPower = false;
  await redis.losePower();
  redis.restart();
  await Promise.all(load);
  await eventually(() => client.tasks({ limit: 1 }).then(Boolean, () => false), Boolean);

  const missing = async (ids: string[], isStored: (id: string) => Promise<boolean>) => {
    expect(ids.length).toBeGreaterThanOrEqual(20);
    return (await Promise.all(ids.map(isStored))).filter((found) => !found).length;
  };
  const { tasks, workflows } = client.instance.ports;
  return {
    tasks: await missing(acknowledged.tasks, async (id) => (await tasks.find(id)) !== undefined),
    events: await missing(acknowledged.events, async (id) => (await workflows.find(id))?.entries === 1),
    cancellations: await missing(
      acknowledged.cancellations,
      async (id) => (await tasks.find(id))?.status === 'cancelled',
    ),
  };
}

describeUnless(missingProgram('strace', spawnSync('strace', ['-V']).status === 0))('a power failure of Redis', () => {
  it('loses no acknowledged task, event or cancellation', async () => {
    expect(await lostInPowerFailure()).toEqual({ tasks: 0, events: 0, cancellations: 0 });
  });

  it('loses each of them if Redis does not flush', async () => {
    expect(Math.min(...Object.values(await lostInPowerFailure('no')))).toBeGreaterThanOrEqual(20);
  });
});
