// Trivial tasks on each path to a handler, and the tasks of workflows, beside release 0.7.0.
const { join } = require('node:path');
const { cpuOf, cpuRatio, withCpu } = require('../cpu.cjs');
const { releaseRoot } = require('../release.cjs');
const { compared, inTurn } = require('../rounds.cjs');

const RELEASES = ['aa9270309'];
/** The target allows a difference of 5%, which is less than that between two rounds of one version. */
const ROUNDS_FACTOR = 3;
const [WIDTH, DEPTH] = [100, 20];

/** Starts a fleet of each version. `measure` gets the stage and one client, and resolves to a rate and CPU times. */
const besideReleases =
  (figure, unit, measure, agents = 1) =>
  async (world) => {
    const stage = world.stage();
    const roots = {
      muster: join(__dirname, '../..'),
      ...Object.fromEntries(RELEASES.map((id) => [id, releaseRoot(id)])),
    };
    const sides = {};
    const clients = [];
    for (const [version, root] of Object.entries(roots)) {
      const settings = { ...world.settings(`${figure}-${version}`), MUSTER_MAX_DESCENDANTS: 1_000_000 };
      const start = (role, ...args) =>
        stage.start(`${version} ${role}`, join(root, `bench/muster/${role}.cjs`), settings, ...args);
      await start('manager');
      const offers = ['bench-echo', 'bench-steps', 'bench-nothing', 'bench-second-try'];
      for (let n = 0; n < agents; n++)
        await stage.start(
          `${version} agent-${n}`,
          join(root, 'bench/muster/agent.cjs'),
          settings,
          `echo-${n}`,
          offers,
          { concurrency: 100 / agents },
        );
      const client = await start('client');
      clients.push(client);
      sides[version] = () => measure(world, stage, client);
    }
    // Node optimizes code only after thousands of calls. All fleets warm up together, so that none has been idle for longer.
    const warmUp = { window: 100, warmMs: 0, ms: 4 * (world.span.warmMs + world.span.ms) };
    await Promise.all(clients.map((client) => client.ask('tasks', warmUp)));
    for (const side of Object.values(sides)) await side();
    const { others, ...answers } = await inTurn(ROUNDS_FACTOR * world.rounds, stage, sides);
    const rates = (version) => answers[version].map(({ rate }) => rate);
    return RELEASES.map((of) => {
      const cpu_us = { muster: cpuOf(answers.muster), raw: cpuOf(answers[of]) };
      const extra = { cpu_ratio: cpuRatio(answers.muster, answers[of]), cpu_us };
      const about = { figure, unit, of, target: 0.95, better: 'higher' };
      return compared({ ...about, muster: rates('muster'), raw: rates(of), others, extra });
    });
  };

/** `submission`: the capability and the options. */
const inWindow =
  (window, ...submission) =>
  (world, stage, client) => {
    const span = { ...world.span, window };
    return withCpu(stage, span, () => client.ask('tasks', span, ...submission));
  };

const tasks = (window) => besideReleases(`release-window-${window}`, 'tasks/s', inWindow(window));

const balanced = (window) =>
  besideReleases(
    `release-balanced-${window}`,
    'tasks/s',
    inWindow(window, 'bench-echo', { route: 'least-connections' }),
    2,
  );

/** The window is so wide that the delay does not limit the rate. */
const retries = besideReleases('release-retries', 'tasks/s', inWindow(1000, 'bench-second-try'));

const chain = besideReleases('release-chain', 'tasks/s', (_, stage, client) =>
  withCpu(stage, { warmMs: 0, ms: 1 }, async () => {
    const { tasks: count, ms } = await client.ask('run', 'chain', 1000);
    return { count, rate: (1000 * count) / ms };
  }),
);

const steps = besideReleases('release-steps', 'steps/s', (_, stage, client) =>
  withCpu(stage, { warmMs: 0, ms: 1 }, async () => {
    const count = WIDTH * DEPTH;
    return { count, rate: (1000 * count) / (await client.ask('workflows', WIDTH, DEPTH)) };
  }),
);

module.exports = {
  'release-window-1': tasks(1),
  'release-window-10': tasks(10),
  'release-window-100': tasks(100),
  'release-balanced-1': balanced(1),
  'release-balanced-100': balanced(100),
  'release-retries': retries,
  'release-chain': chain,
  'release-steps': steps,
};
