// Summarizes the results of run-tests.cjs. The most important lines come last, because CI may keep only the end of a
// log. .ci/run reads the lines that start with FAILED or UNSTABLE, and the total.
const { existsSync, mkdirSync, readFileSync, writeFileSync } = require('node:fs');
const { dirname, sep } = require('node:path');

const SLOWEST_FILES = 20;

const timeLines = (files) =>
  files
    .toSorted((a, b) => b.seconds - a.seconds)
    .map(({ name, seconds }) => `${seconds.toFixed(1).padStart(7)} s  ${name}`);

/** The total time of the files in each folder directly below test/. */
function folderTimes(files) {
  const totals = new Map();
  for (const { name, seconds } of files) {
    const folder = dirname(name).split(sep).slice(0, 2).join('/');
    totals.set(folder, (totals.get(folder) ?? 0) + seconds);
  }
  return [...totals].map(([name, seconds]) => ({ name, seconds }));
}

/** Returns the summary, and the number of failures. `failsIfUnstable`: a test that passed only when rerun is one. */
function report({ files, failedSteps = [], seed, failsIfUnstable = false }) {
  const passed = files.reduce((total, file) => total + file.passed, 0);
  const skipped = files.flatMap((file) => file.skipped).length;
  const list = (label, field) =>
    files.flatMap((file) => file[field].map(({ title, reason }) => `${label} ${file.name}: ${title} - ${reason}`));
  const failures = [...failedSteps.map((step) => `FAILED ${step}`), ...list('FAILED', 'failed')];
  const slowest = timeLines(files).slice(0, SLOWEST_FILES);
  const folders = timeLines(folderTimes(files));
  const unstable = list('UNSTABLE (passed only when rerun)', 'unstable');
  const rejected = failsIfUnstable ? unstable.length : 0;
  const failed = failures.length + rejected;
  const lines = [
    ...(slowest.length > 1 ? ['Slowest files:', ...slowest, ''] : []),
    ...(folders.length > 1 ? ['Time per folder (files run concurrently):', ...folders, ''] : []),
    ...(skipped > 0 ? [`Skipped tests: ${skipped}`] : []),
    ...failures,
    ...unstable,
    ...(seed ? [`To repeat this run, set MUSTER_TEST_SEED=${seed}`] : []),
    `${passed - rejected} passed, ${failed} failed`,
  ];
  return { text: `\n${lines.join('\n')}\n`, failed };
}

/** Updates a text file with the latest time of each test file, slowest first. */
function keepTimes(files, path) {
  const lines = (existsSync(path) ? readFileSync(path, 'utf8') : '').matchAll(/^ *(\d+\.\d) s {2}(.+)$/gm);
  const times = new Map([...lines].map(([, seconds, name]) => [name, { name, seconds: Number(seconds) }]));
  for (const file of files) if (file.passed > 0) times.set(file.name, file);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, `${timeLines([...times.values()]).join('\n')}\n`);
}

module.exports = { keepTimes, report };
