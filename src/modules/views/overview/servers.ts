// Finds servers that respond but may lose data or not survive another failure. Used by the overview, `muster doctor`
// and the manager's log.

import { z } from 'zod';
import { dial } from '../../../base/bus/dial.js';
import { errorMessage } from '../../../base/errors/record.js';
import { clientTls } from '../../../base/net/tls.js';
import type { Config } from '../../../base/process/config.js';
import { type HostPort, parseRedisUrl, placeText, type RedisAddress } from '../../../base/redis/address.js';
import { DirectConnector } from '../../../base/redis/connectors.js';
import { recordOf } from '../../../base/redis/fields.js';
import { UntracedRedis } from '../../../base/redis/untraced-redis.js';
import { openManagement } from '../../tenancy/server-users/management.js';
import { areDisposable } from './lossy-servers.js';
import {
  type BrokerNode,
  brokerProblems,
  clusterProblems,
  memoryProblems,
  redisLosses,
  refusalProblems,
  replicaProblems,
  type SentinelView,
  type ServerProblem,
  sentinelProblems,
  withProviderAdvice,
} from './server-rules.js';
import type { OverviewStore } from './store.js';

type SentinelAddress = Extract<RedisAddress, { kind: 'sentinel' }>;

const TIMEOUT_MS = 3000;
const brokerNodes = z.array(z.object({ name: z.string(), running: z.boolean() }));

/** Rejects with STORE_UNAVAILABLE if Redis does not answer. */
export async function serverProblems(overviews: OverviewStore, config: Config): Promise<ServerProblem[]> {
  const redis = await overviews.server();
  if (redis === undefined) return [];
  const address = parseRedisUrl(config.REDIS_URL!) as RedisAddress;
  const [memory, nodes, sentinels, addresses, members] = await Promise.all([
    overviews.memory(),
    areDisposable(config) ? [] : overviews.nodes(),
    address.kind === 'sentinel'
      ? Promise.all(address.sentinels.map((place) => askSentinel(place, address, config)))
      : [],
    tryBrokers(config),
    listBrokers(config),
  ]);
  const losses = redisLosses(nodes, config.MUSTER_REDIS_DURABILITY);
  return [
    ...memoryProblems(memory),
    ...(losses.length > 0 ? losses.map(withProviderAdvice) : refusalProblems(memory)),
    ...replicaProblems(nodes, config.MUSTER_REDIS_DURABILITY),
    ...clusterProblems(redis),
    ...sentinelProblems(sentinels),
    ...brokerProblems(members ?? addresses),
  ];
}

async function askSentinel(place: HostPort, address: SentinelAddress, config: Config): Promise<SentinelView> {
  const { name, sentinelPassword: password, tls } = address;
  const sentinel = new UntracedRedis({
    ...place,
    ...(password === undefined ? {} : { password }),
    ...(tls ? { tls: { ...clientTls(config, 'redis') } } : {}),
    Connector: DirectConnector as never,
    retryStrategy: () => null,
    connectTimeout: TIMEOUT_MS,
    commandTimeout: TIMEOUT_MS,
    disconnectTimeout: 250,
    enableReadyCheck: false,
    disableClientInfo: true,
  });
  // ioredis rejects commands with 'Connection is closed', and reports the cause by this event.
  let cause: Error | undefined;
  sentinel.on('error', (error: Error) => {
    cause ??= error;
  });
  const where = placeText(place);
  try {
    const [primary, replicas, others] = (await Promise.all(
      ['MASTER', 'REPLICAS', 'SENTINELS'].map((what) => sentinel.call('SENTINEL', what, name)),
    )) as [string[], string[][], string[][]];
    return { where, primary: recordOf(primary), replicas: replicas.map(recordOf), others: others.map(recordOf) };
  } catch (error) {
    return { where, error: errorMessage(cause ?? error) };
  } finally {
    sentinel.disconnect();
  }
}

/** Logs in to each address. A single address is skipped, since the connection state already covers it. */
async function tryBrokers(config: Config): Promise<BrokerNode[]> {
  const urls = config.AMQP_URL!.split(',').map((url) => new URL(url));
  if (urls.length === 1) return [];
  const tryOne = async (url: URL): Promise<void> => {
    const model = await dial(url, { ...clientTls(config, 'amqp'), timeout: TIMEOUT_MS });
    await model.on('error', () => undefined).close();
  };
  const tried = await Promise.allSettled(urls.map(tryOne));
  return urls.map(({ host }, i) => ({ name: host, running: tried[i]!.status === 'fulfilled' }));
}

/** Lists the cluster's nodes, which requires the management API. `muster doctor` reports failures of that API. */
async function listBrokers({ MUSTER_MANAGEMENT_URL: url }: Config): Promise<BrokerNode[] | undefined> {
  if (url === undefined) return undefined;
  const nodes = openManagement(url, TIMEOUT_MS).get('/nodes?columns=name,running');
  return brokerNodes.safeParse(await nodes.catch(() => undefined)).data;
}
