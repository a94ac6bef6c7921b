// The test commands (docs/internals/testing.md). They work in a fresh clone on a bare machine, continue after a failure
// so that one run shows everything, and end with the line `N passed, N failed`. The first argument names the command.
// `full` then takes names of parts, or `--list`. The other arguments go to Jest; a path selects files of any tier.
const { spawn } = require('node:child_process');
const { randomInt } = require('node:crypto');
const { once } = require('node:events');
const { join } = require('node:path');
const { TIERS, WITH_SERVERS } = require('../test/tiers/index.cjs');
const { build, fail, installDependencies, requireNode, root, say } = require('./install/prepare.cjs');
const { runTests, selectsFiles } = require('./test/run.cjs');
const { PARTS, listParts, selectPart, selectProjects } = require('./test/parts.cjs');
const { installPrograms } = require('./install/test-programs.cjs');
const { report } = require('./test/report.cjs');
const { skippedGuards } = require('./test/skips.cjs');
const { keepTimes } = require('./test/times.cjs');

/** The projects of each command other than `full`. */
const COMMANDS = { fast: TIERS.fast, integration: TIERS.ci };
const MAX_SEED = 1_000_000;

/** Several checkers would each process the shared types, and the other steps already occupy the cores. */
const TYPE_CHECK = ['node_modules/typescript/bin/tsc', '--noEmit', '--checkers', '1'];
/** They precede the unit tests. */
const CHECKS = {
  'Type check of the source': [...TYPE_CHECK, '-p', 'tsconfig.build.json'],
  'Type check of the dashboard': [...TYPE_CHECK, '-p', 'src/interfaces/dashboard'],
  Lint: ['scripts/lint.cjs'],
};
const FULL_CHECKS = { ...CHECKS, 'Type check of the tests': TYPE_CHECK };

async function main([name, ...words]) {
  const isFull = name === 'full';
  if (isFull && words.includes('--list')) return console.log(listParts());
  process.once('exit', finishUnprepared);
  const { runs, args } = isFull ? planParts(words) : planTier(COMMANDS[name], words);
  requireNode();
  installDependencies();
  if (isFull) {
    process.env.MUSTER_TEST_SEED ||= String(randomInt(2, MAX_SEED));
    process.env.MUSTER_TEST_CASES ||= 'all';
  }
  const { MUSTER_TEST_SEED, MUSTER_TEST_CASES } = process.env;
  const order = process.env.MUSTER_TEST_ORDER || String(randomInt(2, MAX_SEED));
  const settings = { MUSTER_TEST_ORDER: order, MUSTER_TEST_SEED, MUSTER_TEST_CASES };
  say(`Seed of the order of files: ${order}${MUSTER_TEST_SEED ? `. Seed of random cases: ${MUSTER_TEST_SEED}` : ''}`);

  const { _: paths, testNamePattern } = await require('jest').buildArgv(args);
  const isWhole = paths.length === 0;
  if (!isWhole && args.length < words.length) fail('Parts and paths cannot be combined. Next: name only one kind.');
  const wholeProjects = new Set(isWhole ? runs.flatMap((each) => each.projects) : []);
  const checks = isFull ? FULL_CHECKS : CHECKS;
  const failedSteps = await checkAndBuild(wholeProjects.has('unit') ? checks : undefined);
  const projects = WITH_SERVERS.filter((project) =>
    isWhole ? wholeProjects.has(project) : selectsFiles(args, project),
  );
  const withSystemServers = isWhole && runs.some(({ variables }) => variables?.MUSTER_TEST_SERVERS === 'system');
  failedSteps.push(...(await installPrograms(projects, { withSystemServers })));

  const files = (isWhole ? runs : [{ selection: [] }]).flatMap(({ selection, variables }) =>
    runTests([`--seed=${order}`, ...selection, ...args], variables),
  );
  const isCi = process.env.CI || process.env.MUSTER_TEST_CI;
  if (isCi && testNamePattern === undefined) failedSteps.push(...skippedGuards(files));
  keepTimes(files, join(root, '.muster/test-times.txt'));
  finish({ files, failedSteps, settings, isFiltered: testNamePattern !== undefined });
}

/** Returns the runs of Jest, and the arguments for all of them. */
function planTier(projects, args) {
  return { runs: [{ projects, selection: selectProjects(projects) }], args };
}

/** Like planTier(). The words before the first option or path name parts. Without a name, all parts run. */
function planParts(words) {
  const firstArg = words.findIndex((word) => /^-|[./]/.test(word));
  const names = firstArg < 0 ? words : words.slice(0, firstArg);
  const unknown = names.find((name) => !Object.hasOwn(PARTS, name));
  if (unknown !== undefined)
    fail(`There is no part '${unknown}'. Next: give a path below test/, or one of these parts:\n${listParts()}`);
  const runs = Object.entries(PARTS)
    .filter(([name]) => names.length === 0 || names.includes(name))
    .map(([, part]) => ({ ...part, selection: selectPart(part) }));
  return { runs, args: words.slice(names.length) };
}

/** Runs the checks beside the build. Resolves to the titles of the steps that failed. */
async function checkAndBuild(checks) {
  const pending = Object.entries(checks ?? {}).map(([title, command]) => check(title, command));
  const isBuilt = build({ always: checks !== undefined }) === 0;
  return [...(await Promise.all(pending)).flat(), ...(isBuilt ? [] : ['Build'])];
}

/** Runs a Node program. Resolves to its title if it has failed. */
async function check(title, command) {
  const [code] = await once(spawn(process.execPath, command, { cwd: root, stdio: 'inherit' }), 'exit');
  say(`${title}: ${code === 0 ? 'ok' : 'FAILED'}`);
  return code === 0 ? [] : [title];
}

/** A step that cannot continue, such as a failed installation, prints its reason and exits. */
function finishUnprepared() {
  finish({ files: [], failedSteps: ['Preparation'] });
}

function finish(results) {
  process.off('exit', finishUnprepared);
  const { text, failed } = report(results);
  process.stdout.write(text);
  process.exitCode = failed === 0 ? 0 : 1;
}

main(process.argv.slice(2)).catch((error) => {
  say(error.stack);
  finish({ files: [], failedSteps: ['Test runner'] });
});
