// `npm run bench`: measures every performance figure as a ratio within one run, on a private broker and Redis.
//   --only NAME     only the figures with this name or prefix: dag, tasks, requests-window; repeatable
//   --quick         fewer and shorter rounds, smaller graphs
//   --json FILE     appends one JSON line per figure as it is measured; otherwise the lines follow the table
//   --profile DIR   writes a CPU profile of every measured process (the overhead invalidates the ratios)
const { appendFileSync, mkdtempSync } = require('node:fs');
const { cpus, tmpdir } = require('node:os');
const { join, resolve } = require('node:path');
const { parseArgs } = require('node:util');
const { build, installDependencies } = require('../scripts/install/prepare.cjs');

installDependencies();
if (build() !== 0) process.exit(1);
const { Redis } = require('ioredis');
const { startServices } = require('../dist/interfaces/local/services.js');
const { table } = require('./table.cjs');
const { Stage } = require('./stage.cjs');

const figures = {
  ...require('./figures/agent-request.cjs'),
  ...require('./figures/round-trips.cjs'),
  ...require('./figures/jobs.cjs'),
  ...require('./figures/outbox.cjs'),
  ...require('./figures/arrivals.cjs'),
  ...require('./figures/published.cjs'),
  ...require('./figures/instructions.cjs'),
  ...require('./figures/drain.cjs'),
  ...require('./figures/slots.cjs'),
  ...require('./figures/releases.cjs'),
  ...require('./figures/limits.cjs'),
  ...require('./figures/python.cjs'),
  ...require('./figures/graphs.cjs'),
  ...require('./figures/trees.cjs'),
  ...require('./figures/growth.cjs'),
  ...require('./figures/streams.cjs'),
  ...require('./figures/standing.cjs'),
  ...require('./figures/load.cjs'),
  ...require('./figures/commands.cjs'),
  ...require('./figures/doors.cjs'),
  ...require('./figures/fleets.cjs'),
  ...require('./figures/capabilities.cjs'),
  ...require('./figures/retries.cjs'),
  ...require('./figures/repairs.cjs'),
  ...require('./figures/locks.cjs'),
  ...require('./figures/page.cjs'),
  ...require('./figures/workflows.cjs'),
  ...require('./figures/steps.cjs'),
  ...require('./figures/histories.cjs'),
  ...require('./figures/partitions.cjs'),
  ...require('./figures/memory.cjs'),
  ...require('./figures/wide.cjs'),
};

const { values: flags } = parseArgs({
  options: {
    only: { type: 'string', multiple: true },
    quick: { type: 'boolean', default: false },
    json: { type: 'string' },
    profile: { type: 'string' },
  },
});

function chosen() {
  const all = Object.entries(figures);
  if (flags.only === undefined) return all;
  const named = (part) => all.filter(([name]) => name === part || name.startsWith(`${part}-`));
  const unknown = flags.only.find((part) => named(part).length === 0);
  if (unknown !== undefined)
    throw new Error(`--only ${unknown}: no such figure. There are: ${all.map(([name]) => name).join(', ')}.`);
  return [...new Set(flags.only.flatMap(named))];
}

const lineOf = (row) => `${JSON.stringify(row)}\n`;

/** Rewriting an append-only file with gigabytes of earlier figures would stall the next one. */
async function emptyRedis(url) {
  const redis = new Redis(url);
  await redis.flushall().finally(() => redis.disconnect());
}

async function main() {
  const wanted = chosen();
  const directory = mkdtempSync(join(tmpdir(), 'muster-bench-'));
  // RabbitMQ's own setting: its schedulers do not spin while they wait for work.
  const saveCpu = true;
  const services = await startServices({ directory, saveCpu, log: (line) => process.stderr.write(`${line}\n`) });
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => services.stop().then(() => process.exit(130)));
  const { amqpUrl, redisUrl, pids } = services;
  const rows = [];
  const failed = [];
  try {
    for (const [name, measure] of wanted) {
      const stages = [];
      const world = {
        amqpUrl,
        redisUrl,
        pids,
        quick: flags.quick,
        rounds: flags.quick ? 3 : 5,
        span: flags.quick ? { warmMs: 500, ms: 1000 } : { warmMs: 1000, ms: 2000 },
        settings: (prefix) => ({ AMQP_URL: amqpUrl, REDIS_URL: redisUrl, MUSTER_PREFIX: prefix }),
        /** `more`: pids of other servers whose CPU is counted too, by name. */
        stage(more = {}) {
          const servers = { rabbitmq: pids.rabbitmq, redis: pids.redis, ...more };
          const stage = new Stage({ pids: servers, profileDirectory: flags.profile && resolve(flags.profile) });
          stages.push(stage);
          return stage;
        },
      };
      process.stderr.write(`${name} ...\n`);
      try {
        const measured = await measure(world);
        rows.push(...measured);
        if (flags.json !== undefined) appendFileSync(resolve(flags.json), measured.map(lineOf).join(''));
      } catch (error) {
        // A failed figure must not prevent the others.
        failed.push(name);
        process.stderr.write(`${name}: ${error?.stack ?? error}\n`);
      }
      for (const stage of stages) await stage.stop();
      await emptyRedis(redisUrl);
    }
  } finally {
    await services.stop();
  }
  process.stdout.write(
    `${cpus().length} x ${cpus()[0]?.model ?? 'unknown CPU'}, Node ${process.version}\n\n${table(rows)}\n`,
  );
  if (flags.json === undefined) process.stdout.write(rows.map(lineOf).join(''));
  return failed.length === 0 ? 0 : 1;
}

main().then(
  (code) => process.exit(code),
  (error) => {
    process.stderr.write(`${error?.stack ?? error}\n`);
    process.exit(1);
  },
);
