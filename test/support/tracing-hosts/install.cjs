// Installs the packages of this folder below .muster/ on first use, so that `npm start` does not need them. There are
// two sets: the versions of the lock file, and the newest ones, which are looked up again each day.
const { createRequire } = require('node:module');
const { join } = require('node:path');
const { root } = require('../../../scripts/install/prepare.cjs');
const { installPackages, lockDigest } = require('../install-packages.cjs');
const { dependencies } = require('./package.json');

const PARENT = join(root, '.muster/tracing-hosts');
const PINNED = join(PARENT, lockDigest(__dirname));
const NEWEST = join(PARENT, `newest-${new Date().toISOString().slice(0, 10)}`);
const HOSTS = { title: "OpenTelemetry's instrumentation and Sentry", source: __dirname };

const installHosts = () => installPackages({ ...HOSTS, folder: PINNED });
const installNewestHosts = () =>
  installPackages({
    ...HOSTS,
    files: ['package.json'],
    command: ['install', ...Object.keys(dependencies).map((name) => `${name}@latest`)],
    folder: NEWEST,
  });

/** Loads a package of the hosts. They have their own copy of the OpenTelemetry API, as an application may. */
const requireHost = createRequire(join(process.env.TRACING_HOSTS ?? PINNED, 'package.json'));

/**
 * The pinned hosts have an earlier API than the checkout, so neither would see the other. An installed Muster uses the
 * application's copy, and this makes the checkout do the same.
 */
function sharePinnedApi() {
  if (process.env.TRACING_HOSTS !== PINNED) return;
  const api = '@opentelemetry/api';
  requireHost(api);
  require.cache[require.resolve(api)] = require.cache[requireHost.resolve(api)];
}

module.exports = { installHosts, installNewestHosts, requireHost, sharePinnedApi };

if (require.main === module) {
  installHosts();
  installNewestHosts();
}
