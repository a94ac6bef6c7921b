/**
 * Starts a private RabbitMQ, Redis and optionally PostgreSQL for a laptop, a demo or a test run. They listen on loopback, have random
 * passwords, and end when this process ends. find-servers.ts finds the programs, and guard.ts ends them.
 */

import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { exponentialMs } from '../../base/async/backoff.js';
import { waitForAll } from '../../base/async/wait-for-all.js';
import { type Found, findServices, type ServiceName } from './find-servers.js';
import { startGuard } from './guard.js';
import { endLeftovers } from './leftover-processes.js';
import { freePorts } from './ports.js';
import { createPostgres, postgresDataVersion } from './postgres.js';
import { amqpUrl, createRabbit, managementUrl, type RabbitPorts } from './rabbitmq.js';
import { createRedis, redisUrl } from './redis.js';
import { isPortTaken, type PrivateServer } from './server.js';
import type { ServiceOptions } from './service-options.js';

// With the management plugin, RabbitMQ takes about six seconds to shut down.
const GRACE_MS = 8_000;
const MAX_PAUSE_MS = 30_000;
const STATE = 'services.json';

export interface Services {
  readonly amqpUrl?: string;
  readonly redisUrl?: string;
  readonly postgresUrl?: string;
  readonly managementUrl?: string;
  /** A killed server has no pid until it is restarted. */
  readonly pids: {
    readonly guard: number;
    readonly rabbitmq?: number;
    readonly redis?: number;
    readonly postgres?: number;
  };
  /** Ends all processes, and removes the directory unless `keepData` is set. Safe to call twice. */
  stop(): Promise<void>;
  /** The servers themselves, for tests that kill, pause or restart one. A restart keeps the port and the data. */
  readonly broker: PrivateServer | undefined;
  readonly redis: PrivateServer | undefined;
}

interface State {
  readonly user: string;
  readonly password: string;
  readonly redisPassword: string;
  readonly ports: RabbitPorts & { readonly redis: number; readonly postgres?: number };
}

export async function startServices(options: ServiceOptions): Promise<Services> {
  const { keepData = false, log = () => {}, managementPlugin = false } = options;
  const directory = resolve(options.directory);
  if (process.platform === 'win32') {
    throw new Error(
      'Private servers need a POSIX shell, which Windows does not have, so none was started. ' +
        'Next: run this in WSL, or set AMQP_URL and REDIS_URL to the addresses of existing servers.',
    );
  }
  const wanted: ServiceName[] = [];
  if (options.rabbitmq ?? true) wanted.push('rabbitmq');
  if (options.redis ?? true) wanted.push('redis');
  if (options.postgres) wanted.push('postgres');
  const postgresMajor = postgresDataVersion(directory);
  const found = await findServices({ services: wanted, log, install: options.install ?? true, postgresMajor });
  await prepareDirectory(directory, keepData, log);

  const attempt = async (known: KnownState | undefined) => {
    const state = await chooseState(known, managementPlugin, options.postgres ?? false);
    // The data contains users and passwords, so the next start needs the same ones.
    if (keepData) writeFileSync(join(directory, STATE), `${JSON.stringify(state)}\n`, { mode: 0o600 });
    return launch({ ...options, directory, keepData, log, found, state });
  };
  const known = keepData ? readState(directory) : undefined;
  try {
    return await attempt(known);
  } catch (error) {
    if (!isPortTaken(error)) throw error;
    log('Servers: another program took one of the chosen ports; trying again with other ports');
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    return attempt(known && { ...known, ports: undefined });
  }
}

interface LaunchOptions extends ServiceOptions {
  readonly keepData: boolean;
  readonly log: (line: string) => void;
  readonly found: Partial<Record<ServiceName, Found>>;
  readonly state: State;
}

async function launch(options: LaunchOptions): Promise<Services> {
  const { directory, keepData, log, found, state } = options;
  const { user, password, redisPassword, ports } = state;
  const guard = startGuard({ directory, keepData, graceMs: keepData ? GRACE_MS : 0 });
  const shared = { directory, guard, log };
  const broker = found.rabbitmq && createRabbit({ ...options, guard, found: found.rabbitmq, ports, user, password });
  const redis =
    found.redis &&
    createRedis({
      ...shared,
      found: found.redis,
      port: ports.redis,
      password: redisPassword,
      lines: options.redisLines,
    });
  const postgres = found.postgres && createPostgres({ ...shared, found: found.postgres, port: ports.postgres! });
  // Waits for all, even if one fails. If the guard stopped while another one still starts, the error could name the
  // wrong cause.
  try {
    await waitForAll([broker?.start(), redis?.start(), postgres?.start()]);
  } catch (error) {
    await guard.stop();
    throw error;
  }

  let isStopping = false;
  const restartAfterCrashes = async (title: string, server: PrivateServer): Promise<void> => {
    let failedRestarts = 0;
    for (;;) {
      await server.ended();
      if (isStopping) return;
      log(
        `${title}: ended unexpectedly. Tasks wait until it is back; it is restarted with its data. ` +
          `Its log: ${join(directory, 'log', `${title.toLowerCase()}.log`)}`,
      );
      await delay(exponentialMs(500, MAX_PAUSE_MS, failedRestarts), undefined, { ref: false });
      if (isStopping) return;
      await server.restart().then(
        () => {
          failedRestarts = 0;
        },
        (error: Error) => {
          failedRestarts += 1;
          if (!isStopping) log(error.message);
        },
      );
    }
  };
  if (options.revive) {
    if (broker) void restartAfterCrashes('RabbitMQ', broker);
    if (redis) void restartAfterCrashes('Redis', redis);
    if (postgres) void restartAfterCrashes('PostgreSQL', postgres);
  }

  return {
    ...(broker && { amqpUrl: amqpUrl(state) }),
    ...(broker && ports.management && { managementUrl: managementUrl(state) }),
    ...(redis && { redisUrl: redisUrl({ port: ports.redis, password: redisPassword }) }),
    ...(postgres && { postgresUrl: postgres.url }),
    get pids() {
      return {
        guard: guard.pid,
        ...(broker?.pid && { rabbitmq: broker.pid }),
        ...(redis?.pid && { redis: redis.pid }),
        ...(postgres?.pid && { postgres: postgres.pid }),
      };
    },
    stop() {
      isStopping = true;
      return guard.stop();
    },
    broker,
    redis,
  };
}

async function prepareDirectory(directory: string, keepData: boolean, log: (line: string) => void): Promise<void> {
  if (keepData) {
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    return endLeftovers(directory, log);
  }
  // At the end the guard removes the directory with all its files. So it must not contain files of the user.
  if (existsSync(directory) && readdirSync(directory).length > 0) {
    throw new Error(
      `${directory} is not empty, and servers without keepData remove their directory when they end, so none was started. ` +
        'Next: name a new directory, or pass keepData: true.',
    );
  }
  mkdirSync(directory, { recursive: true, mode: 0o700 });
}

type KnownState = Omit<State, 'ports'> & { readonly ports?: State['ports'] | undefined };

async function chooseState(
  known: KnownState | undefined,
  managementPlugin: boolean,
  withPostgres: boolean,
): Promise<State> {
  const before = known?.ports;
  const [amqp, distribution, epmd, redis, management, postgres] = await freePorts([
    before?.amqp,
    before?.distribution,
    before?.epmd,
    before?.redis,
    before?.management,
    ...(withPostgres ? [before?.postgres] : []),
  ]);
  const ports = {
    amqp: amqp!,
    distribution: distribution!,
    epmd: epmd!,
    redis: redis!,
    ...(withPostgres && { postgres: postgres! }),
  };
  return {
    user: known?.user ?? `muster-${secret(3)}`,
    password: known?.password ?? secret(18),
    redisPassword: known?.redisPassword ?? secret(18),
    ports: managementPlugin ? { ...ports, management: management! } : ports,
  };
}

// Hex digits only, so that it needs no quoting in URLs and configuration files.
function secret(bytes: number): string {
  return randomBytes(bytes).toString('hex');
}

function readState(directory: string): State | undefined {
  const file = join(directory, STATE);
  if (!existsSync(file)) return undefined;
  try {
    return JSON.parse(readFileSync(file, 'utf8')) as State;
  } catch (error) {
    throw new Error(
      `${file} cannot be read. It has the passwords of the servers' data, so nothing was started. ` +
        `Next: restore it, or remove ${directory} to begin without data.`,
      { cause: error },
    );
  }
}
