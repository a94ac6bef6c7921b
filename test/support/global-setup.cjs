// Opens the pool of servers (server-pool.ts) for a test run, unless the program that runs Jest has opened one.
// MUSTER_TEST_REDIS_CLUSTER=1: use a Redis Cluster, for the store tests (`npm run test:redis-cluster`).
// MUSTER_TEST_PARTITIONS=3: use a Redis Cluster, with this many partitions per installation.
const { selectServers } = require('../../scripts/install/servers.cjs');
const useMemory = require('./temporary-folder.cjs');

module.exports = async function globalSetup() {
  const { env } = process;
  if (env.MUSTER_TEST_POOL_URL !== undefined) return;
  const started = new AsyncDisposableStack();
  globalThis.musterTestServers = started;
  started.defer(useMemory());
  selectServers();

  require('./register.cjs');
  const pool = await require('./server-pool.ts').openServerPool();
  started.defer(pool.stop);
  // Set before Jest starts its workers, which inherit it.
  env.MUSTER_TEST_POOL_URL = pool.url;
  if (env.MUSTER_TEST_REDIS_CLUSTER !== '1' && env.MUSTER_TEST_PARTITIONS === undefined) return;
  const cluster = await require('./redis-cluster.ts').RedisCluster.open();
  started.defer(() => cluster.stop());
  env.MUSTER_TEST_CLUSTER_URL = cluster.url(cluster.ports[0]);
};
