// Jest's sandbox, with fast access to the common globals. runner/index.cjs uses it only for isolated files, but
// Jest sets it up and tears it down for every file.
const { runInContext } = require('node:vm');
const { TestEnvironment } = require('jest-environment-node');
const { markRunning } = require('./runner/crash-mark.cjs');

/** Not the timers, `Date` or `performance`, which jest.useFakeTimers() replaces. */
const CONSTANT_GLOBALS = [
  'AbortController',
  'AbortSignal',
  'Array',
  'ArrayBuffer',
  'BigInt',
  'Boolean',
  'Buffer',
  'Error',
  'Function',
  'JSON',
  'Map',
  'Math',
  'Number',
  'Object',
  'Promise',
  'Reflect',
  'RegExp',
  'Set',
  'String',
  'Symbol',
  'Uint8Array',
  'WeakMap',
  'WeakSet',
  'globalThis',
  'parseInt',
  'structuredClone',
];

module.exports = class Environment extends TestEnvironment {
  #removeMark;

  constructor(config, context) {
    super(config, context);
    this.#removeMark = markRunning(config, context.testPath);
    this.isIsolated = 'isolated' in { ...config.projectConfig.testEnvironmentOptions, ...context.docblockPragmas };
  }

  async setup() {
    await super.setup();
    // Every read of a property of the sandbox's global object calls into Node. A top-level constant hides the property.
    runInContext(`const { ${CONSTANT_GLOBALS} } = this;`, this.getVmContext());
  }

  async teardown() {
    await super.teardown();
    this.#removeMark();
  }
};
