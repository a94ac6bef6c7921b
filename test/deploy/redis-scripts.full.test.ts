// Runs the Redis and Sentinel start scripts of deploy/ with a real Redis: their configuration is valid and meets
// Muster's requirements.
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { Redis } from 'ioredis';
import { findServices } from '../../src/interfaces/local/find-servers.js';
import { freePorts } from '../../src/interfaces/local/ports.js';
import { eventually } from '../support/eventually.js';
import { filesBelow, read } from './tools.js';

jest.setTimeout(400_000);

const folder = mkdtempSync(join(tmpdir(), 'muster-redis-'));
const all: Started[] = [];
let redisPort: number;
let sentinelPort: number;
beforeAll(async () => {
  [redisPort, sentinelPort] = (await freePorts([undefined, undefined])) as [number, number];
});
afterAll(async () => {
  await Promise.all(all.map(({ kill }) => kill()));
  rmSync(folder, { recursive: true, force: true });
});

/** Simulates a power loss. Redis ignores a request to stop while it rewrites its file. */
function killed(child: ChildProcess): Promise<unknown> {
  if (child.exitCode !== null || child.signalCode !== null) return Promise.resolve();
  const exit = once(child, 'exit');
  child.kill('SIGKILL');
  return exit;
}

interface Started {
  readonly redis: Redis;
  readonly child: ChildProcess;
  kill(): Promise<unknown>;
}

/** The script with the test's folder, address and port instead of the container's. Each server has its own address. */
async function started(
  script: 'start.sh' | 'sentinel.sh',
  host: string,
  environment: Record<string, string>,
): Promise<Started> {
  const found = (await findServices({ services: ['redis'], log: () => {} })).redis!;
  if (found.kind !== 'binary') throw new Error('The scripts need redis-server itself');
  const data = join(folder, `${script}-${host}`);
  mkdirSync(data, { recursive: true });
  const port = script === 'start.sh' ? redisPort : sentinelPort;
  const text = read(`deploy/redis/${script}`)
    .replaceAll('/data', data)
    .replace(/\b26379\b/g, String(sentinelPort))
    .replace(/\b6379\b/g, String(redisPort))
    .replace(/^exec (redis-server "\$conf")(.*)$/m, `exec $1 --port ${port} --bind ${host}$2`);
  const child = spawn('sh', ['-c', text], {
    cwd: data,
    env: { PATH: `${dirname(found.path)}${delimiter}${process.env.PATH}`, ...environment },
    stdio: 'ignore',
  });
  const password = script === 'start.sh' ? environment.REDISCLI_AUTH! : undefined;
  const redis = new Redis({
    port,
    host,
    ...(password === undefined ? {} : { password }),
    retryStrategy: () => 50,
    // Its timer would keep the test running.
    disconnectTimeout: 50,
    maxRetriesPerRequest: null,
  });
  redis.on('error', () => {});
  const one: Started = {
    redis,
    child,
    kill() {
      redis.disconnect();
      return killed(child);
    },
  };
  all.push(one);
  await redis.ping();
  return one;
}

it('a password may contain spaces, quotes and backslashes', async () => {
  const password = `a b"c'\\n#$é${'x'.repeat(40)}`;
  const { redis, kill } = await started('start.sh', '127.0.0.19', { REDISCLI_AUTH: password });
  expect(await redis.config('GET', 'masterauth')).toEqual(['masterauth', password]);
  await kill();
});

it('a single server persists everything, evicts nothing, and keeps its password in a separate file', async () => {
  const { redis, child, kill } = await started('start.sh', '127.0.0.1', {
    REDISCLI_AUTH: 's3cret',
    REDIS_MEMORY_MB: '2048',
  });
  const setting = async (name: string) => ((await redis.config('GET', name)) as string[])[1];
  expect(await setting('maxmemory')).toBe(String(2 ** 30));
  expect([
    await setting('appendonly'),
    await setting('appendfsync'),
    await setting('maxmemory-policy'),
    await setting('min-replicas-to-write'),
  ]).toEqual(['yes', 'always', 'noeviction', '0']);
  expect(statSync(join(folder, 'start.sh-127.0.0.1/redis.conf')).mode & 0o077).toBe(0);
  expect(readFileSync(`/proc/${child.pid}/cmdline`, 'utf8')).not.toContain('s3cret');

  await redis.set('kept', 'yes');
  // As `muster access apply` does.
  await redis.call('ACL', 'SETUSER', 'muster.pool.web', 'on', '>own', '~*', '+get');
  await redis.call('ACL', 'SAVE');
  await kill();
  // Another password, as after a change of .env.
  const again = await started('start.sh', '127.0.0.1', { REDISCLI_AUTH: '0ther' });
  expect(await again.redis.get('kept')).toBe('yes');
  expect(await again.redis.call('AUTH', 'muster.pool.web', 'own')).toBe('OK');
  await expect(again.redis.call('AUTH', 's3cret')).rejects.toThrow('WRONGPASS');
});

describe('a snapshot in an empty volume', () => {
  const environment = { REDISCLI_AUTH: 's3cret' };
  let snapshot: Buffer;
  const volume = (host: string, content: Buffer): string => {
    const data = join(folder, `start.sh-${host}`);
    mkdirSync(data);
    writeFileSync(join(data, 'dump.rdb'), content);
    return data;
  };
  beforeAll(async () => {
    const { redis, kill } = await started('start.sh', '127.0.0.5', environment);
    await redis.set('kept', 'yes');
    await redis.save();
    snapshot = readFileSync(join(folder, 'start.sh-127.0.0.5/dump.rdb'));
    await kill();
  });

  it('is loaded once, and kept unchanged', async () => {
    const data = volume('127.0.0.6', snapshot);
    const first = await started('start.sh', '127.0.0.6', environment);
    await first.redis.set('later', 'yes');
    await first.redis.save();
    await first.kill();
    const again = await started('start.sh', '127.0.0.6', environment);
    expect(await again.redis.mget('kept', 'later')).toEqual(['yes', 'yes']);
    const kept = readdirSync(data).filter((name) => name.startsWith('restored-'));
    expect(kept.map((name) => readFileSync(join(data, name, 'snapshot.rdb')))).toEqual([snapshot]);
  });

  it.each([
    ['that is truncated', '127.0.0.7', -12, {}, 'Redis cannot load it'],
    ['of a replica', '127.0.0.8', undefined, { REDIS_PRIMARY: '127.0.0.1' }, 'this server follows 127.0.0.1'],
  ])('%s is rejected at every start, and kept', (_, host, end, more, reason) => {
    const data = volume(host, snapshot.subarray(0, end));
    const script = read('deploy/redis/start.sh')
      .replaceAll('/data', data)
      .replace(/\b6379\b/g, String(redisPort))
      .replace(/^exec redis-server.*$/m, 'exit 0');
    for (let starts = 0; starts < 2; starts++) {
      const env = { PATH: process.env.PATH, ...environment, ...more };
      const ended = spawnSync('sh', ['-c', script], { env, encoding: 'utf8' });
      expect(ended).toMatchObject({ status: 1, stderr: expect.stringContaining(reason) });
    }
    expect(readFileSync(join(data, 'restore.rdb'))).toEqual(snapshot.subarray(0, end));
  });
});

describe('in a group', () => {
  const HOSTS = ['127.0.0.2', '127.0.0.3', '127.0.0.4'];
  const [first] = HOSTS as [string];
  const common = { REDISCLI_AUTH: 's3cret', REDIS_SENTINELS: HOSTS.join(' ') };
  /** As in compose.yaml, the first server is the initial primary and replicates no other. */
  const member = (host: string) =>
    started('start.sh', host, {
      ...common,
      REDIS_ANNOUNCE: host,
      ...(host === first ? {} : { REDIS_PRIMARY: first }),
    });
  const sentinel = (host: string) =>
    started('sentinel.sh', host, { ...common, REDIS_ANNOUNCE: host, REDIS_PRIMARY: first });
  const role = async ({ redis }: Started) => ((await redis.call('ROLE')) as string[])[0];
  const primaryOf = async ({ redis }: Started) =>
    ((await redis.call('SENTINEL', 'get-master-addr-by-name', 'muster')) as string[])[0]!;
  /**
   * A write that the given number of replicas have acknowledged. A primary that is killed as it responds may not have
   * replicated it yet.
   */
  const written = async (to: Started, key: string, replicas: number) => {
    await eventually(
      () => to.redis.set(key, 'acknowledged').catch(({ message }: Error) => message),
      (said) => said === 'OK',
      LONG,
    );
    expect(await to.redis.wait(replicas, LONG.withinMs)).toBeGreaterThanOrEqual(replicas);
  };
  /** A Sentinel polls the replication topology every ten seconds. */
  const LONG = { withinMs: 90_000 };

  it('replicated data survives a failover and a full restart, and a server that returns empty becomes a replica', async () => {
    const servers = new Map<string, Started>();
    for (const host of HOSTS) servers.set(host, await member(host));
    let watchers = await Promise.all(HOSTS.map(sentinel));
    const setting = (await servers.get(first)!.redis.config('GET', 'min-replicas-to-write')) as string[];
    expect(setting[1]).toBe('1');
    await written(servers.get(first)!, 'before', 2);

    await servers.get(first)!.kill();
    const second = await eventually(
      () => primaryOf(watchers[0]!),
      (host) => host !== first,
      LONG,
    );
    await written(servers.get(second)!, 'after', 1);
    await eventually(
      () => Promise.all(watchers.map(primaryOf)),
      (hosts) => hosts.every((host) => host === second),
      LONG,
    );

    const others = HOSTS.filter((host) => host !== first);
    await Promise.all([...watchers, ...others.map((host) => servers.get(host)!)].map(({ kill }) => kill()));
    for (const host of HOSTS) servers.set(host, await member(host));
    watchers = await Promise.all(HOSTS.map(sentinel));
    const keys = () =>
      Promise.all([...servers.values()].map(async ({ redis }) => (await redis.mget('before', 'after')).join()));
    await eventually(keys, (all) => all.every((one) => one === 'acknowledged,acknowledged'), LONG);
    expect(await primaryOf(watchers[0]!)).toBe(second);
    expect(await role(servers.get(second)!)).toBe('master');

    // The initial primary gets a new disk. A login was created meanwhile.
    await servers.get(first)!.kill();
    await servers
      .get(second)!
      .redis.call('ACL', 'SETUSER', 'muster.pool.web', 'on', '>own', '~*', '+get', '(~a* +set)');
    renameSync(join(folder, `start.sh-${first}`), join(folder, 'old disk'));
    const empty = await member(first);
    expect(await role(empty)).toBe('slave');
    const users = ({ redis }: Started) => redis.call('ACL', 'LIST');
    expect(await users(empty)).toEqual(await users(servers.get(second)!));
    servers.set(first, empty);
    await eventually(keys, (all) => all.every((one) => one === 'acknowledged,acknowledged'), LONG);
  });

  it('a replica is promoted after the password was changed', async () => {
    const hosts = ['127.0.0.9', '127.0.0.10', '127.0.0.11'];
    const running = new Map<string, Started>();
    /** As `docker compose up`: replaces the servers, and then the Sentinels. */
    const deploy = async (password: string): Promise<void> => {
      for (const script of ['start.sh', 'sentinel.sh'] as const) {
        await Promise.all(hosts.map((host) => running.get(`${script} ${host}`)?.kill()));
        for (const host of hosts) {
          const isPrimary = script === 'start.sh' && host === hosts[0];
          const environment = {
            REDISCLI_AUTH: password,
            REDIS_SENTINELS: hosts.join(' '),
            REDIS_ANNOUNCE: host,
            ...(!isPrimary && { REDIS_PRIMARY: hosts[0]! }),
          };
          running.set(`${script} ${host}`, await started(script, host, environment));
        }
        if (script === 'start.sh') await written(running.get(`start.sh ${hosts[0]}`)!, password, 2);
      }
    };
    const watchers = () => hosts.map((host) => running.get(`sentinel.sh ${host}`)!);

    await deploy('old');
    await eventually(
      () => Promise.all(watchers().map(({ redis }) => redis.info('sentinel'))),
      (infos) => infos.every((info) => info.includes('slaves=2,sentinels=3')),
      LONG,
    );
    await deploy('new');
    await running.get(`start.sh ${hosts[0]}`)!.kill();

    const promoted = await eventually(
      () => primaryOf(watchers()[0]!),
      (host) => host !== hosts[0],
      LONG,
    );
    const primary = running.get(`start.sh ${promoted}`)!;
    await written(primary, 'after', 1);
    expect(await primary.redis.mget('old', 'new')).toEqual(['acknowledged', 'acknowledged']);
    await expect(primary.redis.call('AUTH', 'old')).rejects.toThrow('WRONGPASS');
  });
});

it('all deployments start Redis with the same script', () => {
  const starting = filesBelow('deploy').filter((file) => read(file).includes('redis-server'));
  const copy = 'deploy/k8s/chart/files/generated/redis-start.sh';
  expect(starting).toEqual([copy, 'deploy/redis/sentinel.sh', 'deploy/redis/start.sh']);
  expect(read(copy)).toBe(read('deploy/redis/start.sh'));
});
