// The test tiers (docs/internals/testing.md). A tier consists of Jest projects, whose files are listed in files.cjs.
const { FILES, WITH_AI_7 } = require('./files.cjs');
const { GUARANTEES } = require('./guarantees.cjs');
const { storeContracts } = require('./stores.cjs');

/** `npm test` runs the first tier, `.ci/run` the first two, and `npm run test:full` all three. */
const TIERS = {
  fast: ['unit', 'smoke'],
  ci: ['slow-unit', 'ai-7', 'integration'],
  full: ['long', 'extended'],
};
const WITH_SERVERS = ['smoke', 'integration', 'long', 'extended'];

/** The source of a regular expression for the start of a path below test/. */
const patternOf = (entries) => `(?:${entries.join('|').replaceAll('.', '\\.').replaceAll('*', '.*')})`;

const matches = (entries, file) => new RegExp(`^${patternOf(entries)}`).test(file);

/** `file` is below test/. */
const projectOf = (file) => Object.keys(FILES).find((project) => matches(FILES[project], file));

/** The patterns of the files that a project does not have. */
function ignoredBy(project) {
  if (project === 'ai-7') {
    const repeated = process.env.MUSTER_TEST_CASES === 'all' ? WITH_AI_7.all : WITH_AI_7.few;
    const excluded = [...WITH_AI_7.never, ...WITH_SERVERS.flatMap((other) => FILES[other])];
    return [`(?!${patternOf(repeated)})`, patternOf(excluded)];
  }
  const earlier = Object.values(FILES).slice(0, Object.keys(FILES).indexOf(project));
  return [`(?!${patternOf(FILES[project])})`, ...earlier.map(patternOf)];
}

/** Whether a file below test/ guards a guarantee or the contract of a store. */
const isGuard = (file) => matches([...Object.values(GUARANTEES).flat(), ...Object.values(storeContracts())], file);

/** Whether CI may skip tests of a file, by its path in the checkout. Those in upgrade/ leave earlier releases to the full run. */
function maySkip(path) {
  const file = path.replace(/^test\//, '');
  return !isGuard(file) || file.startsWith('upgrade/');
}

/**
 * Whether a failed file may run again, by its path in the checkout. A rerun has less load, and so hides races. That is
 * not acceptable for a guarantee, the contract of a store, a unit test or a smoke test.
 */
function mayRerun(path) {
  const file = path.replace(/^test\//, '');
  return ['integration', ...TIERS.full].includes(projectOf(file)) && !isGuard(file);
}

module.exports = { TIERS, WITH_SERVERS, ignoredBy, matches, mayRerun, maySkip, projectOf };
