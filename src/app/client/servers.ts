// Opens the connections of a process to RabbitMQ, Redis and PostgreSQL, and the stores on them.

import type { Redis } from 'ioredis';
import { absentBus } from '../../base/bus/absent-bus.js';
import { openBus } from '../../base/bus/bus.js';
import { errorMessage } from '../../base/errors/record.js';
import { clientTls } from '../../base/net/tls.js';
import type { Config } from '../../base/process/config.js';
import { UNSUBSCRIBED } from '../../base/redis/channels.js';
import { hasFailover, keyPrefix, LOGIN_FAILED, openRedis, type RedisOptions } from '../../base/redis/client.js';
import { systemClock, systemNames, systemRandom } from '../../base/time/clock.js';
import type { Emitter } from '../../core/emitter.js';
import { FeedStore } from '../../core/messaging/events/redis-store.js';
import { policyOf } from '../../modules/storage/retention/rules.js';
import { keysFor } from '../catalog.js';
import type { Ports } from '../instance.js';
import { redisStores } from '../stores.js';
import { RedisUnscrapedStore } from '../telemetry/unscraped.js';
import { openPartitions } from './partitions.js';
import { storageUse } from './storage-use.js';

export { refuseLossyServers } from '../../modules/views/overview/lossy-servers.js';
export { countUnscraped } from '../telemetry/unscraped.js';

type LiveConfig = Config & { readonly REDIS_URL: string };

export async function openLivePorts(
  config: LiveConfig,
  name: string,
  observe: (emitter: Emitter) => void,
): Promise<Ports> {
  const connection = `muster ${name}`;
  const tls = clientTls(config, 'redis');
  const { MUSTER_PREFIX: prefix } = config;
  // Every instance that shares the connections emits their events.
  const emitters = new Set<Emitter>();
  const emitToAll: Emitter['emit'] = (event, data) => {
    for (const emitter of emitters) emitter.emit(event, data);
  };
  const onStore = (state: string, why?: string): void => emitToAll('store.state', { state, why });
  const controller = new AbortController();
  const { signal } = controller;
  const redisAs = async (role: string, more: Partial<RedisOptions> = {}): Promise<Redis> => {
    const name = `${connection}${role}`.replaceAll(' ', '-');
    const redis = await openRedis({ url: config.REDIS_URL, tls, prefix, name, ...more });
    const reportAs = (loop: string) => (error: unknown) =>
      emitToAll('loop.failed', { loop, error: errorMessage(error) });
    return redis.on(UNSUBSCRIBED, reportAs('notices')).on(LOGIN_FAILED, reportAs('renew the login at Redis'));
  };
  const postgres =
    config.MUSTER_POSTGRES_URL === undefined
      ? undefined
      : (require('../../base/postgres/client.js') as typeof import('../../base/postgres/client.js')).openPostgres(
          config,
          connection,
        );
  const first = redisAs('', { onState: onStore, signal });
  const opening = [
    config.AMQP_URL === undefined
      ? Promise.resolve(absentBus)
      : openBus({
          urls: config.AMQP_URL.split(','),
          tls: { ...clientTls(config, 'amqp') },
          name: connection,
          maxPayloadBytes: config.MUSTER_MAX_PAYLOAD + 65_536,
          topology: config.MUSTER_TOPOLOGY,
          sendUserId: config.MUSTER_IDENTITY !== 'off',
          onProblem: (where, error) => emitToAll('loop.failed', { loop: `bus ${where}`, error: errorMessage(error) }),
          signal,
        }),
    first,
    redisAs('-notices', { signal }),
    first.then((redis) =>
      openPartitions({
        config,
        redis,
        postgres,
        open: redisAs,
        onState: onStore,
        signal,
        report: (error) => emitToAll('loop.failed', { loop: 'partitions', error: errorMessage(error) }),
      }),
    ),
  ] as const;
  const [bus, redis, subscriber, partitions] = await Promise.all(opening).catch(async (error) => {
    // If one server refuses the login, fail immediately instead of waiting for the others.
    controller.abort();
    // Close the connections that did open, since they would keep the process alive.
    for (const result of await Promise.allSettled(opening)) {
      if (result.status !== 'fulfilled') continue;
      if ('disconnect' in result.value) result.value.disconnect();
      else await result.value.close();
    }
    throw error;
  });
  const offState = bus.onState((state, why) => emitToAll('bus.state', { role: 'broker', state, why }));
  const keys = keysFor(keyPrefix(redis, prefix));
  const feed = new FeedStore(redis, keys, {
    length: config.MUSTER_FEED_LENGTH,
    connect: () => redisAs('-feed'),
  });
  const stores = redisStores({
    redis,
    subscriber,
    keys,
    postgres,
    outboxes: partitions.outboxes,
    ownPolicy: policyOf(config),
    threadIdleMs: config.MUSTER_THREAD_IDLE_MS,
  });
  let joined = partitions.join(stores);
  if (postgres !== undefined) {
    const { withConfiguration } =
      require('../../modules/storage/configuration/stores.js') as typeof import('../../modules/storage/configuration/stores.js');
    const report = (error: string): void => emitToAll('loop.failed', { loop: 'configuration', error });
    const { withRecovery } =
      require('../../modules/storage/recovery/barrier.js') as typeof import('../../modules/storage/recovery/barrier.js');
    joined = withRecovery(withConfiguration(joined, { redis, keys, postgres, report }), report);
  }
  return {
    bus,
    ...joined,
    feed,
    clock: systemClock,
    random: systemRandom,
    names: systemNames,
    redis: {
      url: config.REDIS_URL,
      tls,
      hasFailover: hasFailover(redis, config.REDIS_URL),
      prefixes: [prefix, ...partitions.prefixes],
    },
    ...(postgres === undefined ? {} : { postgres }),
    unscraped: new RedisUnscrapedStore(redis, keys),
    storageUse: () => storageUse(redis, postgres),
    observe(emitter) {
      observe(emitter);
      emitters.add(emitter);
    },
    async close() {
      offState();
      await bus.close();
      await feed.close();
      await postgres?.close();
      redis.disconnect();
      subscriber.disconnect();
      partitions.close();
    },
  };
}
