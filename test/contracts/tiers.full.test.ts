// The test tiers (docs/internals/testing.md): which files they have, in which order, and how .ci/run adds
// them up.
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { itUnless } from '../support/skip.js';

const { PARTS, selectPart } = require('../../scripts/test/parts.cjs');
const { report } = require('../../scripts/test/report.cjs');
const { keepTimes } = require('../../scripts/test/times.cjs');
const root = resolve(__dirname, '../..');
const temporary = mkdtempSync(join(tmpdir(), 'muster-tiers-'));
afterAll(() => rmSync(temporary, { recursive: true, force: true }));

const file = (name: string, cpuSeconds: number) => ({
  name,
  cpuSeconds,
  seconds: 30,
  passed: 1,
  skipped: [],
  failed: [],
});

/** A folder with these files, and with copies of these files of the checkout. */
function aProject(files: Record<string, string>, copies: readonly string[]): string {
  const folder = mkdtempSync(join(temporary, 'project-'));
  for (const file of copies) cpSync(join(root, file), join(folder, file));
  for (const [file, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, file)), { recursive: true });
    writeFileSync(join(folder, file), text);
  }
  return folder;
}

function selectedFiles(selection: readonly string[]): string[] {
  const args = ['node_modules/jest/bin/jest.js', '--listTests', '--json', ...selection];
  // With all cases, the files of muster/ai run a second time, on the earlier version of the AI SDK.
  const env = { ...process.env, MUSTER_TEST_CASES: 'few' };
  return JSON.parse(execFileSync(process.execPath, args, { cwd: root, env, encoding: 'utf8', stdio: 'pipe' }));
}

it('every test file is in exactly one part of test:full', () => {
  const all = ['src', 'test'].flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
      .filter((file) => /\.(test|spec)\.[cm]?[jt]sx?$/.test(file))
      .map((file) => join(root, folder, file)),
  );
  const inParts = Object.entries(PARTS).flatMap(([name, part]) =>
    name === 'system' ? [] : selectedFiles(selectPart(part)),
  );
  expect(inParts.sort()).toEqual(all.sort());
});

it('the seed decides the order of the files', () => {
  const order = (seed: number) => selectedFiles(['--selectProjects=unit', `--seed=${seed}`]);
  const [first, again, other] = [order(1), order(1), order(2)];
  expect(again).toEqual(first);
  expect(other).not.toEqual(first);
});

describe('test:full', () => {
  const full = (word: string) =>
    spawnSync(process.execPath, ['scripts/test.cjs', 'full', word], { cwd: root, encoding: 'utf8' });

  it('lists its parts', () => {
    const { status, stdout } = full('--list');
    expect([status, stdout.match(/(?<=^ +)\w+/gm)]).toEqual([0, Object.keys(PARTS)]);
  });

  it('ends with a total if it cannot prepare the run', () => {
    expect(full('caos').stdout).toMatch(/FAILED Preparation\n0 passed, 1 failed\n$/);
  });

  it('refuses an unknown part', () => {
    expect(full('caos')).toMatchObject({ status: 1, stderr: expect.stringMatching(/no part 'caos'.* chaos /s) });
  });
});

describe('a file that fails', () => {
  const FAILS_ONCE = `it('fails once', () => {
    const fs = require('node:fs');
    const hasRun = fs.existsSync('has-run');
    fs.writeFileSync('has-run', '');
    expect(hasRun).toBe(true);
  });`;

  function lastLines(config = {}, more = {}): string[] {
    const files = {
      'package.json': JSON.stringify({ jest: { transform: {}, ...config } }),
      'a.test.js': `${FAILS_ONCE} it('always fails', () => expect(1).toBe(2));`,
      ...more,
    };
    const cwd = aProject(files, [
      'scripts/test/run.cjs',
      'test/support/runner/heap.cjs',
      'scripts/install/prepare.cjs',
    ]);
    symlinkSync(join(root, 'node_modules'), join(cwd, 'node_modules'));
    const call = "require('./scripts/test/run.cjs').runTests([])";
    const { stdout } = spawnSync(process.execPath, ['-p', `JSON.stringify(${call})`], { cwd, encoding: 'utf8' });
    const { text } = report({ files: JSON.parse(stdout.trim().split('\n').at(-1)!) });
    return text.trim().replace(/ - .*/g, '').split('\n');
  }

  it('is not rerun', () => {
    expect(lastLines()).toEqual([
      'FAILED a.test.js: fails once',
      'FAILED a.test.js: always fails',
      '0 passed, 2 failed',
    ]);
  });

  it('by crashing its worker is not rerun either', () => {
    const config = { workerIdleMemoryLimit: '1GB', testEnvironment: join(root, 'test/support/environment.cjs') };
    const test = `if (!require('node:fs').existsSync('has-run')) afterAll(() => process.exit(1)); ${FAILS_ONCE}`;
    expect(lastLines(config, { 'a.test.js': test })).toEqual([
      'FAILED a.test.js: (the file itself)',
      '0 passed, 1 failed',
    ]);
  });

  it('is not confused with one that runs in two projects', () => {
    const project = { transform: {}, testEnvironment: join(root, 'test/support/environment.cjs') };
    const projects = ['one', 'two'].map((displayName) => ({ ...project, displayName }));
    const config = { projects, workerIdleMemoryLimit: '1GB' };
    expect(lastLines(config, { 'a.test.js': "it('passes', () => {});" }).at(-1)).toBe('2 passed, 0 failed');
  });

  it('fails the run even if Jest exits with 0 before it has reported', () => {
    const files = { 'hang.js': 'module.exports = () => new Promise(() => {});' };
    expect(lastLines({ globalTeardown: './hang.js' }, files)).toEqual([
      'FAILED Jest: exit code 0',
      '0 passed, 1 failed',
    ]);
  });
});

describe('the result of a file', () => {
  function resultOf(test: string, variables = {}) {
    const jest = { testRunner: join(root, 'test/support/runner/index.cjs'), transform: {} };
    const files = { 'package.json': JSON.stringify({ jest }), 'a.test.js': test };
    const cwd = aProject(files, [
      'scripts/test/run.cjs',
      'test/support/runner/heap.cjs',
      'scripts/install/prepare.cjs',
      'test/support/skip.ts',
    ]);
    symlinkSync(join(root, 'node_modules'), join(cwd, 'node_modules'));
    const args = ['-p', "JSON.stringify(require('./scripts/test/run.cjs').runTests([]).at(-1))"];
    const env = { ...process.env, CI: '', MUSTER_TEST_CI: '', ...variables };
    const { stdout } = spawnSync(process.execPath, args, { cwd, env, encoding: 'utf8' });
    return JSON.parse(stdout.trim().split('\n').at(-1)!);
  }

  const NEEDS_PROGRAM = `const { describeUnless, itUnless, missingProgram } = require('./test/support/skip.ts');
    describeUnless(missingProgram('Chromium', false))('a page', () => it('opens', () => {}));
    itUnless('needs root').each([1, 2])('row %i', () => {});
    itUnless(missingProgram('Node', true))('runs', () => {});`;

  it('has the reason for each skipped test', () => {
    expect(
      report({ files: [resultOf(NEEDS_PROGRAM)] })
        .text.trim()
        .split('\n'),
    ).toEqual([
      'SKIPPED 1 in a.test.js: Chromium is not installed',
      'SKIPPED 2 in a.test.js: needs root',
      '1 passed, 0 failed',
    ]);
  });

  it('fails the run if no test ran, unless each was skipped with a reason', () => {
    const skipped = "require('./test/support/skip.ts').itUnless('needs root')('builds', () => {});";
    expect(resultOf(skipped)).toMatchObject({ name: 'a.test.js', failed: [] });
    expect(resultOf("it.skip('builds', () => {});")).toMatchObject({
      name: 'Jest',
      failed: [{ title: 'exit code 0' }],
    });
  });

  it('is a failure in CI if a program is missing', () => {
    const { failed } = resultOf(NEEDS_PROGRAM, { MUSTER_TEST_CI: '1' });
    expect(failed).toMatchObject([{ reason: expect.stringContaining('Chromium is not installed') }]);
  });

  itUnless(process.platform !== 'linux' && 'needs Linux')('includes the CPU time of child processes', () => {
    const busy = 'while (process.cpuUsage().user + process.cpuUsage().system < 2e6);';
    const test = `it('waits', () => void require('node:child_process').execFileSync(process.execPath, ['-e', '${busy}']));`;
    expect(resultOf(test).cpuSeconds).toBeGreaterThan(1.9);
  });
});

describe('the files of one worker', () => {
  function run(files: Record<string, string>) {
    const jest = {
      testRunner: join(root, 'test/support/runner/index.cjs'),
      testEnvironment: join(root, 'test/support/environment.cjs'),
      transform: {},
    };
    const cwd = aProject({ 'package.json': JSON.stringify({ jest }), ...files }, []);
    const args = [join(root, 'node_modules/jest/bin/jest.js'), '--runInBand', '--json'];
    const { testResults } = JSON.parse(spawnSync(process.execPath, args, { cwd, encoding: 'utf8' }).stdout);
    return Object.fromEntries(
      testResults.map(({ name, message }: Record<string, string>) => [basename(name!), message]),
    );
  }

  it('share packages, but no test module, variable, working directory, spy or timeout', () => {
    const test = `const [shared, own] = [require('counter'), require('./own.js')];
      it('finds a clean process', async () => {
        require('node:fs').appendFileSync(__dirname + '/loads', String(++shared.loads));
        expect([++own.loads, process.env.LEFT, process.cwd()]).toEqual([1, undefined, __dirname]);
        expect(Math.random()).toBeLessThan(1);
        process.env.LEFT = 'over';
        process.chdir('/');
        jest.spyOn(Math, 'random').mockReturnValue(2);
        await new Promise((resolve) => setTimeout(resolve, 20));
        jest.setTimeout(1);
        expect(require('node:fs').readFileSync(__dirname + '/loads', 'utf8')).toMatch(/^12?$/);
      });`;
    const counter = 'exports.loads = 0;';
    const files = { 'node_modules/counter/index.js': counter, 'own.js': counter, 'a.test.js': test, 'b.test.js': test };
    expect(run(files)).toEqual({ 'a.test.js': '', 'b.test.js': '' });
  });

  it('leave no listener for rejections', () => {
    const counts = join(aProject({}, []), 'counts');
    const test = `it('listens', () => {
      const events = ['unhandledRejection', 'rejectionHandled'];
      for (const event of events) process.on(event, () => {});
      const count = () => events.map((event) => process.listenerCount(event)).join();
      process.once('exit', () => require('node:fs').writeFileSync(${JSON.stringify(counts)}, count()));
    });`;
    expect(run({ 'a.test.js': test })).toEqual({ 'a.test.js': '' });
    expect(readFileSync(counts, 'utf8')).toBe('0,0');
  });

  it('fail as in the sandbox, and name the line of their source', () => {
    const files = {
      'line.test.ts': "type A = 1;\n\n\nit('fails', () => expect(1 as A).toBe(2));",
      'load.test.js': "throw new Error('not loaded');",
      'slow.test.js': "jest.setTimeout(5); it('hangs', () => new Promise(() => {}));",
      'lost.test.js': "it('rejects', (done) => { Promise.reject(new Error('unhandled')); setTimeout(done, 20); });",
      'timers.full.test.js': "it('needs the sandbox', () => jest.useFakeTimers());",
      'isolated.test.js': "/** @isolated */ it('has the sandbox', () => void jest.useFakeTimers());",
    };
    expect(run(files)).toEqual({
      'line.test.ts': expect.stringContaining('line.test.ts:4:'),
      'load.test.js': expect.stringContaining('not loaded'),
      'slow.test.js': expect.stringContaining('Exceeded timeout of 5 ms'),
      'lost.test.js': expect.stringContaining('unhandled'),
      'timers.full.test.js': expect.stringContaining('add @isolated'),
      'isolated.test.js': '',
    });
  });
});

it('prints the costliest files and the seed, and keeps the latest time of every file', () => {
  const files = [file('a', 1), file('b', 20)];
  expect(report({ files, settings: { MUSTER_TEST_ORDER: '7', MUSTER_TEST_SEED: undefined } }).text).toMatch(
    /20\.0 s CPU.* b\n +1\.0 s CPU.* a\n\n.*MUSTER_TEST_ORDER=7\n2 passed, 0 failed\n$/,
  );
  const path = join(temporary, 'times.txt');
  keepTimes(files, path);
  keepTimes([file('b', 3)], path);
  expect(readFileSync(path, 'utf8')).toBe('    3.0 s CPU    30.0 s elapsed  b\n    1.0 s CPU    30.0 s elapsed  a\n');
});

it('prints the time per folder', () => {
  const files = [file('test/a/one', 4), file('test/b/two', 2), file('test/b/nested/three', 3)];
  expect(report({ files }).text).toMatch(
    /Time per folder.*\n +5\.0 s CPU +60\.0 s.* test\/b\n +4\.0 s CPU.* test\/a\n\n/,
  );
});

it('.ci/run repeats the failures and the seed of both tiers before the total', () => {
  const scripts = {
    test: 'echo FAILED a: $MUSTER_TEST_ORDER; echo 3 passed, 1 failed; exit 1',
    'test:integration': 'echo FAILED b: $MUSTER_TEST_ORDER; echo 4 passed, 1 failed; exit 1',
  };
  const folder = aProject({ 'package.json': JSON.stringify({ scripts }) }, ['.ci/run']);
  const env = { ...process.env, MUSTER_TEST_ORDER: '' };
  const { stdout } = spawnSync(join(folder, '.ci/run'), { env, encoding: 'utf8' });
  expect(stdout).toMatch(/\nFAILED a: (\d+)\nFAILED b: \1\n.* MUSTER_TEST_ORDER=\1\n7 passed, 2 failed\n$/);
});

it.each([
  ['both tiers pass', 'echo 3 passed, 0 failed', 'echo 4 passed, 0 failed', '7 passed, 0 failed', 0],
  ['the fast tier fails', 'echo 3 passed, 2 failed; exit 1', 'echo 4 passed, 0 failed', '7 passed, 2 failed', 1],
  ['the integration tier fails', 'echo 3 passed, 0 failed', 'echo 4 passed, 1 failed; exit 1', '7 passed, 1 failed', 1],
  ['a tier ends without counts', 'echo crashed', 'echo 4 passed, 0 failed', '4 passed, 1 failed', 1],
])('.ci/run ends with the total if %s', (_, fast, slow, total, code) => {
  const folder = aProject({ 'package.json': JSON.stringify({ scripts: { test: fast, 'test:integration': slow } }) }, [
    '.ci/run',
  ]);
  const { stdout, status } = spawnSync(join(folder, '.ci/run'), { encoding: 'utf8' });
  expect([stdout.trimEnd().split('\n').at(-1), status]).toEqual([total, code]);
});
