// Runs the files in a random order, so that none can come to depend on another. `--seed=N` repeats an order.
const { hash } = require('node:crypto');
const { relative } = require('node:path');
const { default: Sequencer } = require('@jest/test-sequencer');

module.exports = class Shuffled extends Sequencer {
  #seed;

  constructor(options) {
    super(options);
    this.#seed = options.globalConfig.seed;
  }

  /** By a hash, so that some files keep their relative order when they run without the others. */
  sort(tests) {
    const rank = ({ path, context }) => hash('sha1', `${this.#seed} ${relative(context.config.rootDir, path)}`);
    return tests.toSorted((a, b) => rank(a).localeCompare(rank(b)));
  }
};
