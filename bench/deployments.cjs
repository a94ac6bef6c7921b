// `node bench/deployments.cjs [--capabilities N] [--releases N] [--tasks N]`: what releases and tags cost, on a private
// broker and Redis. Prints one JSON line per figure. Needs `npm run build`.
const { mkdtempSync, rmSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { parseArgs } = require('node:util');
const { Redis } = require('ioredis');
const { agent, capability, connect, serve } = require('../dist/index.js');
const { startServices } = require('../dist/interfaces/local/services.js');

const { values: flags } = parseArgs({
  options: {
    capabilities: { type: 'string', default: '50' },
    releases: { type: 'string', default: '20' },
    tasks: { type: 'string', default: '3000' },
  },
});
const WINDOW = 100;
const offers = Array.from({ length: Number(flags.capabilities) }, (_, n) => capability(`work-${n}`).handle(() => n));
const say = (figure, more) => process.stdout.write(`${JSON.stringify({ figure, ...more })}\n`);

async function measure(settings, redis) {
  const info = async (name) => Number(new RegExp(`^${name}:(.*)`, 'm').exec(await redis.info())[1]);
  const redisUs = async () => 1e6 * ((await info('used_cpu_user')) + (await info('used_cpu_sys')));
  const client = await connect({ settings });
  const agents = [];

  async function deploy(release) {
    const began = performance.now();
    agents.push(await agent(release ?? 'plain', offers, { release, tags: ['gpu'], concurrency: 20 }).start(client));
    return Math.round(performance.now() - began);
  }

  /** Resolves to the CPU time of Redis per task, in µs. */
  async function runTasks(options) {
    const before = await redisUs();
    let left = Number(flags.tasks);
    const loop = async () => {
      while (left-- > 0) await client.result(await client.submit('work-0', {}, options));
    };
    await Promise.all(Array.from({ length: WINDOW }, loop));
    return ((await redisUs()) - before) / Number(flags.tasks);
  }

  say('first join', { ms: await deploy(undefined) });
  await runTasks({});
  const plain = await runTasks({});
  const compare = async (figure, options) => {
    const us = await runTasks(options);
    say(figure, { redis_us_per_task: Math.round(us), ratio: Number((us / plain).toFixed(2)) });
  };
  say('tasks without releases', { redis_us_per_task: Math.round(plain) });
  await compare('tasks with a tag', { requires: ['gpu'] });
  await agents.pop().stop();
  await deploy('r1');
  await compare('tasks with one release', {});
  const joins = [];
  for (let n = 2; n <= Number(flags.releases); n++) joins.push(await deploy(`r${n}`));
  say('join of a further release', { median_ms: joins.sort((a, b) => a - b)[joins.length >> 1] });
  await compare(`tasks with ${flags.releases} releases`, {});
  const keys = await redis.keys('*:waiters:#[rkt]*');
  const bytes = await Promise.all(keys.map((key) => redis.memory('USAGE', key, 'SAMPLES', 0)));
  say('memory of a release with one agent', {
    bytes: Math.round(bytes.reduce((a, b) => a + b) / Number(flags.releases)),
  });
  await Promise.all(agents.map((each) => each.stop()));
  await client.close();
}

async function main() {
  const directory = mkdtempSync(join(tmpdir(), 'muster-deployments-'));
  const services = await startServices({ directory, log: (line) => process.stderr.write(`${line}\n`) });
  const settings = {
    AMQP_URL: services.amqpUrl,
    REDIS_URL: services.redisUrl,
    MUSTER_PREFIX: 'bench',
    MUSTER_LOG_LEVEL: 'silent',
  };
  const redis = new Redis(services.redisUrl);
  try {
    const manager = await serve({ settings });
    await measure(settings, redis);
    await manager.stop();
  } finally {
    redis.disconnect();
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
