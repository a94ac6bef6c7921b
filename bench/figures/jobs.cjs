// Tasks whose result the client awaits, compared with BullMQ jobs in their fastest form: removed on completion, with
// results read from the event stream. One agent with 100 slots, or four with 25.
const { Redis } = require('ioredis');
const { account } = require('../account.cjs');
const { cpuOf, cpuRatio, withCpu } = require('../cpu.cjs');
const { median } = require('../measure.cjs');
const { expectOnce } = require('../once.cjs');
const { compared, inTurn } = require('../rounds.cjs');

const SLOTS = 100;

async function openBoth(world, prefix, agents, more) {
  const stage = world.stage();
  const settings = { ...world.settings(prefix), ...more };
  const concurrency = SLOTS / agents;
  await stage.start('manager', 'muster/manager.cjs', settings);
  const fleet = [];
  const workers = [];
  for (let i = 0; i < agents; i++) {
    const of = [settings, `echo-${i}`, ['bench-echo'], { concurrency }];
    fleet.push(await stage.start(`agent-${i}`, 'muster/agent.cjs', ...of));
    const worker = { redisUrl: world.redisUrl, concurrency, role: 'agent' };
    workers.push(await stage.start(`bullmq-agent-${i}`, 'peers/bullmq.cjs', worker));
  }
  const client = await stage.start('client', 'muster/client.cjs', settings);
  const peer = await stage.start('bullmq-client', 'peers/bullmq.cjs', { redisUrl: world.redisUrl, role: 'client' });
  return { stage, fleet, workers, client, peer };
}

/** What one task and one job cost each process, at window 1. */
async function accountsOf({ redisUrl, span }, stage, client, peer) {
  const redis = new Redis(redisUrl);
  const trips = (side, command) => async () =>
    (await side.ask(command, { window: 1, warmMs: 0, ms: 2 * span.ms })).count;
  try {
    const ours = ['client', 'agent-0', 'redis', 'rabbitmq', 'manager'];
    const muster = await account(stage, redis, ours, trips(client, 'tasks'));
    const raw = await account(stage, redis, ['bullmq-client', 'bullmq-agent-0', 'redis'], trips(peer, 'jobs'));
    return { account: { muster, raw } };
  } finally {
    redis.disconnect();
  }
}

const of = (answers, what) => answers.map((answer) => answer[what]);
async function jobs(world, figure, window, agents = 1, settings = {}) {
  const { stage, fleet, workers, client, peer } = await openBoth(world, `bench-${figure}`, agents, settings);
  const span = { ...world.span, window };
  // Warm up both sides, since Node optimizes code only after thousands of calls.
  const warm = { window: SLOTS, warmMs: 0, ms: 2 * (span.warmMs + span.ms) };
  await client.ask('tasks', warm);
  await peer.ask('jobs', warm);
  const { muster, bullmq, others } = await inTurn(world.rounds, stage, {
    muster: () => withCpu(stage, span, () => client.ask('tasks', span)),
    bullmq: () => withCpu(stage, span, () => peer.ask('jobs', span)),
  });
  const accounts = window === 1 && process.platform === 'linux' ? await accountsOf(world, stage, client, peer) : {};
  await expectOnce('Muster', client, fleet);
  await expectOnce('BullMQ', peer, workers);
  const extra = {
    cpu_ratio: cpuRatio(muster, bullmq),
    cpu_us: { muster: cpuOf(muster), raw: cpuOf(bullmq) },
    p50_ms: { muster: median(of(muster, 'p50')), raw: median(of(bullmq, 'p50')) },
    ...accounts,
  };
  const rates = { muster: of(muster, 'rate'), raw: of(bullmq, 'rate') };
  const target = TARGETS[figure];
  return [compared({ figure, unit: 'tasks/s', ...rates, target, better: 'higher', of: 'BullMQ jobs', others, extra })];
}

/** What `appendfsync always`, which all other figures use, costs each side on this disk. */
async function flushCost(world, figure, window) {
  const { stage, client, peer } = await openBoth(world, `bench-${figure}`, 1, {});
  const redis = new Redis(world.redisUrl);
  const rate = (side, command, appendfsync) => async () => {
    await redis.config('SET', 'appendfsync', appendfsync);
    return side.ask(command, { ...world.span, window });
  };
  try {
    const warm = { window: SLOTS, warmMs: 0, ms: world.span.warmMs + world.span.ms };
    await client.ask('tasks', warm);
    await peer.ask('jobs', warm);
    const { others, ...rounds } = await inTurn(world.rounds, stage, {
      tasks: rate(client, 'tasks', 'always'),
      'tasks everysec': rate(client, 'tasks', 'everysec'),
      jobs: rate(peer, 'jobs', 'always'),
      'jobs everysec': rate(peer, 'jobs', 'everysec'),
    });
    return ['tasks', 'jobs'].map((kind) => {
      const rates = { muster: of(rounds[kind], 'rate'), raw: of(rounds[`${kind} everysec`], 'rate') };
      return compared({ figure, unit: `${kind}/s`, ...rates, better: 'higher', of: 'appendfsync everysec', others });
    });
  } finally {
    await redis.config('SET', 'appendfsync', 'always').finally(() => redis.disconnect());
  }
}

const TARGETS = {
  'tasks-bullmq-1': 1,
  'tasks-bullmq-10': 2,
  'tasks-bullmq-100': 3,
  'tasks-bullmq-1000': 1.6,
  'tasks-bullmq-4-agents': 2.4,
  'tasks-queues-only': 1,
};

module.exports = {
  'flush-1': (world) => flushCost(world, 'flush-1', 1),
  'flush-100': (world) => flushCost(world, 'flush-100', 100),
  'tasks-bullmq-1': (world) => jobs(world, 'tasks-bullmq-1', 1),
  'tasks-bullmq-10': (world) => jobs(world, 'tasks-bullmq-10', 10),
  'tasks-bullmq-100': (world) => jobs(world, 'tasks-bullmq-100', 100),
  'tasks-bullmq-1000': (world) => jobs(world, 'tasks-bullmq-1000', 1000),
  'tasks-bullmq-4-agents': (world) => jobs(world, 'tasks-bullmq-4-agents', 100, 4),
  'tasks-queues-only': (world) => jobs(world, 'tasks-queues-only', 100, 1, { MUSTER_ASSIGN: 'off' }),
};
