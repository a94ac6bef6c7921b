// A private PostgreSQL on loopback. Unlike that of the tests, it flushes each commit to disk.
const { mkdtempSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { startServices } = require('../dist/interfaces/local/services.js');

async function startPostgres() {
  const directory = mkdtempSync(join(tmpdir(), 'muster-bench-postgres-'));
  const { postgresUrl, pids, stop } = await startServices({ directory, rabbitmq: false, redis: false, postgres: true });
  return { url: postgresUrl, pid: pids.postgres, stop };
}

module.exports = { startPostgres };
