// Runs Jest and counts its results.
const { spawnSync } = require('node:child_process');
const { existsSync, mkdtempSync, readFileSync, rmSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join, relative } = require('node:path');
const { stripVTControlCharacters } = require('node:util');
const { root, run, say } = require('./prepare.cjs');

const JEST = join(root, 'node_modules/jest/bin/jest.js');
/** If more files fail, the cause is not a lack of CPU time. */
const MAX_RERUN_FILES = 5;
const MAX_REASON_CHARS = 300;

/**
 * Returns the numbers of passed, failed and skipped tests, and prints the names of the failed ones. `args` go to Jest.
 * `mayRerun`: failed files run once more, one at a time, and only their second result counts.
 */
function runTests(args, { mayRerun = false } = {}) {
  const first = runJest(args);
  const failed = first.files.filter((file) => file.failed.length > 0);
  if (!mayRerun || failed.length === 0 || failed.length > MAX_RERUN_FILES) return summarize(first);

  say(`\nRerunning the files that failed, one at a time:\n${failed.map(({ name }) => `  ${name}`).join('\n')}`);
  // A failed test may leave a connection open, which would keep Jest from exiting.
  const second = runJest([
    '--runInBand',
    '--forceExit',
    ...args,
    '--runTestsByPath',
    ...failed.map(({ name }) => name),
  ]);
  const rerun = new Map(second.files.map((file) => [file.name, file]));
  say('\nReran once:');
  for (const { name, failed: tests } of failed) {
    say(`  ${name}: ${rerun.get(name)?.failed.length === 0 ? 'UNSTABLE, passed on the rerun' : 'failed again'}`);
    for (const test of tests) say(`    first run: ${test}`);
  }
  return summarize({ code: second.code, files: first.files.map((file) => rerun.get(file.name) ?? file) });
}

/** Whether these arguments of Jest select a file of the slow tier. */
function selectsSlowFiles(args) {
  const { stdout } = spawnSync(process.execPath, [JEST, ...args, '--listTests', '--selectProjects=slow'], {
    cwd: root,
  });
  return String(stdout).includes('.test.ts');
}

function runJest(args) {
  const directory = mkdtempSync(join(tmpdir(), 'muster-report-'));
  const report = join(directory, 'jest.json');
  try {
    const code = run(process.execPath, [JEST, '--json', `--outputFile=${report}`, ...args]);
    // There is no report if Jest ended early, for example because the global setup threw.
    const { testResults } = existsSync(report) ? JSON.parse(readFileSync(report, 'utf8')) : { testResults: [] };
    return { code, files: testResults.map(resultOf) };
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** The name of a failure with the start of its message, on one line, because CI may keep only the end of its log. */
function withReason(name, message = '') {
  const [reason] = stripVTControlCharacters(message).split(/\n\s+at /, 1);
  return `${name} - ${reason.replace(/\s+/g, ' ').trim().slice(0, MAX_REASON_CHARS)}`;
}

function resultOf({ name: path, status, message, assertionResults }) {
  const failed = assertionResults
    .filter((test) => test.status === 'failed')
    .map((test) => withReason(test.fullName, test.failureMessages[0]));
  // A file that could not be loaded has no tests to count, but must count as a failure.
  if (status === 'failed' && failed.length === 0) failed.push(withReason('(the file itself)', message));
  const passed = assertionResults.filter((test) => test.status === 'passed').length;
  const skipped = assertionResults.filter((test) => !['passed', 'failed'].includes(test.status)).length;
  return { name: relative(root, path), passed, failed, skipped };
}

function summarize({ code, files }) {
  const total = { passed: 0, failed: 0, skipped: 0 };
  for (const file of files) {
    total.passed += file.passed;
    total.failed += file.failed.length;
    total.skipped += file.skipped;
    for (const test of file.failed) process.stdout.write(`FAILED ${file.name}: ${test}\n`);
  }
  // Jest may fail although every test passed.
  if (total.failed === 0 && code !== 0) total.failed = 1;
  return total;
}

module.exports = { runTests, selectsSlowFiles };
