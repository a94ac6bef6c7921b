// The RabbitMQ and Redis of one Jest worker. A worker runs one file at a time, and its servers are emptied before each,
// so no file can see or break the state of another. Runs in Jest's main process.
import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { type Services, startServices } from '../../src/interfaces/local/services.js';
import { openManagement } from '../../src/modules/tenancy/server-users/management.js';

/** RabbitMQ 3.10 can start no more task queues after this (docs/operations/deployment.md, "RabbitMQ"). */
const LOST_SUPERVISOR = /supervisor: \{local,rabbit_fifo_dlx_sup\}\n.*errorContext: shutdown/;
const RESET_MS = 120_000;

export class WorkerServers {
  #running: { readonly services: Services; readonly directory: string } | undefined;

  /** Resolves to empty servers. */
  async take(): Promise<Services> {
    if (this.#running !== undefined) {
      const { services, directory } = this.#running;
      try {
        await Promise.all([emptyBroker(services.managementUrl!), emptyRedis(services.redisUrl!)]);
        if (!LOST_SUPERVISOR.test(readFileSync(join(directory, 'log/rabbitmq.log'), 'utf8'))) return services;
      } catch (error) {
        process.stderr.write(`The servers of a worker are replaced, because they could not be emptied: ${error}\n`);
      }
      await this.stop();
    }
    const directory = mkdtempSync(join(tmpdir(), 'muster-test-'));
    this.#running = { services: await start(directory), directory };
    return this.#running.services;
  }

  async stop(): Promise<void> {
    await this.#running?.services.stop();
    this.#running = undefined;
  }
}

function start(directory: string): Promise<Services> {
  return startServices({
    directory,
    saveCpu: true,
    managementPlugin: true,
    // Each quorum queue updates its statistics every 5 s, and no test reads them here.
    rabbitmqFlags: ['-rabbit quorum_tick_interval 600000'],
    // The broker creates no queue while it flushes its log, for about 4 ms per queue in it.
    rabbitmqLines: ['raft.wal_max_size_bytes = 4000000', 'management_agent.disable_metrics_collector = true'],
  });
}

/** Deleting the virtual host also deletes its queues, exchanges and policies, and closes its connections. */
async function emptyBroker(url: string): Promise<void> {
  const management = openManagement(url, RESET_MS);
  await management.delete('/vhosts/%2F');
  await management.put('/vhosts/%2F', {});
  for (const { name } of (await management.get('/users')) as { name: string }[])
    if (name !== new URL(url).username) await management.delete(`/users/${encodeURIComponent(name)}`);
}

async function emptyRedis(url: string): Promise<void> {
  // The commands get the error too.
  const redis = new Redis(url, { retryStrategy: () => null }).on('error', () => undefined);
  try {
    const logins = ((await redis.acl('USERS')) as string[]).filter((name) => name !== 'default');
    if (logins.length > 0) await redis.acl('DELUSER', ...logins);
    await redis.acl('LOG', 'RESET');
    await redis.flushall();
  } finally {
    redis.disconnect();
  }
}
