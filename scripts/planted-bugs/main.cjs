// `npm run test:planted [-- NAMES]`: plants each bug of bugs.cjs and feature-bugs.cjs in a copy of the checkout. A bug is
// caught if its test passes without it, and fails with it.
const { spawn } = require('node:child_process');
const { once } = require('node:events');
const { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const startServers = require('../../test/support/global-setup.cjs');
const stopServers = require('../../test/support/global-teardown.cjs');
const { fail, root } = require('../install/prepare.cjs');

const BUGS = { ...require('./bugs.cjs'), ...require('./feature-bugs.cjs') };
const COPIED = ['src', 'samples', 'test', 'jest.config.cjs', 'package.json'];

async function main(names) {
  const unknown = names.find((name) => !Object.hasOwn(BUGS, name));
  if (unknown !== undefined) fail(`There is no bug '${unknown}'. Next: name one of ${Object.keys(BUGS).join(', ')}.`);
  const copy = copyCheckout();
  try {
    await startServers();
    for (const name of names) {
      const verdict = await judge(copy, BUGS[name]);
      console.log(`${name} ${verdict}: ${BUGS[name].effect}`);
      if (verdict !== 'caught') process.exitCode = 1;
    }
  } finally {
    await stopServers();
    rmSync(copy, { recursive: true });
  }
}

function copyCheckout() {
  const copy = mkdtempSync(join(tmpdir(), 'muster-planted-'));
  for (const name of readdirSync(root)) {
    if (COPIED.includes(name)) cpSync(join(root, name), join(copy, name), { recursive: true });
    else symlinkSync(join(root, name), join(copy, name));
  }
  return copy;
}

async function judge(copy, bug) {
  const control = await runTest(copy, bug);
  if (!control.success || control.numPassedTests === 0) {
    for (const { message } of control.testResults) console.error(message);
    return 'NOT TESTED, because its test does not pass without it';
  }
  const path = join(copy, bug.file);
  const source = readFileSync(path, 'utf8');
  writeFileSync(path, source.split(bug.correct).join(bug.faulty));
  const { numFailedTests } = await runTest(copy, bug);
  writeFileSync(path, source);
  return numFailedTests > 0 ? 'caught' : 'SURVIVED';
}

/** Resolves to Jest's report. */
async function runTest(copy, { test, title }) {
  const report = join(copy, 'report.json');
  rmSync(report, { force: true });
  const selection = ['--runTestsByPath', `test/${test}`, `--testNamePattern=${title}`];
  // A failed test may leave a connection open, which would keep Jest from exiting.
  const options = ['--runInBand', '--forceExit', '--json', `--outputFile=${report}`];
  const jest = spawn(process.execPath, ['node_modules/jest/bin/jest.js', ...options, ...selection], {
    cwd: copy,
    stdio: 'ignore',
  });
  await once(jest, 'exit');
  return JSON.parse(readFileSync(report, 'utf8'));
}

const names = process.argv.slice(2);
main(names.length > 0 ? names : Object.keys(BUGS)).catch((error) => fail(error.stack));
