// When tasks start, compared with BullMQ: in a backlog, at a fixed arrival rate, and after a delay.
const { cpuOf, cpuRatio, withCpu } = require('../cpu.cjs');
const { begunOf, drainRate } = require('../marks.cjs');
const { median, percentile } = require('../measure.cjs');
const { compared, inTurn } = require('../rounds.cjs');

const SLOTS = 100;

/** Agents and workers that have not joined yet, and a client for each side. */
async function openBoth(world, prefix, agents, more = {}) {
  const stage = world.stage();
  const settings = { ...world.settings(prefix), ...more };
  await stage.start('manager', 'muster/manager.cjs', settings);
  const [fleet, workers] = [[], []];
  for (let i = 0; i < agents; i++) {
    fleet.push(await stage.start(`agent-${i}`, 'muster/agent.cjs', settings));
    const worker = { redisUrl: world.redisUrl, concurrency: SLOTS / agents, role: 'agent' };
    workers.push(await stage.start(`bullmq-agent-${i}`, 'peers/bullmq.cjs', worker));
  }
  const client = await stage.start('client', 'muster/client.cjs', settings);
  const peer = await stage.start('bullmq-client', 'peers/bullmq.cjs', { redisUrl: world.redisUrl, role: 'client' });
  const each = (all, once) => Promise.all(all.map(once));
  const concurrency = SLOTS / agents;
  const muster = {
    name: 'Muster',
    client,
    agents: fleet,
    join: () =>
      each(fleet, (agent, i) => agent.ask('join', `marker-${i}`, ['bench-echo', 'bench-mark'], { concurrency })),
    leave: () => each(fleet, (agent) => agent.ask('leave')),
    work: (span) => client.ask('tasks', span),
  };
  const bullmq = {
    name: 'BullMQ',
    client: peer,
    agents: workers,
    join: () => each(workers, (worker) => worker.ask('join')),
    leave: () => each(workers, (worker) => worker.ask('leave')),
    work: (span) => peer.ask('jobs', span),
  };
  return { stage, muster, bullmq };
}

/** p50 and p99 of the start latency, in ms. */
function latenessOf(begun) {
  const late = begun.map(([, due, at]) => at - due);
  return { p50: percentile(late, 0.5), p99: percentile(late, 0.99) };
}

/** A figure of the medians, with the p99 as additional data. */
function lateness({ figure, muster, bullmq, others, extra }) {
  const of = (answers, what) => answers.map((answer) => answer[what]);
  const p99 = { muster: median(of(muster, 'p99')), raw: median(of(bullmq, 'p99')) };
  return compared({
    figure,
    unit: 'ms p50',
    target: 1,
    better: 'lower',
    of: 'BullMQ',
    others,
    muster: of(muster, 'p50'),
    raw: of(bullmq, 'p50'),
    extra: { ...extra, p99_ms: p99, p99_ratio: p99.muster / p99.raw },
  });
}

/** Four agents join and drain an existing backlog. */
async function backlog(world, figure, target) {
  const count = world.quick ? 10_000 : 100_000;
  // Muster removes queues that no agent needs, but the backlog must wait in its queue.
  const kept = { MUSTER_KEEP_QUEUES: 'bench-mark' };
  const { stage, muster, bullmq } = await openBoth(world, `bench-${figure}`, 4, kept);
  await muster.join();
  await muster.leave();
  const drained = (side) => async () => {
    await side.client.ask('backlog', count);
    const measured = await withCpu(stage, { warmMs: 0, ms: 1 }, async () => {
      await side.join();
      return { count, rate: drainRate(await begunOf(side, count)) };
    });
    await side.leave();
    return measured;
  };
  const { others, ours, raw } = await inTurn(world.quick ? 2 : 3, stage, {
    ours: drained(muster),
    raw: drained(bullmq),
  });
  const rates = { muster: ours.map(({ rate }) => rate), raw: raw.map(({ rate }) => rate) };
  const cpu_us = { muster: cpuOf(ours), raw: cpuOf(raw) };
  const extra = { tasks: count, agents: 4, cpu_ratio: cpuRatio(ours, raw), cpu_us };
  return [compared({ figure, unit: 'tasks/s', ...rates, target, better: 'higher', of: 'BullMQ jobs', others, extra })];
}

/**
 * Latency from a task's planned arrival to the start of its handler, at fixed fractions of the slower side's
 * throughput.
 */
async function pickUp(world) {
  const { stage, muster, bullmq } = await openBoth(world, 'bench-pick-up', 1);
  await muster.join();
  await bullmq.join();
  const { ms } = world.span;
  const span = { window: SLOTS, warmMs: 2 * ms, ms };
  const capacity = Math.min((await muster.work(span)).rate, (await bullmq.work(span)).rate);
  const figures = [];
  for (const percent of [10, 50, 80]) {
    const perSecond = Math.round((capacity * percent) / 100);
    const side = (one) => async () => latenessOf(await begunOf(one, await one.client.ask('arrivals', perSecond, ms)));
    const sides = { muster: side(muster), bullmq: side(bullmq) };
    const answers = await inTurn(world.rounds, stage, sides);
    figures.push(lateness({ figure: `pick-up-${percent}`, ...answers, extra: { per_second: perSecond } }));
  }
  return figures;
}

/** Start latency of delayed tasks, whose due times are spread over several seconds. */
async function delayed(world) {
  const [count, firstMs, spreadMs] = world.quick ? [1000, 2000, 2000] : [10_000, 10_000, 10_000];
  const { stage, muster, bullmq } = await openBoth(world, 'bench-delayed', 1);
  await muster.join();
  await bullmq.join();
  const side = (one) => async () => {
    await one.client.ask('delayed', count, firstMs, spreadMs);
    return latenessOf(await begunOf(one, count));
  };
  const answers = await inTurn(world.quick ? 2 : 3, stage, { muster: side(muster), bullmq: side(bullmq) });
  return [lateness({ figure: 'delayed-bullmq', ...answers, extra: { tasks: count, spread_ms: spreadMs } })];
}

module.exports = {
  'backlog-bullmq': (world) => backlog(world, 'backlog-bullmq', 1.2),
  'pick-up': pickUp,
  'delayed-bullmq': delayed,
};
