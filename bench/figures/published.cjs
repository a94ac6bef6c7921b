// Tasks that another program publishes to the exchange, beside BullMQ, a bare consumer and release 0.7.0. Muster and BullMQ
// both keep their finished work.
const { cpuOf, cpuRatio, splitOf, withCpu } = require('../cpu.cjs');
const { begunOf, drainRate } = require('../marks.cjs');
const { now } = require('../measure.cjs');
const { openPublished, openTriggered, SLOTS } = require('../publishing.cjs');
const { releaseRoot } = require('../release.cjs');
const { compared, inTurn } = require('../rounds.cjs');

const RELEASE = 'aa9270309';
const UNCONFIRMED = 100;
const COUNTS = { live: 30_000, backlog: 10_000 };
/** For withCpu(): the whole measurement counts. */
const NO_WARM_UP = { warmMs: 0, ms: 1 };

async function openBaseline(stage, name, file, options, publisherFile = file) {
  const agent = await stage.start(`${name}-agent`, file, { ...options, role: 'agent' });
  return {
    name,
    publisher: await stage.start(`${name}-publisher`, publisherFile, { ...options, role: 'client' }),
    agents: [agent],
    join: () => agent.ask('join', SLOTS),
    leave: () => agent.ask('leave'),
  };
}

/** The publisher is that of Muster's side. */
async function openFloor({ amqpUrl, redisUrl }, stage, figure) {
  const options = { amqpUrl, redisUrl, prefix: `${figure}-floor` };
  return openBaseline(stage, 'floor', 'raw/floor.cjs', options, 'raw/published.cjs');
}

const openBullmq = ({ redisUrl }, stage) =>
  openBaseline(stage, 'bullmq', 'peers/bullmq.cjs', { redisUrl, concurrency: SLOTS, keepsFinished: true });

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

/** Measures the sides in turn. Resolves to a function that compares two of them, by name. */
async function race(world, stage, figure, sides, measure) {
  const count = world.quick ? 1000 : COUNTS[measure.name];
  for (const side of sides) {
    // Declares the queues.
    await side.join();
    await side.leave();
    // Node is still compiling the path of a task after 15,000 of them.
    await measure(stage, side, count);
  }
  const rounds = Object.fromEntries(sides.map((side) => [side.name, () => measure(stage, side, count)]));
  const { others, ...answers } = await inTurn(world.quick ? 2 : world.rounds, stage, rounds);
  const rates = (name) => answers[name].map(({ rate }) => rate);
  return (name, baseline, of, target) =>
    compared({
      figure,
      unit: 'tasks/s',
      muster: rates(name),
      raw: rates(baseline),
      target,
      better: 'higher',
      of,
      others,
      extra: {
        tasks: count,
        cpu_ratio: cpuRatio(answers[name], answers[baseline]),
        cpu_us: { muster: cpuOf(answers[name]), raw: cpuOf(answers[baseline]) },
        split: { [name]: splitOf(name, answers[name]), [baseline]: splitOf(baseline, answers[baseline]) },
      },
    });
}

async function published(world, figure, measure, releaseTarget) {
  const stage = world.stage();
  const sides = [
    await openPublished(world, stage, figure, 'muster'),
    await openPublished(world, stage, figure, RELEASE, releaseRoot(RELEASE)),
    await openBullmq(world, stage),
    await openFloor(world, stage, figure),
  ];
  const compare = await race(world, stage, figure, sides, measure);
  return [
    compare('muster', 'bullmq', 'BullMQ jobs', 1),
    compare('muster', 'floor', 'the bare consumer'),
    compare('muster', RELEASE, RELEASE, releaseTarget),
  ];
}

async function floor(world) {
  const figure = 'published-floor';
  const stage = world.stage();
  const sides = [await openFloor(world, stage, figure), await openBullmq(world, stage)];
  const compare = await race(world, stage, figure, sides, live);
  return [compare('floor', 'bullmq', 'BullMQ jobs')];
}

async function queueTrigger(world) {
  const figure = 'queue-trigger';
  const stage = world.stage();
  const sides = [await openTriggered(world, stage, figure), await openPublished(world, stage, figure, 'muster')];
  const compare = await race(world, stage, figure, sides, live);
  return [compare('trigger', 'muster', 'published-live', 0.8)];
}

module.exports = {
  'published-live': (world) => published(world, 'published-live', live, 0.95),
  'published-backlog': (world) => published(world, 'published-backlog', backlog, 0.95),
  'published-floor': floor,
  'queue-trigger': queueTrigger,
};
