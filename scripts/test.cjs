// `npm test`: type check, lint, build and every test, against private real brokers, from a fresh clone of a bare machine.
// Goes on after a failure so that one run shows everything; the last line is `N passed, N failed`. Arguments go to jest.
// `npm run test:quick`: types, lint, and the tests that need neither servers nor a build.
const { spawn } = require('node:child_process');
const { once } = require('node:events');
const { existsSync } = require('node:fs');
const { constants, setPriority } = require('node:os');
const { join } = require('node:path');
const { installDependencies, requireNode, root, say } = require('./prepare.cjs');
const { isWholeRun, runTests } = require('./run-tests.cjs');

// AMQP clients in other languages, PostgreSQL, and a browser for the web page. Without them their tests are skipped, so a failure here is none.
const TEST_PACKAGES = ['python3-pika', 'amqp-tools', 'chromium-headless-shell', 'postgresql'];
/** By the variable that names such a server if there is one already. */
const SERVER_PACKAGES = { MUSTER_TEST_AMQP_URL: 'rabbitmq-server', MUSTER_TEST_REDIS_URL: 'redis-server' };

/** Rules, and stores in memory: all tests of one part of src/ that need no servers. */
const QUICK = ['test/(agent|base|client|features)/', '--testPathIgnorePatterns', '[.]live[.]'];

async function main() {
  const [first, ...others] = process.argv.slice(2);
  const isQuick = first === '--quick';
  requireNode();
  // tsc and promtool are Go programs. They collect garbage less often then, and take up to a fifth less time.
  process.env.GOGC ??= '400';
  const installing = isQuick ? [] : [installEarly(), fetchDeployTools()];
  installDependencies();
  // A whole run leaves the cores idle now and then: the checks use that time, and report at the end.
  const isBehind = !isQuick && isWholeRun(process.argv.slice(2));
  const checks = Promise.all(Object.entries(CHECKS).map(([title, words]) => check(title, words, isBehind)));
  const failedSteps = [];
  if (isQuick) process.env.MUSTER_TEST_NO_SERVICES = '1';
  else {
    const building = buildDist();
    await Promise.all(installing);
    failedSteps.push(await prepareServers(), await building);
  }
  if (!isBehind) await checks;

  const { passed, failed, skipped } = runTests(isQuick ? [...QUICK, ...others] : process.argv.slice(2));
  const failedOthers = [...failedSteps, ...(await checks)].filter((title) => title !== undefined);
  const allFailed = failed + failedOthers.length;
  if (failedOthers.length > 0) say(`Failed besides the tests: ${failedOthers.join(', ')}`);
  process.stdout.write(`\n${passed} passed, ${allFailed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}\n`);
  process.exitCode = allFailed === 0 ? 0 : 1;
}

// By default tsc has four checkers, which all look at the types that files share: on few cores they take half as long again.
const TSC = ['typescript/bin/tsc', '--noEmit', '--singleThreaded'];
const TYPES = [
  ...TSC,
  // What was checked is kept: the next check looks at what has changed since.
  ...['--incremental', '--tsBuildInfoFile', 'node_modules/.cache/muster-types.tsbuildinfo'],
];
const PAGE_TYPES = [...TSC, '-p', 'src/page'];
const LINT = ['@biomejs/biome/bin/biome', 'check', '.'];
const CHECKS = { 'Type check': TYPES, 'Type check of the page': PAGE_TYPES, Lint: LINT };

/**
 * Runs a package's program beside the other steps, and shows its output at its end. Resolves to the title if it failed.
 * `isBehind`: with the lowest priority.
 */
async function check(title, [program, ...args], isBehind) {
  const child = spawn(process.execPath, [join(root, 'node_modules', program), ...args], { cwd: root });
  if (isBehind) setPriority(child.pid, constants.priority.PRIORITY_LOW);
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text) => {
      output += text;
    });
  const [code] = await once(child, 'close');
  say(`${title}: ${code === 0 ? 'ok' : 'FAILED'}\n${output}`.trimEnd());
  return code === 0 ? undefined : title;
}

/** Runs a script of this folder, or code, beside the other steps. */
const beside = (...words) => once(spawn(process.execPath, words, { cwd: root, stdio: 'inherit' }), 'close');

async function buildDist() {
  const [code] = await beside('-e', `process.exitCode = require('./scripts/prepare.cjs').build({ always: true })`);
  return code === 0 ? undefined : 'Build';
}

const fetchDeployTools = () => beside('scripts/deploy-tools.cjs');

const packagesNeeded = () => [
  ...Object.keys(SERVER_PACKAGES).flatMap((name) => (process.env[name] ? [] : [SERVER_PACKAGES[name]])),
  ...TEST_PACKAGES,
];

/** On a bare machine: installs Debian's packages while npm installs its own. If that fails, prepareServers() tries again and says why. */
async function installEarly() {
  const isRoot = process.getuid?.() === 0;
  if (!isRoot || !existsSync('/etc/debian_version') || process.env.MUSTER_INSTALL === 'never') return;
  // A server that may be there in another form is left to prepareServers().
  const installMissing = `
    script=$1; shift
    isElsewhere() {
      command -v "$1" || { [ "$1" = rabbitmq-server ] && [ -n "$MUSTER_RABBITMQ_HOME" ]; } || timeout 5 docker info || timeout 5 podman info
    }
    for name; do
      dpkg -s "$name" || case $name in *-server) isElsewhere "$name" ;; *) false ;; esac || missing="$missing $name"
    done >/dev/null 2>&1
    [ -n "$missing" ] || exit
    echo "System: installing$missing with apt-get (as files only: no service is started)" >&2
    # npm takes longer, and can use only one core.
    exec nice sh "$script" $missing >/dev/null 2>&1`;
  const words = ['-c', installMissing, 'install', join(root, 'src/local/install-packages.sh'), ...packagesNeeded()];
  const child = spawn('sh', words, { stdio: ['ignore', 'ignore', 'inherit'] });
  const since = performance.now();
  const report = () => {
    if (child.exitCode === null) say(`System: installing, ${Math.round((performance.now() - since) / 1000)} s so far`);
  };
  // After the events that are due: the child may have ended while npm kept this process busy.
  const progress = setInterval(() => setImmediate(report), 5000);
  await once(child, 'close').finally(() => clearInterval(progress));
}

// Found or installed before jest starts: apt-get can take longer than any test may. By the sources, since dist/ is built meanwhile.
async function prepareServers() {
  const { MUSTER_TEST_AMQP_URL: amqp, MUSTER_TEST_REDIS_URL: redis } = process.env;
  const services = [...(amqp ? [] : ['rabbitmq']), ...(redis ? [] : ['redis'])];
  require('../test/support/register.cjs');
  const { findServices } = require('../src/local/find-servers.ts');
  await installPackages(TEST_PACKAGES);
  try {
    await findServices({ services, log: say });
    return undefined;
  } catch (error) {
    say(error.message);
    return 'Servers';
  }
}

async function installPackages(names) {
  const { installPackages: install, mayInstall, missingPackages } = require('../src/local/install.ts');
  if (!mayInstall()) return;
  const missing = missingPackages(names);
  if (missing.length === 0) return;
  await install(missing, { log: say }).catch((error) => say(error.message));
}

main().catch((error) => {
  process.stderr.write(`${error.stack}\n`);
  process.stdout.write('\n0 passed, 1 failed\n');
  process.exitCode = 1;
});
