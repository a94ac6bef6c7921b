// `node bench/storage.cjs [memory] [throughput] [search]`: what finished work costs in Redis and PostgreSQL, on private
// servers. Prints one JSON line per figure. Needs `npm run build`. `--executions N` is the size of the large archive.
const { mkdtempSync, rmSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { setTimeout: delay } = require('node:timers/promises');
const { parseArgs } = require('node:util');
const Redis = require('ioredis');
const { agent, capability, connect, serve } = require('../dist/index.js');
const { listExecutions } = require('../dist/modules/views/search/executions.js');
const { labelDigest } = require('../dist/core/queue/task/run-indexes.js');
const { startServices } = require('../dist/interfaces/local/services.js');
const { requestOffers } = require('./muster/request.cjs');

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { executions: { type: 'string', default: '1000000' } },
});
const DAY_MS = 86_400_000;
const NEVER = { MUSTER_ARCHIVE_AFTER_MS: 30 * DAY_MS };
const SOON = { MUSTER_ARCHIVE_AFTER_MS: 1000 };

const print = (line) => process.stdout.write(`${JSON.stringify(line)}\n`);
const median = (numbers) => numbers.toSorted((a, b) => a - b)[numbers.length >> 1];
const trivial = capability('trivial').handle(({ fails }) => (fails ? Promise.reject(new Error('refused')) : 1));

async function times(count, concurrency, act) {
  let next = 0;
  const work = async () => {
    while (next < count) await act(next++);
  };
  await Promise.all(Array.from({ length: concurrency }, work));
}

async function until(isDone) {
  while (!(await isDone())) await delay(50);
}

/** One installation with an agent, whose manager can be replaced. */
async function installation(services, prefix, offers) {
  const settings = {
    AMQP_URL: services.amqpUrl,
    REDIS_URL: services.redisUrl,
    MUSTER_POSTGRES_URL: services.postgresUrl,
    MUSTER_PREFIX: prefix,
    MUSTER_RETENTION_MS: 30 * DAY_MS,
    MUSTER_LOG_LEVEL: 'error',
  };
  const redis = new Redis(services.redisUrl);
  const client = await connect({ settings });
  let manager = await serve({ settings: { ...settings, ...NEVER } });
  const worker = await agent('worker', offers, { concurrency: 100 }).start(client);
  const runs = () => redis.zcard(`${prefix}:runs`);
  return {
    prefix,
    client,
    redis,
    runs,
    sql: client.instance.ports.postgres.query,
    async archive() {
      await manager.stop();
      manager = await serve({ settings: { ...settings, ...SOON } });
      await until(async () => (await runs()) === 0);
    },
    async close() {
      await worker.stop();
      await manager.stop();
      await client.close();
      redis.disconnect();
    },
  };
}

/** Keys whose size has a limit that does not depend on the retention period. */
const CAPPED = /^[^:]+:(feed|journal|throughput|chart|autonomy|endings|budget:day|budget:charge:)/;

/** Bytes in Redis, apart from capped keys, and in the tables of PostgreSQL with their indexes. */
async function stored({ prefix, redis, sql }) {
  const keys = (await redis.keys(`${prefix}:*`)).filter((key) => !CAPPED.test(key));
  const sizes = await Promise.all(keys.map((key) => redis.memory('USAGE', key, 'SAMPLES', 0)));
  await sql('VACUUM FULL');
  const tables = await sql(
    `SELECT relname, pg_total_relation_size(oid) AS bytes FROM pg_class WHERE relkind = 'r' AND relnamespace = $1::regnamespace`,
    [prefix],
  );
  const sum = (pattern) => tables.reduce((all, { relname, bytes }) => all + (pattern.test(relname) ? +bytes : 0), 0);
  return { redis: sizes.reduce((all, size) => all + size, 0), postgres: sum(/./), of_it_chunks: sum(/chunks/) };
}

async function memory(services) {
  const shapes = [
    [
      'request',
      200,
      (client, n) => client.submit('request', { n }, { budget: { usd: 5 }, labels: { customer: `c${n}` } }),
    ],
    ['trivial', 10_000, (client) => client.submit('trivial', {})],
  ];
  for (const [shape, count, submit] of shapes) {
    const fleet = await installation(services, shape, [trivial, ...requestOffers]);
    const run = async (n) => fleet.client.result(await submit(fleet.client, n));
    const empty = await stored(fleet);
    const report = async (stage) => {
      const now = await stored(fleet);
      const each = Object.entries(now).map(([store, bytes]) => [store, Math.round((bytes - empty[store]) / count)]);
      print({ figure: 'bytes per root', shape, stage, ...Object.fromEntries(each) });
    };
    await times(count, 20, run);
    await until(async () => (await fleet.redis.exists(`${fleet.prefix}:once:#unmerged`)) === 0);
    await report('finished');
    await fleet.archive();
    await report('archived');
    await fleet.close();
  }
}

async function throughput(services) {
  const [BACKLOG, RATE, SECONDS] = [30_000, 1000, 30];
  const fleet = await installation(services, 'throughput', [trivial]);
  const run = async () => fleet.client.result(await fleet.client.submit('trivial', {}));
  let began = performance.now();
  const perSecond = (count) => Math.round((count / (performance.now() - began)) * 1000);
  await times(BACKLOG, 100, run);
  const running = perSecond(BACKLOG);
  began = performance.now();
  await fleet.archive();
  print({ figure: 'trivial tasks per second', running, archiving: perSecond(BACKLOG) });

  let most = 0;
  const results = [];
  began = performance.now();
  while (results.length < RATE * SECONDS) {
    while (results.length < Math.min(SECONDS, (performance.now() - began) / 1000) * RATE) results.push(run());
    most = Math.max(most, await fleet.runs());
    await delay(20);
  }
  await Promise.all(results);
  print({ figure: 'steady load', per_second: perSecond(results.length), most_runs_in_redis: most });
  await fleet.close();
}

/**
 * Adds completed executions of the last 30 days, as copies of one row: a tenth for the customer 'large', and the rest
 * for 50,000 others.
 */
async function fill({ prefix, sql }, from, to) {
  await sql(`CREATE TABLE IF NOT EXISTS ${prefix}.customers (n integer PRIMARY KEY, name text, term text)`);
  const names = ['large', ...Array.from({ length: 50_000 }, (_, n) => `c${n}`)];
  await sql(
    `INSERT INTO ${prefix}.customers SELECT n - 1, name, term FROM unnest($1::text[], $2::text[])
    WITH ORDINALITY AS given (name, term, n) ON CONFLICT DO NOTHING`,
    [names, names.map((name) => `label:${labelDigest('customer', name)}`)],
  );
  await sql(
    `WITH made AS MATERIALIZED (
      SELECT 'made-' || i AS id, $3::bigint - i::bigint * 7919 % (29 * 86400) * 1000 AS at, name, term
      FROM generate_series($1::int, $2::int - 1) AS i JOIN ${prefix}.customers ON n = CASE i % 10 WHEN 0 THEN 0 ELSE 1 + i % 49999 END
    ), trees AS (
      INSERT INTO ${prefix}.archived_trees (root, part, labels, type, state, cost, runs, tasks, submitted_at, finished_at, needed_at, read_at, letters, queued, record)
      SELECT id, 0, jsonb_build_object('customer', name), 'trivial', 'completed', '{}', 1, 1, at, at, at, at, '{}', '{}',
        (SELECT record FROM ${prefix}.archived_trees LIMIT 1) FROM made
    ), runs AS (
      INSERT INTO ${prefix}.archived_runs SELECT id, 0, id, at, (SELECT listed FROM ${prefix}.archived_runs LIMIT 1),
        ARRAY['run:completed', 'is root', term], ARRAY['', 'capability:trivial', term], id FROM made
    ) INSERT INTO ${prefix}.archived_terms SELECT unnest(ARRAY['', 'capability:trivial', term]), 0, at, id FROM made`,
    [from, to, Date.now()],
  );
}

async function search(services) {
  const fleet = await installation(services, 'search', [trivial]);
  const { client } = fleet;
  const searches = [
    { customer: 'small', state: 'completed' },
    { customer: 'large', state: 'failed' },
  ];
  for (const { customer, state } of searches) {
    const options = { labels: { customer }, retry: { max_attempts: 1 } };
    await times(20, 20, async () =>
      client.outcome(await client.submit('trivial', { fails: state === 'failed' }, options)),
    );
  }
  await fleet.archive();
  let size = 0;
  for (const executions of [10_000, Number(values.executions)]) {
    for (; size < executions; size += 10_000) await fill(fleet, size, size + 10_000);
    await fleet.sql('VACUUM ANALYZE');
    for (const { customer, state } of searches) {
      const filter = { labels: { customer }, states: [state], since: Date.now() - DAY_MS, limit: 50 };
      const ms = [];
      let found;
      for (let n = 0; n < 101; n++) {
        // So that no record is cached.
        await fleet.redis.hincrby('search:once:#archived', '#deletions', 1);
        const began = performance.now();
        found = (await listExecutions(client.instance.ports, filter)).items.length;
        ms.push(performance.now() - began);
      }
      print({ figure: 'search', executions, customer, state, found, median_ms: Number(median(ms).toFixed(1)) });
    }
  }
  await fleet.close();
}

async function main() {
  const directory = mkdtempSync(join(tmpdir(), 'muster-bench-'));
  const services = await startServices({ directory, postgres: true });
  try {
    const figures = { memory, throughput, search };
    for (const name of positionals.length > 0 ? positionals : Object.keys(figures)) await figures[name](services);
  } finally {
    await services.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}

main().then(
  () => process.exit(0),
  (error) => {
    console.error(error);
    process.exit(1);
  },
);
