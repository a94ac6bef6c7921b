// `npm test`: type check, lint, build and the fast tier of tests. `npm run test:slow` (--slow): build and the slow
// tier. Both work in a fresh clone on a bare machine. They continue after a failure, so that one run shows everything,
// and end with the line `N passed, N failed`. Arguments go to Jest; a path selects files of either tier.
const { join } = require('node:path');
const { build, installDependencies, requireNode, root, run, say } = require('./prepare.cjs');
const { runTests, selectsSlowFiles } = require('./run-tests.cjs');

// Debian packages. Tests that need a missing one are skipped, so a failed installation does not fail the run.
const FAST_PACKAGES = ['postgresql'];
const ALL_PACKAGES = [...FAST_PACKAGES, 'python3-pika', 'amqp-tools', 'chromium-headless-shell'];

const CHECKS = {
  'Type check': ['typescript/bin/tsc', '--noEmit'],
  'Type check of the dashboard': ['typescript/bin/tsc', '--noEmit', '-p', 'src/dashboard'],
  Lint: ['@biomejs/biome/bin/biome', 'check', '.'],
};

async function main() {
  const isSlow = process.argv[2] === '--slow';
  const args = process.argv.slice(isSlow ? 3 : 2);
  const isWholeTier = args.every((arg) => arg.startsWith('-'));
  requireNode();
  installDependencies();
  const needsSlowTools = isWholeTier ? isSlow : selectsSlowFiles(args);

  const failedSteps = [];
  if (!isSlow)
    for (const [title, command] of Object.entries(CHECKS)) if (!check(title, command)) failedSteps.push(title);
  if (build({ always: true }) !== 0) failedSteps.push('Build');
  // Before Jest starts, because apt-get can take longer than any test may. From the sources, because the build may have
  // failed.
  require('../test/support/register.cjs');
  await installPackages(needsSlowTools ? ALL_PACKAGES : FAST_PACKAGES);
  if (!(await findServers())) failedSteps.push('Servers');
  if (needsSlowTools) run(process.execPath, ['scripts/deploy-tools.cjs']);
  if (needsSlowTools) run(process.execPath, ['scripts/python-tools.cjs']);

  const tier = isWholeTier ? [`--selectProjects=${isSlow ? 'slow' : 'fast'}`] : [];
  const { passed, failed, skipped } = runTests([...tier, ...args], { mayRerun: isSlow && isWholeTier });
  if (skipped > 0) say(`Skipped tests: ${skipped}`);
  if (failedSteps.length > 0) say(`Failed steps: ${failedSteps.join(', ')}`);
  finish(passed, failed + failedSteps.length);
}

/** Runs a package's program, and returns whether it succeeded. */
function check(title, [program, ...args]) {
  const isOk = run(process.execPath, [join(root, 'node_modules', program), ...args]) === 0;
  say(`${title}: ${isOk ? 'ok' : 'FAILED'}`);
  return isOk;
}

async function installPackages(names) {
  const { installPackages: install, mayInstall, missingPackages } = require('../src/local/install.ts');
  if (!mayInstall()) return;
  const missing = missingPackages(names);
  if (missing.length === 0) return;
  await install(missing, { log: say }).catch((error) => say(error.message));
}

/**
 * Finds or installs RabbitMQ and Redis, unless the environment names running ones. Resolves to whether that succeeded.
 */
async function findServers() {
  const { MUSTER_TEST_AMQP_URL: amqp, MUSTER_TEST_REDIS_URL: redis } = process.env;
  const services = [...(amqp ? [] : ['rabbitmq']), ...(redis ? [] : ['redis'])];
  const { findServices } = require('../src/local/find-servers.ts');
  try {
    await findServices({ services, log: say });
    return true;
  } catch (error) {
    say(error.message);
    return false;
  }
}

function finish(passed, failed) {
  process.stdout.write(`\n${passed} passed, ${failed} failed\n`);
  process.exitCode = failed === 0 ? 0 : 1;
}

main().catch((error) => {
  say(error.stack);
  finish(0, 1);
});
