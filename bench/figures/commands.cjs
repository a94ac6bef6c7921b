// How long a command takes, from the start of its process to its exit, compared with a script that reads one key.
const { execFile } = require('node:child_process');
const { join } = require('node:path');
const { promisify } = require('node:util');
const { agent, capability, connect, NonRetryableError } = require('../../dist/index.js');
const { median, now, payload } = require('../measure.cjs');
const { compared, inTurn } = require('../rounds.cjs');
const { cpuOfExited, environment } = require('../stage.cjs');

const MUSTER = join(__dirname, '../../bin/muster.cjs');
const SCRIPT = join(__dirname, '../peers/read-one-key.cjs');
const RUNS_PER_ROUND = 5;
const DEAD_TASKS = 20;

/** Stores what the commands show: dead letters, and a completed task, whose id it returns. */
async function storeWork(settings) {
  const client = await connect({ settings: { ...settings, MUSTER_LOG_LEVEL: 'silent' } });
  const failing = capability('bench-dies', { breaker: false }).handle(() => {
    throw new NonRetryableError('It always fails.');
  });
  const running = await agent('failing', failing).start(client);
  for (let n = 0; n < DEAD_TASKS; n++) await client.outcome(await client.submit('bench-dies', { n }));
  const task = await client.submit('bench-echo', payload(1024));
  await client.result(task);
  await running.stop();
  await client.close();
  return task.id;
}

/** The median time of a program's runs, and their mean CPU time, in ms. Throws unless each run prints `expected`. */
async function time(argv, env, expected) {
  const cpuBefore = cpuOfExited();
  const times = [];
  for (let run = 0; run < RUNS_PER_ROUND; run++) {
    const began = now();
    const { stdout } = await promisify(execFile)(process.execPath, argv, { env });
    times.push(now() - began);
    if (!stdout.includes(expected)) throw new Error(`${argv.join(' ')} did not print '${expected}':\n${stdout}`);
  }
  return { ms: median(times), cpuMs: (cpuOfExited() - cpuBefore) / 1000 / RUNS_PER_ROUND };
}

async function commands(world) {
  const stage = world.stage();
  const settings = world.settings('bench-commands');
  await stage.start('manager', 'muster/manager.cjs', settings);
  await stage.start('agent', 'muster/agent.cjs', settings, 'echoing', ['bench-echo']);
  const id = await storeWork(settings);
  const env = { ...environment(), ...settings };

  const measure = async (figure, words, expected) => {
    const sides = {
      muster: () => time([MUSTER, ...words], env, expected),
      raw: () => time([SCRIPT], env, 'null'),
    };
    // Fills the file cache and the compile cache, as a user's earlier commands have.
    for (const side of Object.values(sides)) await side();
    const { muster, raw } = await inTurn(world.rounds, stage, sides);
    const cpuRatio = median(muster.map(({ cpuMs }, round) => cpuMs / raw[round].cpuMs));
    return compared({
      figure,
      unit: 'ms',
      muster: muster.map(({ ms }) => ms),
      raw: raw.map(({ ms }) => ms),
      target: 2,
      better: 'lower',
      of: 'one key with ioredis',
      extra: { cpu_ratio: cpuRatio, note: `CPU time: ratio ${cpuRatio.toFixed(2)}` },
    });
  };
  return [
    await measure('commands-status', ['status'], 'bench-dies'),
    await measure('commands-task-show', ['task', 'show', id], 'bench-echo'),
    await measure('commands-task-why', ['task', 'why', id], 'ompleted'),
    await measure('commands-dlq-list', ['dlq', 'list'], 'It always fails.'),
    await measure('commands-submit-wait', ['submit', 'bench-echo', '{"word":"echoed"}', '--wait'], 'echoed'),
  ];
}

module.exports = { commands };
