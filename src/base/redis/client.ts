// Opens Redis connections, which reconnect automatically with full jitter.

import type { ConnectionOptions } from 'node:tls';
import type { RedisOptions as CommonRedisOptions, Redis } from 'ioredis';
import { exponentialMs } from '../async/backoff.js';
import { StoreRefused, StoreUnreachable } from '../errors/errors.js';
import { MusterError } from '../errors/muster-error.js';
import { passwordFileOf } from '../net/password-file.js';
import { isCertificateRefused } from '../net/unreachable.js';
import { systemRandom } from '../time/clock.js';
import { asCluster, parseRedisUrl, placeText, type RedisAddress, redactUrl } from './address.js';
import { ClusterConnector, type SlotSearch } from './cluster.js';
import { DirectConnector, SentinelsConnector } from './connectors.js';
import { loginFromFile } from './rotating-login.js';
import { slotOf, taggedPrefix } from './slot.js';
import { StallTolerantRedis } from './stall-tolerant-redis.js';
import { connectError } from './store-errors.js';

export interface RedisOptions {
  /** In the format of REDIS_URL. */
  readonly url: string;
  /** For rediss:// and rediss+sentinel://. */
  readonly tls?: ConnectionOptions | undefined;
  /** MUSTER_PREFIX. In a cluster, connects to the node that owns its keys. Default: the node in the URL. */
  readonly prefix?: string | undefined;
  /** Shown by CLIENT LIST. */
  readonly name: string;
  /** A command fails after this long without a response, and its outcome is unknown. Default 5000. */
  readonly commandTimeoutMs?: number;
  /** How long to retry an unresponsive Redis, in ms. Default 10,000. */
  readonly openTimeoutMs?: number;
  /** Aborts the connection attempts. */
  readonly signal?: AbortSignal | undefined;
  readonly onState?: (state: 'ready' | 'down', why?: string) => void;
}

/** Emitted on the connection, with the error, if the password in its file cannot be read or is refused. */
export const LOGIN_FAILED = 'loginFailed';

/** The same as for the broker, since both servers may still be starting. */
const OPEN_MS = 10_000;
const SENTINEL_TIMEOUT_MS = 1500;
const RECONNECT_MS = 1000;
/** Longer than any script takes. */
const SOCKET_TIMEOUT_MS = 3000;

/** Connections to a node of a cluster that was found by the slot of its prefix. */
const inClusters = new WeakSet<Redis>();

/** The URL of this connection. Returns a cluster URL even if `url` names a node as if it were a single server. */
export const addressOf = (redis: Redis, url: string): string => (inClusters.has(redis) ? asCluster(url) : url);

/** Whether a failover may replace this Redis with another. */
export const hasFailover = (redis: Redis, url: string): boolean =>
  inClusters.has(redis) || (parseRedisUrl(url) as RedisAddress).kind === 'sentinel';

export interface Shard {
  readonly slot: number;
  /** The address of its node. */
  readonly where: string;
}

/** In a cluster: the node of this connection, and the slot with the keys of the prefix. */
export function shardOf(redis: Redis, prefix: string): Shard | undefined {
  const { host = '', port = 0 } = redis.options;
  return inClusters.has(redis) ? { slot: slotOf(prefix), where: placeText({ host, port }) } : undefined;
}

/** The key prefix of an installation on this connection: MUSTER_PREFIX, as a hash tag in a cluster. */
export const keyPrefix = (redis: Redis, prefix: string): string =>
  inClusters.has(redis) ? taggedPrefix(prefix) : prefix;

/**
 * Opens a connection, waiting for Redis to become available. Rejects immediately with STORE_REFUSED if the login or
 * database is wrong. Rejects with STORE_UNAVAILABLE if certificate verification fails, or after the timeout.
 */
export async function openRedis(options: RedisOptions): Promise<Redis> {
  const address = parseRedisUrl(options.url);
  if (typeof address === 'string') throw StoreUnreachable(`The address of Redis ${address}`, 'correct REDIS_URL');
  const search: SlotSearch = {
    slot: slotOf(options.prefix ?? ''),
    isCluster: address.kind === 'cluster' ? true : options.prefix === undefined ? false : undefined,
    ...(address.kind === 'cluster' ? { nodes: address.nodes } : {}),
  };
  const common = {
    Connector: connectorFor(address, search),
    connectionName: options.name,
    lazyConnect: true,
    noDelay: true,
    connectTimeout: 5000,
    commandTimeout: options.commandTimeoutMs ?? 5000,
    // If the connection breaks, the outcome of a command is unknown: report that instead of sending it twice.
    autoResendUnfulfilledCommands: false,
    // channels.ts subscribes again.
    autoResubscribe: false,
    maxRetriesPerRequest: null,
    disableClientInfo: true,
    // ioredis waits this long even if the socket is closed already, and keeps the process alive meanwhile.
    disconnectTimeout: 250,
    // A Redis that has just begun to load its data overestimates the time, and ioredis would wait up to 10 s for it.
    maxLoadingRetryTime: 250,
    retryStrategy: pause,
    reconnectOnError: isPrimaryElsewhere(),
  } satisfies CommonRedisOptions;
  const tls = options.tls ?? {};
  const redis =
    address.kind === 'single'
      ? new StallTolerantRedis(address.url, address.url.startsWith('rediss:') ? { ...common, tls } : common)
      : new StallTolerantRedis({
          ...common,
          ...loginTo(address, tls),
          ...(address.kind === 'sentinel' ? followingSentinels(address, tls) : {}),
        });
  // Without a listener ioredis prints every failed reconnect to stderr.
  redis.on('error', (error: Error) => {
    options.onState?.('down', error.message);
    // Otherwise ioredis would continue in database 0, among unrelated data.
    if (isSelectError(error)) redis.disconnect(true);
  });
  redis.on('sentinelError', (error: Error) => options.onState?.('down', error.message));
  redis.on('ready', () => options.onState?.('ready'));
  redis.on('close', () => failInFlight(redis));
  try {
    const passwordFile = passwordFileOf(options.url);
    if (passwordFile !== undefined) loginFromFile(redis, passwordFile, (error) => redis.emit(LOGIN_FAILED, error));
    const isSingle = address.kind === 'single';
    await firstReady(redis, { isSingle, timeoutMs: options.openTimeoutMs ?? OPEN_MS, signal: options.signal });
    await redis.ping().catch((error: Error) => {
      // With a full disk Redis refuses even this command, but can still be read.
      if (!error.message.startsWith('MISCONF')) throw error;
    });
    if (search.isCluster === true) inClusters.add(redis);
  } catch (error) {
    redis.disconnect();
    if (error instanceof MusterError) throw error;
    const { found } = search;
    const where = redactUrl(options.url);
    throw notOpened(found === undefined ? where : `${placeText(found)} (named by ${where})`, error as Error);
  }
  return redis;
}

/**
 * Resolves on the first connection. Rejects immediately on a permanent error, or with the last cause after the timeout.
 */
function firstReady(
  redis: Redis,
  { isSingle, timeoutMs, signal }: { isSingle: boolean; timeoutMs: number; signal: AbortSignal | undefined },
): Promise<void> {
  return new Promise((resolve, reject) => {
    let last: Error | undefined;
    let sentinelError: Error | undefined;
    const cleanUp = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', onEnd);
      redis.off('error', onError).off('sentinelError', onSentinel).off('ready', onReady).off('end', onEnd);
    };
    const onReady = (): void => {
      cleanUp();
      resolve();
    };
    const onEnd = (): void => {
      cleanUp();
      reject(sentinelError ?? last ?? new Error(`no response within ${timeoutMs / 1000} s`));
    };
    const onError = (error: Error): void => {
      last = error;
      // With Sentinels or in a cluster, another server may have a valid certificate.
      if (isRefusal(error) || (isSingle && isCertificateRefused(error))) onEnd();
    };
    const onSentinel = (error: Error): void => {
      sentinelError = error;
      if (isRefusal(error)) onEnd();
    };
    const timer = setTimeout(onEnd, timeoutMs);
    signal?.addEventListener('abort', onEnd);
    redis.on('error', onError).on('sentinelError', onSentinel).on('ready', onReady).on('end', onEnd);
    // ioredis retries automatically, and reports errors as events.
    redis.connect().catch(() => undefined);
  });
}

const isSelectError = (error: Error): boolean => (error as { command?: { name?: string } }).command?.name === 'select';
/** Redis refused the login, so a retry would fail too. */
const isRefusal = (error: Error): boolean =>
  /WRONGPASS|NOAUTH|NOPERM|DENIED/.test(error.message) || isSelectError(error);

function notOpened(where: string, error: Error): Error {
  const cause = { cause: error };
  // Drop the full stop, since callers embed the text in a sentence.
  const text = error.message.replace(/\.+$/, '');
  if (isSelectError(error) && !text.startsWith('NOPERM'))
    return StoreRefused(where, `it has no such database (${text})`, cause);
  if (isRefusal(error)) return StoreRefused(where, text, cause);
  return connectError(where, error);
}

/** Full jitter: processes that lost the same Redis must not all reconnect at the same moment. */
function pause(times: number): number {
  return Math.ceil(systemRandom() * exponentialMs(50, 2000, times));
}

/**
 * Detects a failover. The old primary still responds, but rejects writes; in a cluster it replies MOVED, and an
 * isolated node replies CLUSTERDOWN. Reconnecting finds the new primary through the Sentinels, the other nodes, or the
 * DNS name of a managed Redis. Rate-limited, since a reconnect loses the reads in flight.
 */
function isPrimaryElsewhere(): (error: Error) => boolean {
  let last = Number.NEGATIVE_INFINITY;
  return ({ message }) => {
    const now = performance.now();
    if (!/^(READONLY|MOVED|CLUSTERDOWN)/.test(message) || now - last < RECONNECT_MS) return false;
    last = now;
    return true;
  };
}

function connectorFor(address: RedisAddress, search: SlotSearch): CommonRedisOptions['Connector'] {
  if (address.kind === 'sentinel') return SentinelsConnector as CommonRedisOptions['Connector'];
  if (search.isCluster === false) return DirectConnector as CommonRedisOptions['Connector'];
  return class extends ClusterConnector {
    constructor(options: CommonRedisOptions) {
      super(options, search);
    }
  } as CommonRedisOptions['Connector'];
}

function loginTo(address: Exclude<RedisAddress, { kind: 'single' }>, tls: ConnectionOptions) {
  const { username, password } = address;
  return {
    ...(address.tls ? { tls } : {}),
    ...(username === undefined ? {} : { username }),
    ...(password === undefined ? {} : { password }),
  };
}

/** Asks the Sentinels for the primary at each connect, and reconnects when they announce another. */
function followingSentinels(address: RedisAddress & { kind: 'sentinel' }, tls: ConnectionOptions) {
  const { sentinels, name, sentinelPassword, db } = address;
  return {
    sentinels: sentinels.map(({ host, port }) => ({ host, port })),
    name,
    role: 'master' as const,
    db,
    ...(address.tls ? { sentinelTLS: tls, enableTLSForSentinelMode: true } : {}),
    ...(sentinelPassword === undefined ? {} : { sentinelPassword }),
    // A Sentinel whose host is down never responds. Try the next one well before the caller times out.
    connectTimeout: SENTINEL_TIMEOUT_MS,
    sentinelCommandTimeout: SENTINEL_TIMEOUT_MS,
    // Short, since a caller that gives up has to wait for it too.
    sentinelRetryStrategy: (times: number) => Math.min(500, pause(times)),
    // A hung primary keeps its connections open. Without this timeout its clients would stay on it after a failover.
    socketTimeout: SOCKET_TIMEOUT_MS,
  } satisfies CommonRedisOptions;
}

/**
 * Fails in-flight commands, with an unknown outcome, as soon as the connection breaks. ioredis would leave them to the
 * command timeout, stalling claims and results for five seconds after Redis is back.
 */
function failInFlight(redis: Redis): void {
  const error = new Error('the connection was lost before the response');
  while (redis.commandQueue.length > 0) redis.commandQueue.shift()?.command.reject(error);
}
