// The test tiers (docs/internals/testing.md). The suffix of a file selects its Jest project, and so its tier.
const { GUARANTEES } = require('./guarantees.cjs');
const { storeContracts } = require('./stores.cjs');

/** `npm test` runs the first tier, `.ci/run` the first two, and `npm run test:full` all three. */
const TIERS = {
  fast: ['unit', 'smoke'],
  ci: ['slow', 'ai-6', 'live'],
  full: ['full'],
};
/** A file named *.SUFFIX.test.ts belongs to the project SUFFIX. All others are unit tests. */
const SUFFIXES = ['smoke', 'slow', 'live', 'full'];
const WITH_SERVERS = ['smoke', 'live', 'full'];

const projectOf = (file) => SUFFIXES.find((suffix) => file.endsWith(`.${suffix}.test.ts`)) ?? 'unit';

/** Whether a file below test/ is among `entries`: files or folders, in which * stands for any text. */
const matches = (entries, file) =>
  new RegExp(`^(?:${entries.join('|').replaceAll('.', '\\.').replaceAll('*', '.*')})`).test(file);

/** Whether a file below test/ guards a guarantee or the contract of a store. */
const isGuard = (file) => matches([...Object.values(GUARANTEES).flat(), ...Object.values(storeContracts())], file);

/** Whether CI may skip tests of a file, by its path in the checkout. Those in upgrade/ leave earlier releases to the full run. */
function maySkip(path) {
  const file = path.replace(/^test\//, '');
  return !isGuard(file) || file.startsWith('upgrade/');
}

module.exports = { SUFFIXES, TIERS, WITH_SERVERS, matches, maySkip, projectOf };
