// Drains a very large backlog of published tasks while urgent ones arrive, to find any cost that grows with the backlog.
const { readFileSync } = require('node:fs');
const { setTimeout: pause } = require('node:timers/promises');
const { now, percentile } = require('../measure.cjs');
const { openPublished } = require('../publishing.cjs');
const { compared } = require('../rounds.cjs');

const URGENT_SHARE = 0.01;
const FEW = 1000;
const UNCONFIRMED = 500;
const POLL_MS = 100;
const STALLED_MS = 60_000;
const STATUS_READS = 200;

const mapValues = (object, map) =>
  Object.fromEntries(Object.entries(object).map(([key, value]) => [key, map(value, key)]));
const peakMiB = (pid) => Math.round(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1] / 1024);

/** Resolves to the waits of the urgent tasks, and to a sample after each tenth. Throws unless each task starts once. */
async function follow(stage, { publisher, agents: [agent] }, count) {
  const begun = new Set();
  const urgentWaits = [];
  const samples = [];
  let urgent = 0;
  let progressAt = now();
  while (begun.size < count + urgent) {
    await pause(POLL_MS);
    for (const [n, publishedAt, startedAt] of await agent.ask('begun')) {
      if (begun.has(n)) throw new Error(`task ${n} started twice`);
      begun.add(n);
      progressAt = startedAt;
      if (n >= count) urgentWaits.push(startedAt - publishedAt);
    }
    if (now() - progressAt > STALLED_MS) throw new Error(`only ${begun.size} of ${count + urgent} tasks started`);
    const done = begun.size - urgentWaits.length;
    if (done >= ((samples.length + 1) * count) / 10) {
      samples.push({ tasks: begun.size, at: progressAt, cpu: await stage.cpu() });
      process.stderr.write(`  ${done} of ${count} tasks\n`);
    }
    const due = Math.floor(done * URGENT_SHARE);
    await publisher.ask('range', count + urgent, count + due, UNCONFIRMED, 'p0');
    urgent = due;
  }
  return { urgentWaits, samples };
}

function between(from, to) {
  const tasks = to.tasks - from.tasks;
  return {
    rate: Math.round((1000 * tasks) / (to.at - from.at)),
    cpu_us: mapValues(to.cpu, (us, name) => Math.round((us - from.cpu[name]) / tasks)),
  };
}

async function drainOf(world, count) {
  const stage = world.stage();
  const side = await openPublished(world, stage, `drain-${count}`, 'muster');
  const operator = await stage.start('operator', 'muster/client.cjs', side.settings);
  const statusAfter = async (from, to) => {
    await side.publisher.ask('range', from, to, UNCONFIRMED, 'p2');
    await side.untilStored();
    // The first reads are a warm-up.
    await operator.ask('status', STATUS_READS);
    return operator.ask('status', STATUS_READS);
  };
  // Declares the queues.
  await side.join();
  await side.leave();
  const status_ms = { few: await statusAfter(0, FEW), all: await statusAfter(FEW, count) };
  await side.join();
  const { urgentWaits, samples } = await follow(stage, side, count);
  const peak_mib = mapValues(stage.pids, peakMiB);
  await stage.stop();
  return {
    tasks: count,
    ...between(samples[0], samples.at(-1)),
    tenths: samples.slice(1).map((sample, i) => between(samples[i], sample)),
    p0_p99_ms: percentile(urgentWaits, 0.99),
    status_ms,
    peak_mib,
  };
}

async function drain(world) {
  const count = world.quick ? 200_000 : 1_000_000;
  // The smaller one comes first, because the peak memory of a server cannot fall.
  const small = await drainOf(world, count / 10);
  const large = await drainOf(world, count);
  const rates = { muster: [large.rate], raw: [small.rate], of: `${small.tasks} tasks` };
  const status = { muster: [large.status_ms.all], raw: [large.status_ms.few], of: `${FEW} tasks` };
  return [
    compared({ figure: 'drain', unit: 'tasks/s', ...rates, target: 0.9, better: 'higher', extra: { small, large } }),
    compared({ figure: 'drain-status', unit: 'ms', ...status, target: 1.2, better: 'lower' }),
  ];
}

module.exports = { drain };
