// CPU time of a new process, compared with BullMQ: until the package has loaded, and until a first task has its result.
// Both sides defer work to their first connection, so the two figures belong together.
const { execFile } = require('node:child_process');
const { join } = require('node:path');
const { promisify } = require('node:util');
const { compared, inTurn } = require('../rounds.cjs');
const { environment } = require('../stage.cjs');

/** Runs a program that prints its CPU time in microseconds, and returns that time in ms. */
async function cpuMs(program, ...words) {
  const argv = [join(__dirname, '..', program), ...words];
  const { stdout } = await promisify(execFile)(process.execPath, argv, { env: environment() });
  return Number(stdout) / 1000;
}

async function load(world) {
  const stage = world.stage();
  const settings = world.settings('bench-load');
  await stage.start('manager', 'muster/manager.cjs', settings);
  const measure = async (figure, ofMuster, ofBullmq) => {
    const sides = {
      muster: () => cpuMs('muster/first-task.cjs', ...ofMuster),
      raw: () => cpuMs('peers/bullmq-first-task.cjs', ...ofBullmq),
    };
    // Fills the file cache, and creates the queues.
    for (const side of Object.values(sides)) await side();
    const rounds = await inTurn(world.rounds, stage, sides);
    return compared({ figure, unit: 'ms CPU', ...rounds, target: 1.5, better: 'lower', of: 'BullMQ' });
  };
  return [
    await measure('load-bullmq', [], []),
    await measure('load-bullmq-first-task', [JSON.stringify(settings)], [world.redisUrl]),
  ];
}

module.exports = { 'load-bullmq': load };
