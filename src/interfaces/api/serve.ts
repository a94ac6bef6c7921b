// serveApi() runs the HTTP API in this process. The API is stateless, so any number of instances can run or fail.

import { keysFor } from '../../app/catalog.js';
import { type ConnectOptions, configOf, connectAs } from '../../app/client/connect.js';
import { waitToStart } from '../../app/client/wait-to-start.js';
import { NotSupported } from '../../base/errors/errors.js';
import { isLoopback } from '../../base/net/loopback.js';
import { clientTls } from '../../base/net/tls.js';
import { missingPackage } from '../../base/process/packages.js';
import { keyPrefix, openRedis } from '../../base/redis/client.js';
import { openAccess } from '../../core/access/open.js';
import { RedisKeyStore } from '../../core/access/redis-store.js';
import { durableKeys } from '../../modules/storage/recovery/configured.js';
import { startApi } from './api.js';

export interface ServedApi extends AsyncDisposable {
  readonly url: string;
  readonly instance: string;
  stop(): Promise<void>;
}

/**
 * Connects to the servers and listens on the configured address. Rejects with the errors of connect() and startApi(),
 * or with PACKAGE_MISSING.
 */
export async function serveApi(options: Omit<ConnectOptions, 'name' | 'memory'> = {}): Promise<ServedApi> {
  const missing = missingPackage('The HTTP API');
  if (missing !== undefined) throw missing;
  return waitToStart({ config: configOf(options), component: 'api' }, () => start(options));
}

async function start(options: ConnectOptions): Promise<ServedApi> {
  const client = await connectAs('api', { ...options, name: 'api' });
  const { config, id, ports } = client.instance;
  const { MUSTER_API_HOST: host, MUSTER_API_PORT: port, MUSTER_PREFIX: prefix, REDIS_URL: url } = config;
  const closeSteps = [() => client.close()];
  const close = async (): Promise<void> => {
    for (const step of closeSteps) await step();
  };
  try {
    if (url === undefined)
      throw NotSupported(
        'The API needs RabbitMQ and Redis, and their addresses are not set',
        "Set AMQP_URL and REDIS_URL, or run 'muster up'",
      );
    const redis = await openRedis({ url, tls: clientTls(config, 'redis'), prefix, name: 'muster-api-keys' });
    closeSteps.push(async () => redis.disconnect());
    const keys = durableKeys(new RedisKeyStore(redis, keysFor(keyPrefix(redis, prefix))), ports);
    const authenticator = openAccess(config, keys, ports.clock, isLoopback(host));
    const api = await startApi(client, { host, port, authenticator });
    closeSteps.unshift(() => api.stop());
    return { url: api.url, instance: id, stop: close, [Symbol.asyncDispose]: close };
  } catch (error) {
    await close();
    throw error;
  }
}
