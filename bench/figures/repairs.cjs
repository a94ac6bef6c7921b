// How fast the repairs of a large backlog are, beside an earlier commit, and how much other work continues meanwhile.
const { join } = require('node:path');
const { cpuOf, cpuRatio, withCpu } = require('../cpu.cjs');
const { releaseRoot } = require('../release.cjs');
const { compared } = require('../rounds.cjs');

const TASKS = 100_000;
const EARLIER = '792d42790';
/** The earlier commit would take a quarter of an hour for all tasks. A smaller backlog does not lower its rate. */
const MAX_EARLIER_TASKS = 10_000;
const SPAN = { window: 1, warmMs: 0, ms: 1000 };
/** For withCpu(): the whole measurement counts. */
const NO_WARM_UP = { warmMs: 0, ms: 1 };

/** Starts a fleet from the sources in `root`, with a backlog of `count` delayed tasks. */
async function openSide(world, name, root, count) {
  const stage = world.stage();
  const settings = world.settings(`bench-repairs-${name}`);
  const start = (role, ...args) => stage.start(role, join(root, `bench/muster/${role}.cjs`), settings, ...args);
  await start('manager');
  await start('agent', 'echo', ['bench-echo'], { concurrency: 10 });
  const client = await start('client');
  const repairer = await start('repairer');
  await repairer.ask('fill', count);
  const before = await client.ask('tasks', { ...world.span, window: SPAN.window });
  return { stage, client, repairer, count, before };
}

async function measure({ client, repairer, count }, name) {
  let isDone = false;
  const otherRates = [];
  const otherWork = async () => {
    while (!isDone) otherRates.push((await client.ask('tasks', SPAN)).rate);
  };
  const repaired = repairer.ask('repair', name, count).finally(() => {
    isDone = true;
  });
  const [seconds] = await Promise.all([repaired, otherWork()]);
  return { count, seconds, otherRates };
}

/** Stops the fleet afterwards, so that its manager's checks of the backlog do not slow the other side. */
async function repairAll(side) {
  const answers = {};
  for (const name of ['run-now', 'move', 'cancel'])
    answers[name] = await withCpu(side.stage, NO_WARM_UP, () => measure(side, name));
  await side.stage.stop();
  return answers;
}

async function repairs(world) {
  const count = world.quick ? TASKS / 20 : TASKS;
  const earlierCount = Math.min(count, MAX_EARLIER_TASKS);
  const earlier = await repairAll(await openSide(world, EARLIER, releaseRoot(EARLIER), earlierCount));
  const side = await openSide(world, 'muster', join(__dirname, '../..'), count);
  return Object.entries(await repairAll(side)).map(([name, answer]) =>
    compared({
      figure: `repairs-${name}-${count}`,
      unit: 'tasks/s',
      muster: [count / answer.seconds],
      raw: [earlierCount / earlier[name].seconds],
      of: EARLIER,
      target: 3,
      better: 'higher',
      extra: {
        seconds: answer.seconds,
        other_before: side.before.rate,
        other_mean: answer.otherRates.reduce((sum, rate) => sum + rate) / answer.otherRates.length,
        other_min: Math.min(...answer.otherRates),
        cpu_ratio: cpuRatio([answer], [earlier[name]]),
        cpu_us: cpuOf([answer]),
        raw_cpu_us: cpuOf([earlier[name]]),
      },
    }),
  );
}

module.exports = { repairs };
