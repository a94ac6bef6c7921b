// Sends the new work of each pool to its `release`, in the setup Job.
//
// A release that is the newest of its pool stays as it is, so an upgrade ends no canary and undoes no
// `muster release rollback`. A release that Muster does not know yet becomes the newest when its first pod joins.
const { execFileSync } = require('node:child_process');

const ACTOR = 'helm-chart';
const pools = JSON.parse(process.env.SETUP_POOLS);

function muster(...args) {
  console.log('muster release', ...args);
  const options = { env: { ...process.env, MUSTER_ACTOR: ACTOR }, stdio: ['ignore', 'pipe', 'inherit'] };
  return JSON.parse(execFileSync('muster', ['release', ...args, '--json'], options));
}

/** Also true of a release that has left the values, as after `helm rollback`. */
function isReplacedIn(pool, { name, capabilities }) {
  if (pool.old.includes(name)) return true;
  const isListed = pools.some(({ release, old }) => release === name || old.includes(name));
  return !isListed && capabilities.some((capability) => pool.capabilities.includes(capability));
}

/** Newest first. */
const { items: releases } = muster('list');

for (const pool of pools) {
  if (pool.release === '') {
    for (const { name, percent } of releases.filter((each) => isReplacedIn(pool, each)))
      if (percent > 0 && !pools.some(({ release }) => release === name))
        muster('rollback', name, '--reason', 'its pool no longer has a release');
    continue;
  }
  const position = releases.findIndex(({ name }) => name === pool.release);
  if (position < 0) continue;
  const isOutranked = releases.slice(0, position).some((newer) => isReplacedIn(pool, newer));
  if (isOutranked || releases[position].rolled_back?.by === ACTOR) muster('promote', pool.release);
}
