// Tasks that another program publishes to the exchange, beside BullMQ, raw amqplib and release 0.4.0. Muster and BullMQ
// both keep their finished work.
const { join } = require('node:path');
const { setTimeout: pause } = require('node:timers/promises');
const { Redis } = require('ioredis');
const { ingestQueue } = require('../../dist/base/bus/names.js');
const { cpuOf, cpuRatio, withCpu } = require('../cpu.cjs');
const { begunOf, drainRate } = require('../marks.cjs');
const { now } = require('../measure.cjs');
const { releaseRoot } = require('../release.cjs');
const { compared, inTurn } = require('../rounds.cjs');

const RELEASE = '2c92d97cd';
const SLOTS = 100;
const UNCONFIRMED = 100;
const GIVE_UP_MS = 120_000;
/** For withCpu(): the whole measurement counts. */
const NO_WARM_UP = { warmMs: 0, ms: 1 };

/** Waits until the manager has emptied the ingest queue, and the publisher's last task is stored. */
async function untilStored({ redisUrl }, prefix, publisher) {
  const redis = new Redis(redisUrl);
  const giveUpAt = now() + GIVE_UP_MS;
  try {
    const last = `${prefix}:task:{${await publisher.ask('lastId')}}`;
    while ((await publisher.ask('depth', ingestQueue(prefix))) > 0 || !(await redis.exists(last))) {
      if (now() > giveUpAt) throw new Error(`${prefix}: the manager did not store the tasks within ${GIVE_UP_MS} ms`);
      await pause(50);
    }
  } finally {
    redis.disconnect();
  }
}

async function openMuster(world, stage, figure, name, root) {
  const prefix = `${figure}-${name}`;
  // Otherwise the manager deletes the queues while the other sides run, and the next backlog takes a different path.
  const settings = { ...world.settings(prefix), MUSTER_KEEP_QUEUES: 'bench-mark' };
  const start = (role) => stage.start(`${name}-${role}`, join(root, `bench/muster/${role}.cjs`), settings);
  await start('manager');
  const agent = await start('agent');
  const publisher = await stage.start(`${name}-publisher`, 'raw/published.cjs', { amqpUrl: world.amqpUrl, prefix });
  return {
    name,
    publisher,
    agents: [agent],
    join: () => agent.ask('join', 'marker', ['bench-mark'], { concurrency: SLOTS }),
    leave: () => agent.ask('leave'),
    untilStored: () => untilStored(world, prefix, publisher),
  };
}

async function openBaseline(stage, name, file, options) {
  const agent = await stage.start(`${name}-agent`, file, { ...options, role: 'agent' });
  return {
    name,
    publisher: await stage.start(`${name}-publisher`, file, { ...options, role: 'client' }),
    agents: [agent],
    join: () => agent.ask('join', SLOTS),
    leave: () => agent.ask('leave'),
  };
}

/** The agent is running. From the first publish until the last handler starts. */
async function live(stage, side, count) {
  await side.join();
  const measured = await withCpu(stage, NO_WARM_UP, async () => {
    const began = now();
    await side.publisher.ask('backlog', count, UNCONFIRMED);
    const [, , lastAt] = (await begunOf(side, count)).at(-1);
    // A manager that lags behind the agent must not slow the next side.
    await side.untilStored?.();
    return { count, rate: (count * 1000) / (lastAt - began) };
  });
  await side.leave();
  return measured;
}

/** The agent joins when all tasks are stored. */
async function backlog(stage, side, count) {
  await side.publisher.ask('backlog', count, UNCONFIRMED);
  await side.untilStored?.();
  const measured = await withCpu(stage, NO_WARM_UP, async () => {
    await side.join();
    return { count, rate: drainRate(await begunOf(side, count)) };
  });
  await side.leave();
  return measured;
}

async function published(world, figure, measure, releaseTarget) {
  const { amqpUrl, redisUrl } = world;
  const count = world.quick ? 1000 : 10_000;
  const stage = world.stage();
  const sides = [
    await openMuster(world, stage, figure, 'muster', join(__dirname, '../..')),
    await openMuster(world, stage, figure, RELEASE, releaseRoot(RELEASE)),
    await openBaseline(stage, 'bullmq', 'peers/bullmq.cjs', { redisUrl, concurrency: SLOTS, keepsFinished: true }),
    await openBaseline(stage, 'raw', 'raw/published.cjs', { amqpUrl, prefix: `${figure}-raw` }),
  ];
  for (const side of sides) {
    // Declares the queues.
    await side.join();
    await side.leave();
    // Node optimizes code only after thousands of calls.
    await measure(stage, side, count / 2);
  }
  const rounds = Object.fromEntries(sides.map((side) => [side.name, () => measure(stage, side, count)]));
  const { others, muster, ...answers } = await inTurn(world.quick ? 2 : 3, stage, rounds);
  const rates = (measured) => measured.map(({ rate }) => rate);
  const beside = (baseline, of, target) =>
    compared({
      figure,
      unit: 'tasks/s',
      muster: rates(muster),
      raw: rates(baseline),
      target,
      better: 'higher',
      of,
      others,
      extra: {
        tasks: count,
        cpu_ratio: cpuRatio(muster, baseline),
        cpu_us: { muster: cpuOf(muster), raw: cpuOf(baseline) },
      },
    });
  return [
    beside(answers.bullmq, 'BullMQ jobs', 1),
    beside(answers.raw, 'raw amqplib', 0.5),
    beside(answers[RELEASE], RELEASE, releaseTarget),
  ];
}

module.exports = {
  'published-live': (world) => published(world, 'published-live', live, 1),
  'published-backlog': (world) => published(world, 'published-backlog', backlog, 2),
};
