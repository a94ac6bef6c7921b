// Starts one private RabbitMQ and one Redis for the whole run, and sets MUSTER_TEST_AMQP_URL and MUSTER_TEST_REDIS_URL.
// If these are already set, those servers are used (for example, a broker of another version). PostgreSQL starts when a
// test first needs it (postgres.ts).
// With your own broker, also set MUSTER_TEST_MANAGEMENT_URL.
// MUSTER_TEST_REDIS_CLUSTER=1: use a Redis Cluster, for the store tests (`npm run test:redis-cluster`).
// MUSTER_TEST_PARTITIONS=3: use a Redis Cluster, with this many partitions per installation.
// MUSTER_TEST_NO_SERVICES=1: start no servers.
const { mkdtempSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const useMemory = require('./temporary-folder.cjs');

module.exports = async function globalSetup() {
  const { MUSTER_TEST_NO_SERVICES: none, MUSTER_TEST_PARTITIONS: partitions } = process.env;
  if (none === '1') return;
  globalThis.musterRemoveTemporary = useMemory();

  require('./register.cjs');
  const { offerPostgres } = require('./postgres.ts');
  globalThis.musterTestPostgres = await offerPostgres();
  process.env.MUSTER_TEST_POSTGRES_DOOR = String(globalThis.musterTestPostgres.port);
  const isForStores = process.env.MUSTER_TEST_REDIS_CLUSTER === '1';
  if (isForStores || partitions !== undefined) {
    const { RedisCluster } = require('./redis-cluster.ts');
    const cluster = await RedisCluster.open();
    globalThis.musterTestCluster = cluster;
    process.env.MUSTER_TEST_REDIS_URL = cluster.url(cluster.ports[0]);
    if (isForStores) return;
  }
  const isBrokerPrivate = !process.env.MUSTER_TEST_AMQP_URL;
  await startMissingServers();
  const { startQueueCleaner } = require('./queue-cleaner.ts');
  globalThis.musterTestCleaner = await startQueueCleaner(process.env.MUSTER_TEST_AMQP_URL, isBrokerPrivate);
};

async function startMissingServers() {
  const { MUSTER_TEST_AMQP_URL: amqp, MUSTER_TEST_REDIS_URL: redis } = process.env;
  if (amqp && redis) return;
  const { startServices } = require('../../src/interfaces/local/services.ts');
  const { watchBroker } = require('./broker-watch.ts');
  const directory = mkdtempSync(join(tmpdir(), 'muster-test-'));
  const services = await startServices({
    directory,
    rabbitmq: !amqp,
    redis: !redis,
    saveCpu: true,
    // For logins.ts, which needs none of its statistics.
    managementPlugin: true,
    // Each quorum queue updates its statistics every 5 s. No test reads them here, and for a thousand queues that takes
    // a tenth of a core.
    rabbitmqFlags: ['-rabbit quorum_tick_interval 600000'],
    // The broker creates no queue while it flushes its log, for about 4 ms per queue in it. A log of 64 MB has
    // thousands of the tests' queues.
    rabbitmqLines: ['raft.wal_max_size_bytes = 4000000', 'management_agent.disable_metrics_collector = true'],
    log: process.env.MUSTER_TEST_VERBOSE === '1' ? (line) => process.stderr.write(`${line}\n`) : () => {},
  });
  // Set before jest forks the processes that run test files: they inherit it.
  if (services.amqpUrl) process.env.MUSTER_TEST_AMQP_URL = services.amqpUrl;
  if (services.managementUrl) process.env.MUSTER_TEST_MANAGEMENT_URL = services.managementUrl;
  if (services.redisUrl) process.env.MUSTER_TEST_REDIS_URL = services.redisUrl;
  globalThis.musterTestServices = services;
  if (!amqp) globalThis.musterTestBrokerWatch = watchBroker(services, join(directory, 'log/rabbitmq.log'));
}
