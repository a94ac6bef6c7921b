// Installs the packages of this folder below .muster/ on first use, so that `npm start` does not need them. There are
// two sets: the versions of the lock file, and the newest ones, which are looked up again each day.
const { createHash } = require('node:crypto');
const { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } = require('node:fs');
const { createRequire } = require('node:module');
const { join } = require('node:path');
const { root, run, say } = require('../../../scripts/install/prepare.cjs');
const { dependencies } = require('./package.json');

const LOCK = readFileSync(join(__dirname, 'package-lock.json'));
const PARENT = join(root, '.muster/tracing-hosts');
const PINNED = join(PARENT, createHash('sha256').update(LOCK).digest('hex').slice(0, 8));
const NEWEST = join(PARENT, `newest-${new Date().toISOString().slice(0, 10)}`);

/** The folder appears last, so that neither an interrupted nor a concurrent installation exposes a partial one. */
function install(folder, files, command) {
  if (existsSync(folder)) return folder;
  say(`Tracing hosts: installing OpenTelemetry's instrumentation and Sentry in ${folder}`);
  mkdirSync(PARENT, { recursive: true });
  const draft = mkdtempSync(join(PARENT, 'draft-'));
  try {
    for (const file of files) copyFileSync(join(__dirname, file), join(draft, file));
    const args = [...command, '--ignore-scripts', '--no-audit', '--no-fund', '--loglevel=error'];
    if (run('npm', args, { cwd: draft, stdio: ['ignore', 2, 2] }) !== 0)
      throw new Error('npm failed for the tracing hosts. Next: read its output above.');
    if (!existsSync(folder)) renameSync(draft, folder);
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
  return folder;
}

const installHosts = () => install(PINNED, ['package.json', 'package-lock.json'], ['ci']);
const installNewestHosts = () =>
  install(NEWEST, ['package.json'], ['install', ...Object.keys(dependencies).map((name) => `${name}@latest`)]);

/** Loads a package of the hosts. They have their own copy of the OpenTelemetry API, as an application may. */
const requireHost = createRequire(join(process.env.TRACING_HOSTS ?? PINNED, 'package.json'));

module.exports = { installHosts, installNewestHosts, requireHost };

if (require.main === module) {
  installHosts();
  installNewestHosts();
}
