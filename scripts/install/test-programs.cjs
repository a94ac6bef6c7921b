// Installs the programs that tests need before Jest starts, because that can take longer than any test may.
const { run, say } = require('./prepare.cjs');
const { selectServers } = require('./servers.cjs');

// Debian packages. The tests that need a missing one fail in CI, and are skipped elsewhere (test/support/skip.ts).
const SMOKE_PACKAGES = ['python3-pika'];
const ALL_PACKAGES = [
  ...SMOKE_PACKAGES,
  'postgresql',
  'amqp-tools',
  'python3-aio-pika',
  'python3-celery',
  'chromium-headless-shell',
  'lua-check',
  'strace',
];

/** `projects`: those of the run that need servers. Resolves to the names of the steps that failed. */
async function installPrograms(projects, { withSystemServers }) {
  if (projects.length === 0) return [];
  // From the sources, because the build may have failed.
  require('../../test/support/register.cjs');
  const needsAll = projects.some((project) => project !== 'smoke');
  await installPackages(needsAll ? ALL_PACKAGES : SMOKE_PACKAGES);
  // If this fails, so does every test that starts Python.
  if (needsAll) run(process.execPath, ['scripts/install/python-tools.cjs']);
  if (needsAll) run(process.execPath, ['test/support/tracing-hosts/install.cjs']);
  if (needsAll) run(process.execPath, ['test/manual/libraries/install.cjs']);
  if (projects.includes('full')) run(process.execPath, ['scripts/install/deploy-tools.cjs']);
  const selected = { ...process.env };
  selectServers(selected);
  for (const env of withSystemServers ? [selected, process.env] : [selected])
    if (!(await findServers(env))) return ['Servers'];
  return [];
}

async function installPackages(names) {
  const { installPackages: install, mayInstall, missingPackages } = require('../../src/interfaces/local/install.ts');
  if (!mayInstall()) return;
  const missing = missingPackages(names);
  if (missing.length === 0) return;
  await install(missing, { log: say }).catch((error) => say(error.message));
}

/** Finds or installs RabbitMQ and Redis, and prints their versions. Resolves to whether that succeeded. */
async function findServers(env) {
  const { findServices } = require('../../src/interfaces/local/find-servers.ts');
  try {
    await findServices({ services: ['rabbitmq', 'redis'], env, log: say });
    return true;
  } catch (error) {
    say(error.message);
    return false;
  }
}

module.exports = { installPrograms };
