// Sends the new work of each pool to its `release`, in the setup Job.
//
// A release that is the newest of its pool stays as it is, so an upgrade ends no canary and undoes no
// `muster release rollback`. A release that Muster does not know yet becomes the newest when its first pod joins.
const { execFileSync } = require('node:child_process');

const ACTOR = 'helm-chart';
const NEVER_STARTED = 'it was replaced before its first pod started';
const pools = JSON.parse(process.env.SETUP_POOLS);

function muster(...args) {
  console.log(JSON.stringify({ level: 'info', time: new Date(), component: 'setup', msg: `muster release ${args.join(' ')}` }));
  const options = { env: { ...process.env, MUSTER_ACTOR: ACTOR }, stdio: ['ignore', 'pipe', 'inherit'] };
  return JSON.parse(execFileSync('muster', ['release', ...args, '--json'], options));
}

/** Services may use the same names for their releases, so a capability identifies the service. */
const sharedCapability = (pool, { capabilities }) => capabilities.find((name) => pool.capabilities.includes(name));
const poolsOf = (service) => pools.filter((pool) => sharedCapability(pool, service) !== undefined);

/** Also true of a release that has left the values, as after `helm rollback`, but not of a canary that has yet to come. */
function isReplacedIn(pool, service) {
  if (pool.old.includes(service.name)) return true;
  const isListed = poolsOf(service).some(({ release, old }) => [release, ...old].includes(service.name));
  return !isListed && (service.percent === 100 || service.rolled_back !== undefined);
}

/** Otherwise an old release whose first pod starts late would become the newest. */
function rollBackUnstarted(pool, known) {
  const wanted = poolsOf(pool).map(({ release }) => release);
  for (const name of pool.old) {
    if (name === '' || wanted.includes(name) || known.some((service) => service.name === name)) continue;
    // Only a promotion creates the record of a release.
    muster('promote', name, '--capability', pool.capabilities[0], '--percent', '0');
    muster('rollback', name, '--capability', pool.capabilities[0], '--reason', NEVER_STARTED);
  }
}

const services = muster('list').items.flatMap((release) => release.services ?? release);

for (const pool of pools) {
  const own = services.filter((service) => poolsOf(service).includes(pool));
  const replaced = own.filter((service) => isReplacedIn(pool, service));
  const named = (service) => [service.name, '--capability', sharedCapability(pool, service)];
  for (const service of own.filter(({ name }) => name === pool.release)) {
    const isOutranked = replaced.some((old) => old.rank > service.rank && old.rolled_back?.reason !== NEVER_STARTED);
    if (isOutranked || service.rolled_back?.by === ACTOR) muster('promote', ...named(service));
  }
  // If no release has started, the old one may be the only one that works.
  if (own.length > 0 || pool.release === '') rollBackUnstarted(pool, own);
  if (pool.release !== '') continue;
  // The current release comes last, so that it keeps the new work until a pod without a release is ready.
  for (const service of replaced.toSorted((a, b) => a.percent - b.percent || a.rank - b.rank))
    if (service.percent > 0 && !poolsOf(service).some(({ release }) => release === service.name))
      muster('rollback', ...named(service), '--reason', 'its pool no longer has a release');
}
