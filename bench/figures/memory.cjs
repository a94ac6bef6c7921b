// The CPU time of Muster without servers, beside release 0.6.0, which had stores in TypeScript for that.
const { execFile } = require('node:child_process');
const { join } = require('node:path');
const { promisify } = require('node:util');
const { releaseRoot } = require('../release.cjs');
const { compared } = require('../rounds.cjs');

const RELEASE = '66078be2f';
const ROUNDS = 3;
const TARGETS = { 'first-result': 1.2, test: 1.3, task: 1.5 };

async function measure(root) {
  // Release 0.6.0 needs the variable for the defaults of today.
  const env = { ...process.env, MUSTER_DEFAULTS: '0.3' };
  const { stdout } = await promisify(execFile)(process.execPath, [join(root, 'bench/in-memory.cjs')], { env });
  return JSON.parse(stdout);
}

async function memory() {
  const ours = [];
  const theirs = [];
  for (let round = 0; round < ROUNDS; round++) {
    ours.push(await measure(join(__dirname, '../..')));
    theirs.push(await measure(releaseRoot(RELEASE)));
  }
  return Object.entries(TARGETS).map(([name, target]) =>
    compared({
      figure: `memory-${name}`,
      unit: 'ms CPU',
      muster: ours.map((round) => round[name]),
      raw: theirs.map((round) => round[name]),
      target,
      better: 'lower',
      of: RELEASE,
      others: 0,
    }),
  );
}

module.exports = { memory };
