// The RabbitMQ and Redis of the tests: the major versions that the deployment files name, from conda-forge. Without
// micromamba, or with MUSTER_TEST_SERVERS=system, the tests use those of the system instead.
const { existsSync, mkdirSync, symlinkSync } = require('node:fs');
const { delimiter, join } = require('node:path');
const { condaEnvironment, onPath } = require('./conda.cjs');

const RABBITMQ = 'rabbitmq-server>=4,<5';
const STORES = { redis: 'redis-server>=8,<9', valkey: 'valkey-server' };

/** Installs the servers if they are missing, and makes this process and its children find them first. */
function selectServers(env = process.env) {
  const choice = env.MUSTER_TEST_SERVERS || (onPath('micromamba') === undefined ? 'system' : 'redis');
  if (choice === 'system') return;
  if (!Object.hasOwn(STORES, choice))
    throw new Error(`MUSTER_TEST_SERVERS must be 'redis', 'valkey' or 'system', not '${choice}'.`);
  const next = "set MUSTER_TEST_SERVERS=system, to use the system's servers";
  const prefix = condaEnvironment(`rabbitmq-${choice}`, [RABBITMQ, STORES[choice]], ['RabbitMQ 4', choice], next);
  env.MUSTER_RABBITMQ_HOME = join(prefix, 'lib/rabbitmq');
  env.PATH = [storePrograms(prefix, choice), join(prefix, 'lib/erlang/bin'), env.PATH].join(delimiter);
}

/** A folder with only the store's programs, under the names that tests start. bin/ would also hide perl and openssl. */
function storePrograms(prefix, store) {
  const folder = join(prefix, 'store');
  mkdirSync(folder, { recursive: true });
  for (const name of ['server', 'cli', 'check-rdb', 'check-aof']) {
    const link = join(folder, `redis-${name}`);
    if (!existsSync(link)) symlinkSync(`../bin/${store}-${name}`, link);
  }
  return folder;
}

module.exports = { selectServers };
