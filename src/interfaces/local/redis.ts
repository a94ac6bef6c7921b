/** Starts a private Redis. Its append-only file is on, so that a killed Redis comes back with its data. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { containerLaunch } from './containers.js';
import type { Found } from './find-servers.js';
import { type Guard, type Launch, searchPath } from './guard.js';
import { LOOPBACK, respondsWith } from './ports.js';
import { createServer, type PrivateServer } from './server.js';

export interface RedisSettings {
  readonly directory: string;
  readonly found: Found;
  readonly guard: Guard;
  readonly port: number;
  readonly password: string;
  /** Lines to add to redis.conf. They override the default ones. */
  readonly lines?: readonly string[] | undefined;
  readonly log: (line: string) => void;
}

export function createRedis(settings: RedisSettings): PrivateServer {
  const { directory, found, guard, port, password, log } = settings;
  const home = join(directory, 'redis');
  mkdirSync(home, { recursive: true, mode: 0o700 });
  const launch =
    found.kind === 'binary' ? binaryLaunch(found.path, home, settings) : inContainer(found, home, settings);
  return createServer({
    title: 'Redis',
    port,
    readyMs: found.kind === 'binary' ? 30_000 : 300_000,
    log,
    launch: () => guard.launch(launch()),
    // AUTH with the random password proves that the response comes from this Redis, not another program on the port.
    isReady: () => respondsWith(port, `AUTH ${password}\r\nPING\r\n`, (reply) => reply.startsWith('+OK\r\n+PONG')),
  });
}

export function redisUrl({ port, password }: { port: number; password: string }): string {
  return `redis://:${password}@${LOOPBACK}:${port}`;
}

function binaryLaunch(path: string, home: string, { port, password, lines = [] }: RedisSettings): () => Launch {
  const file = join(home, 'redis.conf');
  const text = configuration(LOOPBACK, port, home, password) + lines.map((line) => `${line}\n`).join('');
  writeFileSync(file, text, { mode: 0o600 });
  return () => ({ name: 'redis', command: path, args: [file], env: { PATH: searchPath() }, polite: true });
}

function inContainer(found: Found & { kind: 'container' }, home: string, settings: RedisSettings): () => Launch {
  const inside = '/data';
  const text = configuration('0.0.0.0', 6379, inside, settings.password);
  writeFileSync(join(home, 'redis.conf'), text, { mode: 0o600 });
  return () =>
    containerLaunch({
      name: 'redis',
      engine: found.engine,
      image: found.image,
      publish: [[settings.port, 6379]],
      mount: [home, inside],
      env: {},
      command: ['redis-server', `${inside}/redis.conf`],
    });
}

// The password is in this file and not an argument, since `ps` shows arguments to all users.
function configuration(bind: string, port: number, home: string, password: string): string {
  return [
    `bind ${bind}`,
    `port ${port}`,
    `dir "${home}"`,
    `requirepass ${password}`,
    'save ""',
    'appendonly yes',
    // Redis replies only once the change is on disk, so that a power failure loses no acknowledged work.
    'appendfsync always',
    // By default Redis rewrites the file each time it grows by 64 MB, which is every few seconds at full load.
    'auto-aof-rewrite-min-size 256mb',
    // When memory is full, Redis must refuse writes. Other policies would delete tasks.
    'maxmemory-policy noeviction',
    'daemonize no',
    '',
  ].join('\n');
}
