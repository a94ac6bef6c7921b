// Round trips of tracked tasks, requests and events, compared with plain amqplib.
const { cpuOf, cpuRatio, withCpu } = require('../cpu.cjs');
const { median } = require('../measure.cjs');
const { expectOnce } = require('../once.cjs');
const { compared, inTurn } = require('../rounds.cjs');

const WINDOW = 100;

/** Five processes: one manager, one agent and one client, and the two of the raw baseline. */
async function openBoth(world, prefix) {
  const stage = world.stage();
  const settings = world.settings(prefix);
  await stage.start('manager', 'muster/manager.cjs', settings);
  const names = ['bench-echo', 'bench-stamp'];
  const agent = await stage.start('agent', 'muster/agent.cjs', settings, 'echo', names, { concurrency: WINDOW });
  const client = await stage.start('client', 'muster/client.cjs', settings);
  const raw = { amqpUrl: world.amqpUrl, prefix: `${prefix}-raw` };
  const rawAgent = await stage.start('raw-agent', 'raw/agent.cjs', raw);
  const rawClient = await stage.start('raw-client', 'raw/client.cjs', raw);
  return { stage, agent, client, rawAgent, rawClient };
}

const of = (answers, what) => answers.map((answer) => answer[what]);

/**
 * Warms up both sides. Node optimizes code only after thousands of calls, which takes seconds when they are sequential.
 * Until then, longer code paths are penalized.
 */
async function warmUp(world, window, ...sides) {
  if (window > 1) return;
  const span = { window: WINDOW, warmMs: 0, ms: world.span.warmMs + world.span.ms };
  for (const side of sides) await side(span);
}

async function tasks(world, window) {
  const { stage, client, rawClient } = await openBoth(world, `bench-tasks-${window}`);
  const span = { ...world.span, window };
  const [ours, theirs] = [(warm) => client.ask('tasks', warm), (warm) => rawClient.ask('tasks', warm)];
  await warmUp(world, window, ours, theirs);
  const { muster, raw, others } = await inTurn(world.rounds, stage, {
    muster: () => withCpu(stage, span, () => client.ask('tasks', span)),
    raw: () => withCpu(stage, span, () => rawClient.ask('tasks', span)),
  });
  const cpu_us = { muster: cpuOf(muster), raw: cpuOf(raw) };
  const extra = { cpu_ratio: cpuRatio(muster, raw), cpu_us, p99: median(of(muster, 'p99')) };
  const figure = `tasks-window-${window}`;
  if (window > 1) {
    const rates = { muster: of(muster, 'rate'), raw: of(raw, 'rate') };
    return [compared({ figure, unit: 'tasks/s', ...rates, target: 0.8, better: 'higher', others, extra })];
  }
  const p50s = { muster: of(muster, 'p50'), raw: of(raw, 'p50') };
  return [compared({ figure, unit: 'ms p50', ...p50s, target: 2, better: 'lower', others, extra })];
}

async function requests(world, window) {
  const { stage, client, rawClient } = await openBoth(world, `bench-requests-${window}`);
  const span = { ...world.span, window };
  const ours = (warm) => client.ask('requests', warm, 'echo');
  await warmUp(world, window, ours, (warm) => rawClient.ask('requests', warm, 'direct', 'made'));
  const raw = (reply, bodies) => () => withCpu(stage, span, () => rawClient.ask('requests', span, reply, bodies));
  const { others, ...answers } = await inTurn(world.rounds, stage, {
    muster: () => withCpu(stage, span, () => client.ask('requests', span, 'echo')),
    direct: raw('direct', 'made'),
    queue: raw('queue', 'made'),
    prepared: raw('direct', 'prepared'),
  });
  const what = window > 1 ? 'rate' : 'p50';
  const [direct, queue] = [of(answers.direct, what), of(answers.queue, what)];
  // The faster of the two ways to get a reply.
  const better = window > 1 ? 'higher' : 'lower';
  const directIsFaster = window > 1 ? median(direct) >= median(queue) : median(direct) <= median(queue);
  const muster = of(answers.muster, what);
  const prepared = of(answers.prepared, what);
  const extra = {
    reply: directIsFaster ? 'direct reply-to' : 'exclusive queue',
    ratio_to_prepared_buffer: median(muster.map((value, round) => value / prepared[round])),
    cpu_ratio: cpuRatio(answers.muster, directIsFaster ? answers.direct : answers.queue),
    cpu_us: { muster: cpuOf(answers.muster), raw: cpuOf(directIsFaster ? answers.direct : answers.queue) },
  };
  const figure = `requests-window-${window}`;
  const unit = window > 1 ? 'requests/s' : 'ms p50';
  const target = window > 1 ? 0.8 : 1.3;
  return [compared({ figure, unit, muster, raw: directIsFaster ? direct : queue, target, better, others, extra })];
}

async function events(world) {
  const stage = world.stage();
  const ours = await stage.start('events', 'muster/events.cjs', world.settings('bench-events'));
  const theirs = await stage.start('raw-events', 'raw/events.cjs', {
    amqpUrl: world.amqpUrl,
    prefix: 'bench-events-raw',
  });
  const span = { ...world.span, window: WINDOW };
  await warmUp(
    world,
    WINDOW,
    (warm) => ours.ask('events', warm),
    (warm) => theirs.ask('events', warm),
  );
  const { muster, raw, others } = await inTurn(world.rounds, stage, {
    muster: () => withCpu(stage, span, () => ours.ask('events', span)),
    raw: () => withCpu(stage, span, () => theirs.ask('events', span)),
  });
  const rates = { muster: of(muster, 'rate'), raw: of(raw, 'rate') };
  const extra = { cpu_ratio: cpuRatio(muster, raw) };
  return [
    compared({ figure: 'events-window-100', unit: 'events/s', ...rates, target: 0.8, better: 'higher', others, extra }),
  ];
}

/** Requests compared with Moleculer on the same broker. Both sides check that each request got one reply. */
async function moleculer(world, window) {
  const stage = world.stage();
  const settings = world.settings(`bench-moleculer-${window}`);
  await stage.start('manager', 'muster/manager.cjs', settings);
  const agent = await stage.start('agent', 'muster/agent.cjs', settings, 'echo', ['bench-echo'], {
    concurrency: WINDOW,
  });
  const client = await stage.start('client', 'muster/client.cjs', settings);
  const { amqpUrl } = world;
  const peerAgent = await stage.start('moleculer-agent', 'peers/moleculer.cjs', { amqpUrl, role: 'agent' });
  const peer = await stage.start('moleculer-client', 'peers/moleculer.cjs', { amqpUrl, role: 'client' });
  const span = { ...world.span, window };
  const [ours, theirs] = [(warm) => client.ask('requests', warm, 'echo'), (warm) => peer.ask('requests', warm)];
  await warmUp(world, window, ours, theirs);
  const { muster, raw, others } = await inTurn(world.rounds, stage, {
    muster: () => withCpu(stage, span, () => ours(span)),
    raw: () => withCpu(stage, span, () => theirs(span)),
  });
  await expectOnce('Muster', client, [agent]);
  await expectOnce('Moleculer', peer, [peerAgent]);
  const what = window > 1 ? 'rate' : 'p50';
  const sides = { muster: of(muster, what), raw: of(raw, what) };
  const extra = { cpu_ratio: cpuRatio(muster, raw), cpu_us: { muster: cpuOf(muster), raw: cpuOf(raw) } };
  const about =
    window > 1 ? { unit: 'requests/s', better: 'higher', target: 1 } : { unit: 'ms p50', better: 'lower', target: 1 };
  return [compared({ figure: `requests-moleculer-${window}`, ...about, ...sides, of: 'Moleculer', others, extra })];
}

/** Latency from submission to the start of the handler on an idle bus. Baseline: from publish to delivery. */
async function dispatchWhenIdle(world) {
  const { stage, agent, client, rawAgent, rawClient } = await openBoth(world, 'bench-idle');
  const [count, everyMs] = [world.quick ? 100 : 200, 8];
  const side = (from, to) => async () => {
    await from.ask('stamps', count, everyMs);
    return median(await to.ask('delays'));
  };
  await warmUp(world, 1, ...[client, rawClient].map((from) => (warm) => from.ask('tasks', warm)));
  await side(client, agent)();
  await side(rawClient, rawAgent)();
  const answers = await inTurn(world.rounds, stage, { muster: side(client, agent), raw: side(rawClient, rawAgent) });
  return [compared({ figure: 'dispatch-idle', unit: 'ms p50', ...answers, target: 1, better: 'lower' })];
}

module.exports = {
  'tasks-window-100': (world) => tasks(world, WINDOW),
  'tasks-window-1': (world) => tasks(world, 1),
  'requests-window-100': (world) => requests(world, WINDOW),
  'requests-window-1': (world) => requests(world, 1),
  'requests-moleculer-100': (world) => moleculer(world, WINDOW),
  'requests-moleculer-1': (world) => moleculer(world, 1),
  'events-window-100': events,
  'dispatch-idle': dispatchWhenIdle,
};
