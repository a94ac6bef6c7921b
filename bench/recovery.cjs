// node bench/recovery.cjs [ARCHIVED] [WAITING]: fills PostgreSQL with the rows of finished requests, counts the rows that an
// idle manager reads, then empties Redis and times the recovery. It starts private servers, and needs `npm run build`.
const { mkdtempSync, rmSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { setTimeout: delay } = require('node:timers/promises');
const { Redis } = require('ioredis');
const { Client } = require('pg');
const { connect, serve, workflow } = require('../dist/index.js');
const { startServices } = require('../dist/interfaces/local/services.js');

const [archived = 1_000_000, waiting = 1000] = process.argv.slice(2).map(Number);
const IDLE_MS = 12_000;
const OF_REQUESTS = ['archived_trees', 'archived_runs', 'workflows'];
const OTHERS = ['archived_chunks', 'graph_threads', 'conversations', 'charges', 'budgets'];
/** The values of filler rows, by column name or type. No row is due. */
const VALUES = {
  workflow: `'{"status":"completed"}' || repeat(' ', 300)`,
  type: "'request'",
  is_over: 'true',
  has_tenant_terms: 'true',
  bool: 'false',
  text: "'r' || lpad(n::text, 20, '0')",
  int2: '0',
  int4: '0',
  int8: `${Date.now() + 3_600_000} + n`,
  date: 'now()',
  timestamptz: 'now()',
};
const print = (line) => process.stdout.write(`${line}\n`);

async function fill(sql, table, count) {
  const { rows } = await sql.query(
    `SELECT column_name AS name, udt_name AS type FROM information_schema.columns
    WHERE table_schema = 'muster' AND table_name = $1 AND is_nullable = 'NO'`,
    [table],
  );
  const values = rows.map(({ name, type }) => (name === 'text' ? "''" : (VALUES[name] ?? VALUES[type] ?? "'{}'")));
  await sql.query(
    `INSERT INTO muster.${table} (${rows.map(({ name }) => name)}) SELECT ${values} FROM generate_series(1, ${count}) AS n`,
  );
  await sql.query(`VACUUM ANALYZE muster.${table}`);
}

/** Runs a manager, including its rare queries. Stopping it makes PostgreSQL count what it has read. */
async function idle(settings, ms) {
  const manager = await serve({ settings });
  const { recovery, charges, graphs, conversations, workflows } = manager.instance.ports;
  while (!(await recovery.isComplete())) await delay(100);
  await Promise.all([
    charges.expire(Date.now()),
    graphs.sweep(100),
    conversations.sweep(100),
    workflows.underway(),
    delay(ms),
  ]);
  await manager.stop();
  await delay(1000);
}

async function timeRecovery(settings, redis) {
  const [manager, client] = await Promise.all([serve({ settings }), connect({ settings })]);
  const order = workflow('order', () => null);
  for (let from = 0; from < waiting; from += 50)
    await Promise.all(Array.from({ length: 50 }, () => client.submit(order, {}, { requiresApproval: true })));
  await redis.flushall();
  const began = performance.now();
  for (let last; last !== 'done'; await delay(50)) {
    const { stage } = await client.instance.ports.recoveries[0].check();
    if (stage !== last) print(`${((performance.now() - began) / 1000).toFixed(1)} s: ${stage}`);
    last = stage;
  }
  await Promise.all([client.close(), manager.stop()]);
}

async function main() {
  const directory = mkdtempSync(join(tmpdir(), 'muster-bench-'));
  const servers = await startServices({ directory, postgres: true });
  const settings = {
    AMQP_URL: servers.amqpUrl,
    REDIS_URL: servers.redisUrl,
    MUSTER_POSTGRES_URL: servers.postgresUrl,
    MUSTER_LOG_LEVEL: 'error',
  };
  const sql = new Client(servers.postgresUrl);
  const redis = new Redis(servers.redisUrl);
  try {
    await sql.connect();
    await idle(settings, 0);
    for (const table of OTHERS) await fill(sql, table, Math.ceil(archived / 20));
    for (const table of OF_REQUESTS) await fill(sql, table, archived);
    await sql.query('SELECT pg_stat_reset()');
    await idle(settings, IDLE_MS);
    const { rows } = await sql.query(
      'SELECT relname, seq_tup_read + idx_tup_fetch AS read FROM pg_stat_user_tables WHERE relname = ANY($1)',
      [[...OF_REQUESTS, ...OTHERS]],
    );
    for (const { relname, read } of rows) print(`${relname}: ${read} rows read in ${IDLE_MS / 1000} idle seconds`);
    print(
      `Recovery of ${waiting} waiting workflows and ${archived} archived requests. Work continues from 'compensations'.`,
    );
    await timeRecovery(settings, redis);
  } finally {
    redis.disconnect();
    await sql.end();
    await servers.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}

void main();
