// Connects a command to Redis, or to RabbitMQ and Redis, and disconnects when it finishes. If a server is unreachable,
// the command fails within a few seconds.

import { connect as connectSocket } from 'node:net';
import type { Redis } from 'ioredis';
import { type Keys, keysFor } from '../../../app/catalog.js';
import type { Client } from '../../../app/client/client.js';
import { connectAs } from '../../../app/client/connect.js';
import { openPartitions, type Partitions } from '../../../app/client/partitions.js';
import { journalOf, redisStores, type StoreReader, type Stores } from '../../../app/stores.js';
import { reason } from '../../../base/bus/amqp-errors.js';
import type { Bus } from '../../../base/bus/port.js';
import { BrokerUnavailable, StoreUnreachable } from '../../../base/errors/errors.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { clientTls } from '../../../base/net/tls.js';
import { openPostgres, type Postgres } from '../../../base/postgres/client.js';
import { type Config, loadConfig } from '../../../base/process/config.js';
import { parseRedisUrl, redactUrl } from '../../../base/redis/address.js';
import { keyPrefix, openRedis, type RedisOptions } from '../../../base/redis/client.js';
import { serverTime } from '../../../base/redis/commands.js';
import { connectError } from '../../../base/redis/store-errors.js';
import { untraced } from '../../../base/telemetry/untraced.js';
import { Blobs } from '../../../core/data/blobs/blobs.js';
import { loadValues } from '../../../core/data/values/values.js';
import type { Chain } from '../../../core/journal/chain.js';
import type { Journal } from '../../../core/journal/store.js';

const CONNECT_TIMEOUT_MS = 3000;

export type LiveConfig = ReturnType<typeof loadConfig> & { readonly AMQP_URL: string; readonly REDIS_URL: string };

/**
 * The settings. Throws BROKER_UNAVAILABLE if they have no addresses, because running in memory is useless for a single
 * command.
 */
export function liveConfig(): LiveConfig {
  const config = loadConfig();
  const { AMQP_URL, REDIS_URL } = config;
  if (AMQP_URL === undefined || REDIS_URL === undefined) {
    throw new MusterError(
      'BROKER_UNAVAILABLE',
      { status: 503, retryable: false },
      'There are no servers to connect to: AMQP_URL and REDIS_URL are not set, and there is no .muster/env.json in this folder or above. ' +
        "Next: run 'muster up' in this folder, or set both variables.",
    );
  }
  return { ...config, AMQP_URL, REDIS_URL };
}

export interface Store {
  readonly config: LiveConfig;
  readonly redis: Redis;
  readonly keys: Keys;
  readonly postgres: Postgres | undefined;
  readonly journal: Journal & Chain;
}

/** Connects to Redis, and to PostgreSQL on first use, but not to RabbitMQ: for the journal, API keys and Redis users. */
export async function withRedis<T>(work: (store: Store) => Promise<T>): Promise<T> {
  const config = liveConfig();
  await checkStore(config.REDIS_URL);
  const { REDIS_URL: url, MUSTER_PREFIX: prefix } = config;
  const redis = await openRedis({ url, tls: clientTls(config, 'redis'), prefix, name: 'muster-cli' });
  const postgres = openPostgres(config, 'muster-cli');
  try {
    const keys = keysFor(keyPrefix(redis, prefix));
    return await work({ config, redis, keys, postgres, journal: journalOf({ redis, keys, postgres }) });
  } finally {
    redis.disconnect();
    await postgres?.close();
  }
}

/** Opens the Redis stores for read-only commands, which therefore work while RabbitMQ is unavailable. */
export async function withStores<T>(work: (stores: StoreReader) => Promise<T>): Promise<T> {
  return withRedis(async ({ config, redis, keys, postgres }) => {
    const partitions = await readPartitions(config, redis, postgres);
    const { outboxes } = partitions;
    const joined = partitions.join(redisStores({ redis, subscriber: redis, keys, postgres, outboxes }));
    const blobs = new Blobs(joined, config);
    const stores: StoreReader = {
      config,
      ...joined,
      values: {
        load: (record, maxBytes) => loadValues(() => blobs, record, maxBytes),
        maxBytes: async () =>
          Math.max(config.MUSTER_MAX_PAYLOAD, (await blobs.available()) ? config.MUSTER_MAX_VALUE : 0),
      },
      now: () => serverTime(redis),
      broker: () =>
        checkBroker(config.AMQP_URL).then(
          () => 'ready' as const,
          () => 'unreachable' as const,
        ),
      inspectQueues: (queues) => inspectQueues(config, queues),
    };
    try {
      return await work(stores);
    } finally {
      partitions.close();
    }
  });
}

/** Like withStores(), for commands that also read queues. Unlike a client, they have no mailbox and no subscriptions. */
export async function withStoresAndBus<T>(work: (stores: StoreReader, bus: Bus) => Promise<T>): Promise<T> {
  const config = liveConfig();
  await checkBroker(config.AMQP_URL);
  const opening = openCommandBus(config);
  // RabbitMQ answers while the stores are opened, and its error must wait until then.
  const opened = opening.catch(() => undefined);
  try {
    return await withStores(async (stores) => work(stores, await opening));
  } finally {
    await (await opened)?.close();
  }
}

async function openCommandBus(config: LiveConfig, openTimeoutMs?: number): Promise<Bus> {
  const { openBus } = await import('../../../base/bus/bus.js');
  return openBus({
    urls: config.AMQP_URL.split(','),
    tls: { ...clientTls(config, 'amqp') },
    name: 'muster-cli',
    topology: config.MUSTER_TOPOLOGY,
    openTimeoutMs,
  });
}

async function inspectQueues(config: LiveConfig, queues: readonly string[]) {
  const bus = await openCommandBus(config, 2000);
  try {
    return await Promise.all(queues.map((queue) => bus.inspect(queue)));
  } finally {
    await bus.close();
  }
}

/** Opens the stores for a login that may only read: it needs no AMQP_URL, and migrates no table. */
export async function openReadOnlyStores(config: Config, url: string): Promise<Stores & { close(): Promise<void> }> {
  await checkStore(url);
  const prefix = config.MUSTER_PREFIX;
  const postgres = openPostgres(config, 'muster-cli', { onlyReads: true });
  const redis = await openRedis({ url, tls: clientTls(config, 'redis'), prefix, name: 'muster-cli' });
  const partitions = await readPartitions(config, redis, postgres).catch((error) => {
    redis.disconnect();
    throw error;
  });
  const keys = keysFor(keyPrefix(redis, prefix));
  return {
    ...partitions.join(redisStores({ redis, subscriber: redis, keys, postgres })),
    async close() {
      partitions.close();
      redis.disconnect();
      await postgres?.close();
    },
  };
}

/** Opens the remaining partitions for a read-only command. `redis` is the connection to the first. */
export function readPartitions(config: Config, redis: Redis, postgres?: Postgres): Promise<Partitions> {
  const common = { url: config.REDIS_URL!, tls: clientTls(config, 'redis'), name: 'muster-cli' };
  const open = (_role: string, options: Partial<RedisOptions>): Promise<Redis> => openRedis({ ...common, ...options });
  return openPartitions({ config, redis, postgres, open }, { onlyReads: true });
}

/**
 * Opens a full client, for commands that write or send messages. Closing it waits until newly ready tasks have been
 * published to RabbitMQ.
 */
export async function withClient<T>(
  work: (client: Client) => Promise<T>,
  { settings, onlySubmits }: Pick<Parameters<typeof connectAs>[1], 'settings' | 'onlySubmits'> = {},
): Promise<T> {
  const config = liveConfig();
  // Fail fast on a closed port; the client would retry for ten seconds.
  await Promise.all([checkBroker(config.AMQP_URL), checkStore(config.REDIS_URL)]);
  // A command in a service's container inherits its level, and `info` would repeat the command's output as log lines.
  const level = config.MUSTER_LOG_LEVEL;
  const client = await connectAs('cli', {
    onlySubmits,
    settings: { ...settings, MUSTER_LOG_LEVEL: level === 'info' ? 'warn' : level },
  });
  // Disable the client's warning about unoffered capabilities. Commands print their own.
  client.instance.offerWatch = undefined;
  try {
    return await work(client);
  } finally {
    await client.close();
  }
}

/** Throws BROKER_UNAVAILABLE if nothing listens at any of the addresses. */
export async function checkBroker(urls: string): Promise<void> {
  const tried = await Promise.all(urls.split(',').map((url) => tryConnectUrl(url, 5672)));
  if (tried.includes(undefined)) return;
  const why = reason(tried[0]);
  throw BrokerUnavailable(urls.split(',').map(redactUrl).join(', '), why, { cause: tried[0] });
}

/** Throws STORE_UNAVAILABLE if nothing listens at any address of Redis, its Sentinels or its nodes. */
export async function checkStore(url: string): Promise<void> {
  const address = parseRedisUrl(url);
  if (typeof address === 'string') throw StoreUnreachable(`The address of Redis ${address}`, 'correct REDIS_URL');
  const tried = await Promise.all(
    address.kind === 'single'
      ? [tryConnectUrl(url, 6379)]
      : (address.kind === 'sentinel' ? address.sentinels : address.nodes).map(({ host, port }) =>
          tryConnect(host, port),
        ),
  );
  if (tried.includes(undefined)) return;
  throw connectError(redactUrl(url), tried[0]!);
}

/** Opens a TCP connection and closes it. Resolves to undefined, or to the error if it failed. */
function tryConnectUrl(url: string, defaultPort: number): Promise<Error | string | undefined> {
  if (!URL.canParse(url)) return Promise.resolve('the address is not a URL');
  const { hostname, port, protocol } = new URL(url);
  const usual = protocol === 'amqps:' ? 5671 : defaultPort;
  return tryConnect(hostname.replace(/^\[|\]$/g, ''), port === '' ? usual : Number(port));
}

function tryConnect(host: string, port: number): Promise<Error | string | undefined> {
  return new Promise((resolve) => {
    const socket = untraced(() => connectSocket({ host, port, timeout: CONNECT_TIMEOUT_MS }));
    const done = (why?: Error | string): void => {
      socket.destroy();
      resolve(why);
    };
    socket.once('connect', () => done());
    socket.once('timeout', () => done(`no response within ${CONNECT_TIMEOUT_MS / 1000} s`));
    socket.once('error', done);
  });
}
