// Runs jest and counts its results. If a few test files fail in a whole run, they run once more, one at a time: a test that waits for real servers
// and processes may fail for want of CPU time while six files share two cores. What fails again has failed; the others are listed.
const { existsSync, mkdtempSync, readFileSync, rmSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join, relative } = require('node:path');
const { root, run, say } = require('./prepare.cjs');

/** If more files fail, the reason is not a lack of CPU time. */
const MOST_REPEATED = 10;

/**
 * For jest and its workers. V8 optimises less code that hardly runs again, and collects garbage less often: a sixth less CPU time for tests that
 * need no servers.
 */
const V8_FLAGS = [
  '--interrupt-budget=400000',
  '--min-semi-space-size=32',
  '--max-semi-space-size=32',
  '--initial-old-space-size=400',
];

/** Whether these arguments of jest name no test files. */
const isWholeRun = (args) => args.every((arg) => arg.startsWith('--'));

/** `args`: those of jest. Resolves to the numbers of tests. */
function runTests(args) {
  const first = runJest(args);
  const failed = first.files.filter((file) => file.failed.length > 0);
  if (!isWholeRun(args) || failed.length === 0 || failed.length > MOST_REPEATED) return sum(first);

  say(`\nTest files that failed: ${failed.length}. They run once more, one at a time.`);
  // A test that fails may leave a connection open, which would keep jest from ending.
  const second = runJest([
    '--runInBand',
    '--forceExit',
    ...args,
    '--runTestsByPath',
    ...failed.map(({ path }) => path),
  ]);
  const ranAgain = new Set(second.files.map(({ path }) => path));
  const failedAgain = new Set(second.files.flatMap((file) => file.failed));
  const repeated = failed.filter(({ path }) => ranAgain.has(path));
  const unstable = repeated.flatMap((file) => file.failed).filter((test) => !failedAgain.has(test));
  if (unstable.length > 0) say(`\nFailed beside other tests, and passed alone:\n${unstable.join('\n')}`);
  return sum({ ...second, files: [...first.files.filter(({ path }) => !ranAgain.has(path)), ...second.files] });
}

function runJest(args) {
  const directory = mkdtempSync(join(tmpdir(), 'muster-report-'));
  const report = join(directory, 'jest.json');
  try {
    const jest = join(root, 'node_modules/jest/bin/jest.js');
    const code = run(process.execPath, [...V8_FLAGS, jest, '--json', `--outputFile=${report}`, ...args]);
    // No report: jest ended before it could write one (a setup that threw, say).
    const { testResults } = existsSync(report) ? JSON.parse(readFileSync(report, 'utf8')) : { testResults: [] };
    return { code, files: testResults.map(resultOf) };
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

function resultOf({ name: path, status, assertionResults }) {
  const title = relative(root, path);
  const failed = assertionResults
    .filter((test) => test.status === 'failed')
    .map((test) => `${title}: ${test.fullName}`);
  // A file that could not be loaded has no tests to count, yet must not go unseen.
  if (status === 'failed' && failed.length === 0) failed.push(title);
  const passed = assertionResults.filter((test) => test.status === 'passed').length;
  const skipped = assertionResults.filter((test) => !['passed', 'failed'].includes(test.status)).length;
  return { path, passed, failed, skipped };
}

function sum({ code, files }) {
  const total = { passed: 0, failed: 0, skipped: 0 };
  for (const file of files) {
    total.passed += file.passed;
    total.failed += file.failed.length;
    total.skipped += file.skipped;
  }
  // jest may fail although every test passed.
  if (total.failed === 0 && code !== 0) total.failed = 1;
  return total;
}

module.exports = { isWholeRun, runTests };
