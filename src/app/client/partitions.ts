// Connects to the partitions after the first. Each may be on a different Redis Cluster node, so each has its own
// connections.

import type { Redis } from 'ioredis';
import { waitForAll } from '../../base/async/wait-for-all.js';
import { InvalidConfig } from '../../base/errors/errors.js';
import { readCapabilities } from '../../base/names.js';
import type { Postgres } from '../../base/postgres/client.js';
import type { Config } from '../../base/process/config.js';
import { keyPrefix, type RedisOptions, type Shard, shardOf } from '../../base/redis/client.js';
import { hidesShards } from '../../base/redis/cluster.js';
import { partitionPrefix } from '../../base/redis/slot.js';
import type { Outbox } from '../../core/ledger/outbox.js';
import { RedisOutbox } from '../../core/ledger/redis-outbox.js';
import { keysFor } from '../catalog.js';
import { redisStores, type StoreConnections, type Stores } from '../stores.js';

export interface Partitions {
  /** Their key prefixes. Empty if there is only one partition. */
  readonly prefixes: readonly string[];
  /** The slot and node of each. */
  readonly shards: readonly Shard[];
  readonly outboxes: readonly Outbox[];
  /** Combines their stores with those of the first partition. */
  join(first: Stores): Stores;
  close(): void;
}

export interface PartitionsDeps {
  readonly config: Config;
  /** The connection to the first partition. */
  readonly redis: Redis;
  readonly postgres?: Postgres | undefined;
  readonly open: (role: string, options: Partial<RedisOptions>) => Promise<Redis>;
  readonly onState?: RedisOptions['onState'];
  /** Called when a partition is unavailable. */
  readonly report?: (error: unknown) => void;
  /** Aborts the connection attempts. */
  readonly signal?: AbortSignal;
}

const SINGLE_PARTITION: Partitions = {
  prefixes: [],
  shards: [],
  outboxes: [],
  join: (first) => first,
  close: () => undefined,
};

/** With `onlyReads`, opens no subscriber connections. CLI commands do not need them. */
export async function openPartitions(
  { config, redis, postgres, open, onState, report, signal }: PartitionsDeps,
  { onlyReads = false } = {},
): Promise<Partitions> {
  const { MUSTER_PREFIX: installation, MUSTER_PARTITIONS: wanted } = config;
  if (shardOf(redis, installation) === undefined) {
    const { instances, approvals } = keysFor(installation);
    if (await hidesShards(redis, [instances, approvals]))
      throw InvalidConfig(
        'REDIS_URL points to a proxy that spreads keys over several shards, so scripts cannot reach all their keys; use a database with one shard, or one that offers the Redis Cluster API (OSS clustering policy)',
      );
    if (wanted <= 1) return SINGLE_PARTITION;
    throw InvalidConfig(
      `MUSTER_PARTITIONS is ${wanted}, but Redis is not a cluster, so all partitions would be on one server; remove the setting`,
    );
  }
  // Loaded only in a cluster.
  const { PartitionsUsed, partitioning } =
    require('../../modules/storage/partitions/usage.js') as typeof import('../../modules/storage/partitions/usage.js');
  const used = new PartitionsUsed(redis, keysFor(keyPrefix(redis, installation)));
  const count = Math.max(await used.readAtStart(signal), wanted);
  if (count === 1) return SINGLE_PARTITION;

  const prefixes = Array.from({ length: count - 1 }, (_, i) => partitionPrefix(installation, i + 1));
  const connections: Redis[] = [];
  const shards: Shard[] = [];
  const outboxes: Outbox[] = [];
  const close = (): void => {
    for (const connection of connections) connection.disconnect();
  };
  const openOne = async (role: string, options: Partial<RedisOptions>): Promise<Redis> => {
    const connection = await open(role, options);
    connections.push(connection);
    return connection;
  };
  const openBoth = async (prefix: string, i: number): Promise<StoreConnections> => {
    const partition = i + 1;
    const both = [
      openOne(`-${partition}`, {
        prefix,
        signal,
        onState: (state, why) => onState?.(state, why === undefined ? undefined : `partition ${partition}: ${why}`),
      }),
      ...(onlyReads ? [] : [openOne(`-notices-${partition}`, { prefix, signal })]),
    ];
    const [commands, subscriber = commands] = (await waitForAll(both)) as [Redis, Redis?];
    const shard = shardOf(commands, prefix);
    if (shard !== undefined) shards[i] = shard;
    const keys = keysFor(keyPrefix(commands, prefix));
    outboxes[i] = new RedisOutbox(commands, keys);
    return { redis: commands, subscriber, keys, postgres, partition };
  };
  const opened = await waitForAll(prefixes.map(openBoth)).catch((error) => {
    close();
    throw error;
  });
  return {
    prefixes,
    shards,
    outboxes,
    close,
    join(first) {
      const { joinStores } = require('../join-stores.js') as typeof import('../join-stores.js');
      const others = opened.map((one) => redisStores({ ...one, retention: first.retention }));
      const joined = joinStores([first, ...others], report, readCapabilities(config.MUSTER_SPREAD));
      return { ...joined, partitions: partitioning(used, [first, ...others]) };
    },
  };
}
