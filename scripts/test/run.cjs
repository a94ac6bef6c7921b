// Runs Jest, and returns the result of each test file.
const { spawnSync } = require('node:child_process');
const { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join, relative } = require('node:path');
const { stripVTControlCharacters } = require('node:util');
const { HEAP_FLAGS } = require('../../test/support/runner/heap.cjs');
const { root, run } = require('../install/prepare.cjs');

const JEST = join(root, 'node_modules/jest/bin/jest.js');
const MAX_REASON_CHARS = 300;
/** In place of a file name, for a failure outside the test files. */
const JEST_ITSELF = 'Jest';
/** test/support/skip.ts adds it to the title. */
const SKIP_REASON = /\[skipped: (.+?)\]/s;

/** Whether these arguments of Jest select a file of the project. */
function selectsFiles(args, project) {
  const { stdout } = spawnSync(process.execPath, [JEST, ...args, '--listTests', `--selectProjects=${project}`], {
    cwd: root,
  });
  return String(stdout).includes('.test.ts');
}

/** `args` go to Jest. `variables` are added to the environment. */
function runTests(args, variables = {}) {
  const directory = mkdtempSync(join(tmpdir(), 'muster-report-'));
  const [report, cpuLog] = ['jest.json', 'cpu.log'].map((name) => join(directory, name));
  try {
    writeFileSync(cpuLog, '');
    const env = { ...process.env, ...variables, MUSTER_TEST_CPU_LOG: cpuLog };
    const code = run(process.execPath, [...HEAP_FLAGS, JEST, '--json', `--outputFile=${report}`, ...args], { env });
    // There is no report if Jest ended early. Its exit code may still be 0, as when a global hook never settles.
    const { testResults = [] } = existsSync(report) ? JSON.parse(readFileSync(report, 'utf8')) : {};
    const cpuTimes = readCpuTimes(cpuLog);
    const files = testResults.map((result) => ({
      ...fileResult(result),
      cpuSeconds: cpuTimes.get(result.name)?.shift() ?? 0,
    }));
    const hasOutcome = ({ passed, skipped }) =>
      passed > 0 || (skipped.length > 0 && skipped.every((title) => SKIP_REASON.test(title)));
    const hasPassed = code === 0 && files.some(hasOutcome);
    if (hasPassed || files.some(({ failed }) => failed.length > 0)) return files;
    const failed = [
      failure(`exit code ${code}`, 'no test ran, or Jest failed outside the tests; see its output above'),
    ];
    return [...files, { name: JEST_ITSELF, seconds: 0, cpuSeconds: 0, passed: 0, skipped: [], failed }];
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** The CPU seconds of each run of each file, by path, from the log of test/support/runner/cpu-time.cjs. */
function readCpuTimes(log) {
  const times = new Map();
  for (const line of readFileSync(log, 'utf8').split('\n').filter(Boolean)) {
    const { path, seconds } = JSON.parse(line);
    times.set(path, [...(times.get(path) ?? []), seconds]);
  }
  return times;
}

/** `reason` is the start of the message, on one line. */
function failure(title, message = '') {
  const [reason] = stripVTControlCharacters(message).split(/\n\s+at /, 1);
  return { title, reason: reason.replace(/\s+/g, ' ').trim().slice(0, MAX_REASON_CHARS) };
}

function fileResult({ name: path, status, message, assertionResults, startTime, endTime }) {
  const failed = assertionResults
    .filter((test) => test.status === 'failed')
    .map((test) => failure(test.fullName, test.failureMessages[0]));
  // A file that could not be loaded has no tests to count, but must count as a failure.
  if (status === 'failed' && failed.length === 0) failed.push(failure('(the file itself)', message));
  const passed = assertionResults.filter((test) => test.status === 'passed').length;
  const skipped = assertionResults
    .filter((test) => !['passed', 'failed'].includes(test.status))
    .map((test) => test.fullName);
  return { name: relative(root, path), seconds: (endTime - startTime) / 1000, passed, skipped, failed };
}

module.exports = { SKIP_REASON, runTests, selectsFiles };
