// Finds every Redis server on which users must be configured, because users are not replicated. With Sentinel these are
// the primary and every replica, which may be promoted. In a cluster, they are all nodes.

import type { ConnectionOptions } from 'node:tls';
import type { Redis } from 'ioredis';
import { StoreUnavailable } from '../../../base/errors/errors.js';
import { errorMessage } from '../../../base/errors/record.js';
import { passwordQueryOf } from '../../../base/net/password-file.js';
import { parseRedisUrl, placeText, type RedisAddress } from '../../../base/redis/address.js';
import { addressOf, openRedis } from '../../../base/redis/client.js';
import { readSlots } from '../../../base/redis/cluster.js';
import { readInfo } from '../../../base/redis/info.js';

export interface RedisNode {
  /** A label for messages: 'Redis', or a description of the node. */
  readonly where: string;
  readonly redis: Redis;
}
export interface RedisNodes {
  readonly nodes: readonly RedisNode[];
  /** Other nodes that are unreachable. */
  readonly unreached: readonly { readonly where: string; readonly why: string }[];
  /** For a single server without Sentinel: the number of its replicas, whose addresses are unknown. */
  readonly replicas: number;
  readonly inCluster: boolean;
  disconnect(): void;
}
type GroupAddress = Exclude<RedisAddress, { kind: 'single' }>;
type SentinelAddress = Extract<RedisAddress, { kind: 'sentinel' }>;

const NAME = 'muster-cli';
/** Connect timeout for a replica or Sentinel. Short, because the primary is up, so they are not merely starting. */
const OTHERS_MS = 3000;

/** `url`: a valid REDIS_URL. `prefix`: MUSTER_PREFIX. Rejects like openRedis if there is no primary. */
export async function openRedisNodes(url: string, tls: ConnectionOptions, prefix: string): Promise<RedisNodes> {
  const primary = await openRedis({ url, tls, prefix, name: NAME });
  const address = parseRedisUrl(addressOf(primary, url)) as RedisAddress;
  const found = [primary];
  const disconnect = (): void => {
    for (const redis of found) redis.disconnect();
  };
  try {
    if (address.kind === 'single') {
      const replicas = Number((await readInfo(primary, 'replication')).connected_slaves ?? 0);
      return { nodes: [{ where: 'Redis', redis: primary }], unreached: [], replicas, inCluster: false, disconnect };
    }
    const nodes = [{ where: 'Redis, the primary', redis: primary }];
    const unreached: { where: string; why: string }[] = [];
    for (const place of await (address.kind === 'sentinel' ? replicasOf(address, tls) : othersOf(primary))) {
      const where = `Redis ${place}`;
      try {
        const redis = await openRedis({
          url: urlOf(address, place) + passwordQueryOf(url),
          tls,
          name: NAME,
          openTimeoutMs: OTHERS_MS,
        });
        found.push(redis);
        nodes.push({ where, redis });
      } catch (error) {
        unreached.push({ where, why: errorMessage(error) });
      }
    }
    return { nodes, unreached, replicas: 0, inCluster: address.kind === 'cluster', disconnect };
  } catch (error) {
    disconnect();
    throw error;
  }
}

/**
 * 'host:port' of each replica that a Sentinel knows. Includes those that are down, because they would return without
 * the changes.
 */
async function replicasOf({ sentinels, name, sentinelPassword, tls: isTls }: SentinelAddress, tls: ConnectionOptions) {
  let why = 'no Sentinel';
  for (const { host, port } of sentinels) {
    const login = sentinelPassword === undefined ? '' : `:${encodeURIComponent(sentinelPassword)}@`;
    try {
      const url = `redis${isTls ? 's' : ''}://${login}${placeText({ host, port })}`;
      const sentinel = await openRedis({ url, tls, name: NAME, openTimeoutMs: OTHERS_MS });
      try {
        const replicas = (await sentinel.call('SENTINEL', 'REPLICAS', name)) as string[][];
        return replicas.map((fields) => placeText({ host: field(fields, 'ip'), port: Number(field(fields, 'port')) }));
      } finally {
        sentinel.disconnect();
      }
    } catch (error) {
      why = errorMessage(error);
    }
  }
  throw StoreUnavailable(`the replicas of '${name}': ${why}`);
}

/** 'host:port' of every other node in the cluster. */
async function othersOf(redis: Redis): Promise<string[]> {
  const { host = 'localhost', port = 6379 } = redis.options;
  const ranges = await readSlots(redis, { host, port });
  const places = new Set(ranges.flatMap(({ nodes }) => nodes.map(placeText)));
  places.delete(placeText({ host, port }));
  return [...places];
}

const field = (fields: readonly string[], name: string): string => fields[fields.indexOf(name) + 1] ?? '';

function urlOf({ username = '', password = '', tls }: GroupAddress, place: string): string {
  const login = username + password === '' ? '' : `${encodeURIComponent(username)}:${encodeURIComponent(password)}@`;
  return `redis${tls ? 's' : ''}://${login}${place}`;
}
