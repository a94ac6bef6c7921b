// A whole agent request (../agent-request.cjs) on Muster, on DBOS and on the AI SDK alone: its CPU time over all
// processes and servers, and how many run concurrently at the model's pace.
const { Redis } = require('ioredis');
const { TOKENS } = require('../agent-request.cjs');
const { startCollector } = require('../collector.cjs');
const { cpuOf } = require('../cpu.cjs');
const { median, percentile } = require('../measure.cjs');
const { startPostgres } = require('../postgres.cjs');
const { compared, inTurn } = require('../rounds.cjs');

const TOKEN_MS = 10;
const CONCURRENT = 20;
/** One for each core. */
const WORKERS = ['worker-1', 'worker-2'];
/** A load is sustained if 95% of its requests take at most this much longer than the model needs. */
const MAX_DELAY = 1.1;
const BISECTIONS = 3;

/** Each side starts its processes, and resolves to its client and the names of the servers that it uses. */
const SIDES = {
  async plain({ start }) {
    const workers = [];
    for (const id of WORKERS) workers.push(await start(id, 'peers/ai-sdk-request.cjs'));
    const ask = async (command, count, tokenMs) =>
      (await Promise.all(workers.map((worker) => worker.ask(command, count / workers.length, tokenMs)))).flat();
    return { client: { ask }, servers: [] };
  },
  async dbos({ start, postgres }) {
    const { url } = postgres.dbos;
    for (const id of WORKERS) await start(id, 'peers/dbos-request.cjs', url, id);
    return { client: await start('client', 'peers/dbos-request.cjs', url), servers: ['dbos postgres'] };
  },
  async muster({ start, postgres, usesPostgres, isLive, settings: common }) {
    const settings = { ...common, ...(usesPostgres && { MUSTER_POSTGRES_URL: postgres.muster.url }) };
    await start('manager', 'muster/manager.cjs', settings);
    await start('api', 'muster/api.cjs', settings);
    for (const id of WORKERS) await start(id, 'muster/request.cjs', settings, { agentId: id });
    const servers = ['rabbitmq', 'redis', ...(usesPostgres ? ['muster postgres'] : [])];
    return { client: await start('client', 'muster/request.cjs', settings, { isLive }), servers };
  },
};

/** Calls `measure` with the stage, and with a function for each side that runs a number of requests. */
async function withSides(world, figure, variant, measure) {
  const postgres = { dbos: await startPostgres(), muster: await startPostgres() };
  const collector = await startCollector();
  const redis = new Redis(world.redisUrl);
  const stage = world.stage({ 'dbos postgres': postgres.dbos.pid, 'muster postgres': postgres.muster.pid });
  const settings = { ...world.settings(`bench-${figure}`), ...collector.settings };
  const commands = async () => Number(/^total_commands_processed:(\d+)/m.exec(await redis.info('stats'))[1]);
  try {
    const sides = {};
    for (const [side, open] of Object.entries(SIDES)) {
      const start = (name, ...rest) => stage.start(`${side} ${name}`, ...rest);
      const { client, servers } = await open({ start, postgres, settings, ...variant });
      const isOwn = (name) => servers.includes(name) || (name.startsWith(side) && !name.endsWith('postgres'));
      sides[side] = async (count, tokenMs = TOKEN_MS) => {
        const [before, commandsBefore] = [await stage.cpu(), await commands()];
        const durations = await client.ask('requests', count, tokenMs);
        const used = Object.entries(await stage.cpu()).filter(([name]) => isOwn(name));
        const cpu = Object.fromEntries(used.map(([name, us]) => [name, (us - before[name]) / count / 1000]));
        return {
          cpu,
          ms: Object.values(cpu).reduce((sum, ms) => sum + ms),
          commands: ((await commands()) - commandsBefore) / count,
          delay: percentile(durations, 0.95) / (TOKENS * tokenMs),
        };
      };
      await sides[side](CONCURRENT, 1);
    }
    return await measure(stage, sides);
  } finally {
    await stage.stop();
    redis.disconnect();
    collector.close();
    for (const server of Object.values(postgres)) await server.stop();
  }
}

/** The overhead is the CPU time that a side needs beyond that of the AI SDK alone, in the same round. */
const overhead = (figure, variant) => (world) =>
  withSides(world, figure, variant, async (stage, sides) => {
    const measures = Object.fromEntries(Object.entries(sides).map(([side, run]) => [side, () => run(CONCURRENT)]));
    const { others, ...answers } = await inTurn(world.quick ? 1 : 3, stage, measures);
    const added = (side) => answers[side].map(({ ms }, round) => ms - answers.plain[round].ms);
    const bySide = (read) => Object.fromEntries(Object.entries(answers).map(([side, all]) => [side, read(all)]));
    const extra = {
      total_ms: bySide((all) => Math.round(median(all.map(({ ms }) => ms)))),
      cpu_ms: bySide(cpuOf),
      redis_commands: Math.round(median(answers.muster.map(({ commands }) => commands))),
    };
    const about = { figure, unit: 'ms of CPU added', of: 'DBOS', target: 1 / 3, better: 'lower' };
    return [compared({ ...about, muster: added('muster'), raw: added('dbos'), others, extra })];
  });

/** Doubles the load until it is not sustained, and then bisects. */
async function maxSustained(run) {
  const isSustained = async (count) => (await run(count)).delay <= MAX_DELAY;
  let [low, high] = [0, 2 * CONCURRENT];
  while (await isSustained(high)) [low, high] = [high, 2 * high];
  for (let i = 0; i < BISECTIONS; i++) {
    const middle = WORKERS.length * Math.round((low + high) / 2 / WORKERS.length);
    if (await isSustained(middle)) low = middle;
    else high = middle;
  }
  return low;
}

const concurrency = (figure) => (world) =>
  withSides(world, figure, {}, async (_, sides) => {
    const found = {};
    for (const [side, run] of Object.entries(sides)) found[side] = await maxSustained(run);
    const about = { figure, unit: 'requests', of: 'DBOS', target: 1, better: 'higher', extra: { sustained: found } };
    return [compared({ ...about, muster: [found.muster], raw: [found.dbos] })];
  });

module.exports = {
  'agent-request-redis': overhead('agent-request-redis', {}),
  'agent-request-live': overhead('agent-request-live', { isLive: true }),
  'agent-request-postgres': overhead('agent-request-postgres', { usesPostgres: true }),
  'agent-request-concurrent': concurrency('agent-request-concurrent'),
};
