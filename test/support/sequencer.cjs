// Runs the files in a random order, so that none can come to depend on another. `--seed=N` repeats an order.
const { hash } = require('node:crypto');
const { relative } = require('node:path');
const { default: Sequencer } = require('@jest/test-sequencer');

/** Each takes a minute or more on busy cores. If one started last, the other workers would be idle for that long. */
const LONG_FILES = [
  'test/core/tasks/both-servers.live.test.ts',
  'test/faults/crash-points.live.test.ts',
  'test/modules/tenancy/tenants/erase.live.test.ts',
  'test/promises/sample.live.test.ts',
  'test/upgrade/scenarios.live.test.ts',
  'test/upgrade/side-by-side.live.test.ts',
];
/** The long files start within this share of the files. */
const EARLY_SHARE = 0.6;

module.exports = class Shuffled extends Sequencer {
  #seed;

  constructor(options) {
    super(options);
    this.#seed = options.globalConfig.seed;
  }

  /** By a hash, so that some files keep their relative order when they run without the others. */
  sort(tests) {
    const rank = ({ path, context }) => {
      const file = relative(context.config.rootDir, path);
      const drawn = hash('sha1', `${this.#seed} ${file}`, 'buffer').readUIntBE(0, 6);
      return LONG_FILES.includes(file) ? drawn * EARLY_SHARE : drawn;
    };
    return tests.toSorted((a, b) => rank(a) - rank(b));
  }
};
