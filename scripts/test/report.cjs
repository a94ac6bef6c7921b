// Summarizes the results of run.cjs. The most important lines come last, because CI may keep only the end of a
// log. .ci/run reads the lines that start with FAILED, and the total.
const { skipLines } = require('./skips.cjs');
const { folderTimes, timeLines } = require('./times.cjs');

const COSTLIEST_FILES = 20;

/**
 * Returns the summary, and the number of failures. `settings`: the variables that repeat the run. `isFiltered`: the tests
 * were selected by their titles.
 */
function report({ files, failedSteps = [], settings = {}, isFiltered = false }) {
  const passed = files.reduce((total, file) => total + file.passed, 0);
  const failures = [
    ...failedSteps.map((step) => `FAILED ${step}`),
    ...files.flatMap(({ name, failed }) => failed.map(({ title, reason }) => `FAILED ${name}: ${title} - ${reason}`)),
  ];
  const costliest = timeLines(files).slice(0, COSTLIEST_FILES);
  const folders = timeLines(folderTimes(files));
  const assignments = Object.entries(settings).flatMap(([name, value]) => (value ? `${name}=${value}` : []));
  const failed = failures.length;
  const lines = [
    ...(costliest.length > 1 ? ['Files with the most CPU time:', ...costliest, ''] : []),
    ...(folders.length > 1 ? ['Time per folder (files run concurrently):', ...folders, ''] : []),
    ...files.flatMap((file) => skipLines(file, { isFiltered })),
    ...failures,
    ...(assignments.length > 0 ? [`To repeat this run, set ${assignments.join(' ')}`] : []),
    `${passed} passed, ${failed} failed`,
  ];
  return { text: `\n${lines.join('\n')}\n`, failed };
}

module.exports = { report };
