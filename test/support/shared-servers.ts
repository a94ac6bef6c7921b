// The addresses of the servers that the tests of a file share. server-pool.ts starts them.
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';

/** Throws if the server was not started, because a client without an address would try the default port. */
function sharedAddress(variable: string): string {
  const address = process.env[variable];
  if (address) return address;
  throw new Error(`${variable} is not set: unit tests have no servers. Next: name this file *.live.test.ts.`);
}

export const sharedAmqpUrl = (): string => sharedAddress('MUSTER_TEST_AMQP_URL');
export const sharedRedisUrl = (): string => sharedAddress('MUSTER_TEST_REDIS_URL');
export const sharedManagementUrl = (): string => sharedAddress('MUSTER_TEST_MANAGEMENT_URL');
export const sharedPostgresUrl = async (): Promise<string> => (await askPool('/postgres')).postgresUrl!;

/** Gives this process, and those that it starts, an empty RabbitMQ and Redis. */
export async function takeEmptyServers(): Promise<void> {
  const { amqpUrl, managementUrl, redisUrl } = await askPool(`/workers/${process.env.JEST_WORKER_ID ?? 1}`);
  Object.assign(process.env, {
    MUSTER_TEST_AMQP_URL: amqpUrl,
    MUSTER_TEST_MANAGEMENT_URL: managementUrl,
    MUSTER_TEST_REDIS_URL: process.env.MUSTER_TEST_CLUSTER_URL ?? redisUrl,
  });
}

async function askPool(path: string): Promise<Record<string, string>> {
  const [response] = (await once(get(sharedAddress('MUSTER_TEST_POOL_URL') + path), 'response')) as [IncomingMessage];
  const body = await text(response);
  if (response.statusCode !== 200) throw new Error(`The servers for this test did not start: ${body}`);
  return JSON.parse(body);
}
