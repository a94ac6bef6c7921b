// Starts the servers of a test run when a test first needs them. Runs in Jest's main process, which the workers ask
// over HTTP: see shared-servers.ts.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { LOOPBACK } from '../../src/interfaces/local/ports.js';
import { type PrivatePostgres, startPostgres } from './postgres.js';
import { WorkerServers } from './worker-servers.js';

export async function openServerPool(): Promise<{ readonly url: string; stop(): Promise<void> }> {
  const byWorker = new Map<string, WorkerServers>();
  /** One for all workers, because each installation has a schema of its own. */
  let postgres: Promise<PrivatePostgres> | undefined;

  async function addresses(path: string): Promise<object> {
    if (path === '/postgres') {
      postgres ??= startPostgres();
      return { postgresUrl: (await postgres).url };
    }
    const { amqpUrl, managementUrl, redisUrl } = await byWorker.getOrInsert(path, new WorkerServers()).take();
    return { amqpUrl, managementUrl, redisUrl };
  }

  const server = createServer((request, response) => {
    response.setHeader('connection', 'close');
    addresses(request.url!).then(
      (found) => response.end(JSON.stringify(found)),
      (error: Error) => response.writeHead(500).end(error.message),
    );
  });
  await once(server.listen(0, LOOPBACK).unref(), 'listening');
  return {
    url: `http://${LOOPBACK}:${(server.address() as AddressInfo).port}`,
    async stop() {
      server.close();
      // The test that needed PostgreSQL has reported a failed start.
      const started = await postgres?.catch(() => undefined);
      await Promise.all([started, ...byWorker.values()].map((servers) => servers?.stop()));
    },
  };
}
