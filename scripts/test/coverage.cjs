// `npm run coverage [-- FILES]`: measures the line coverage of src/. Arguments go to Jest. Exits with 1 if a test fails
// or the coverage is too low. Jest measures its own processes, c8 measures the programs that tests start, and the
// report merges both.
const { existsSync, mkdtempSync, readFileSync, rmSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { Report } = require('c8');
const { root, run, say } = require('../install/prepare.cjs');

const MIN_PERCENT = 85;

async function main(directory) {
  const ofJest = join(directory, 'jest');
  const ofPrograms = mkdtempSync(join(directory, 'programs-'));
  const jest = [
    join(root, 'node_modules/jest/bin/jest.js'),
    '--coverage',
    '--coverageProvider=v8',
    '--coverageReporters=json',
    `--coverageDirectory=${ofJest}`,
    '--collectCoverageFrom=src/**/*.ts',
    '--collectCoverageFrom=samples/src/**/*.ts',
    `--testEnvironment=${join(root, 'test/support/coverage-environment.cjs')}`,
  ];
  // MUSTER_DIST_FRESH keeps tests from replacing the build that has source maps.
  const env = { ...process.env, MUSTER_TEST_COVERAGE: ofPrograms, MUSTER_DIST_FRESH: '1' };
  const code = run(process.execPath, [...jest, ...process.argv.slice(2)], { env });

  const report = Report({
    tempDirectory: ofPrograms,
    reportsDirectory: join(root, 'coverage'),
    reporter: ['text-summary', 'html'],
    include: ['src/**/*.ts', 'samples/src/**/*.ts', 'dist/**/*.js'],
    omitRelative: true,
    mergeAsync: true,
  });
  // The report keeps this map, so run() includes what is merged into it.
  const coverage = await report.getCoverageMapFromAllCoverageFiles();
  const jestReport = join(ofJest, 'coverage-final.json');
  if (existsSync(jestReport)) coverage.merge(JSON.parse(readFileSync(jestReport, 'utf8')));
  coverage.filter((file) => ['src', 'samples'].some((folder) => file.startsWith(join(root, folder))));
  await report.run();

  const { pct } = coverage.getCoverageSummary().lines;
  if (code !== 0) say('A test failed: see above.');
  say(`The tests run ${pct} % of the lines of src/; the minimum is ${MIN_PERCENT} %. Details: coverage/index.html`);
  process.exitCode = code === 0 && pct >= MIN_PERCENT ? 0 : 1;
}

const directory = mkdtempSync(join(tmpdir(), 'muster-coverage-'));
main(directory).finally(() => rmSync(directory, { recursive: true, force: true }));
