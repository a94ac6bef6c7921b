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

/** Services may use the same names for their releases, so a capability identifies the service. */
const sharedCapability = (pool, { capabilities }) => capabilities.find((name) => pool.capabilities.includes(name));
const poolsOf = (service) => pools.filter((pool) => sharedCapability(pool, service) !== undefined);

/** Also true of a release that has left the values, as after `helm rollback`, but not of a canary that has yet to come. */
function isReplacedIn(pool, service) {
  if (pool.old.includes(service.name)) return true;
  const isListed = poolsOf(service).some(({ release, old }) => [release, ...old].includes(service.name));
  return !isListed && (service.percent === 100 || service.rolled_back !== undefined);
}

const services = muster('list').items.flatMap((release) => release.services ?? release);

for (const pool of pools) {
  const own = services.filter((service) => poolsOf(service).includes(pool));
  const replaced = own.filter((service) => isReplacedIn(pool, service));
  const named = (service) => [service.name, '--capability', sharedCapability(pool, service)];
  for (const service of own.filter(({ name }) => name === pool.release)) {
    const isOutranked = replaced.some(({ rank }) => rank > service.rank);
    if (isOutranked || service.rolled_back?.by === ACTOR) muster('promote', ...named(service));
  }
  if (pool.release !== '') continue;
  for (const service of replaced)
    if (service.percent > 0 && !poolsOf(service).some(({ release }) => release === service.name))
      muster('rollback', ...named(service), '--reason', 'its pool no longer has a release');
}
