// The environment of tests while coverage is measured (scripts/coverage.cjs): processes that a test starts report what they ran. Set here,
// after this process has started: it reports through jest itself.
process.env.NODE_V8_COVERAGE = process.env.MUSTER_COVERAGE;
const WorkerEnvironment = require('./jest-environment.cjs');

module.exports = class CoverageEnvironment extends WorkerEnvironment {
  // jest reports only on modules that it has loaded itself.
  hasOwnSources = true;
};
