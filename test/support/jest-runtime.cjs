// Loads modules for a test file. Packages and src/ are loaded by Node, once for each worker, so V8 keeps what it has compiled and optimised.
// The modules of test/ run anew for each file. So do those of src/ if the file asks for it (see jest-environment.cjs).
const { createRequire } = require('node:module');
const { dirname, join, sep } = require('node:path');
const { compileFunction } = require('node:vm');
const { default: Runtime } = require('jest-runtime');
const { sourceMaps } = require('./register.cjs');

const PACKAGES = `${sep}node_modules${sep}`;
const SOURCES = join(__dirname, '../../src') + sep;
/** The file that a name means, by the folder that uses the name. */
const resolved = new Map();

module.exports = class WorkerRuntime extends Runtime {
  #hasOwnSources;
  #sourceMaps;

  constructor(config, environment, ...rest) {
    super(config, environment, ...rest);
    this.#hasOwnSources = environment.hasOwnSources;
    // For the global object of the worker, which jest would take for a context of `node:vm`.
    const { injectedModuleParameters } = this.executor;
    this.executor.compile = (source, filename) => compileFunction(source, injectedModuleParameters, { filename });
  }

  requireModule(from, name, options, isActual) {
    if (options !== undefined || name === undefined || this._resolution.isCoreModule(name))
      return super.requireModule(from, name, options, isActual);
    const key = `${dirname(from)}\n${name}`;
    if (!resolved.has(key)) resolved.set(key, this._resolution.resolveCjs(from, name));
    const path = resolved.get(key);
    const isShared = path.includes(PACKAGES) || (path.startsWith(SOURCES) && !this.#hasOwnSources);
    // By its path: for a name, jest would look for a mock in several places each time. There are no folders __mocks__ here.
    return isShared ? require(path) : super.requireModule(path);
  }

  // What jest itself loads for each file: its runner keeps state, the packages below it do not.
  requireInternalModule(from, name) {
    if (name === 'node:async_hooks') return { AsyncLocalStorage: TestStorage };
    return isPackage(name) ? createRequire(from)(name) : super.requireInternalModule(from, name);
  }

  // So that stacks name the lines of the sources, whoever has loaded them.
  getSourceMaps() {
    const own = super.getSourceMaps();
    this.#sourceMaps ??= {
      get: (file) => own.get(file) ?? sourceMaps.get(file),
      [Symbol.iterator]: () => own.entries(),
    };
    return this.#sourceMaps;
  }
};

/**
 * Where jest keeps which test runs. Tests of a file run one after the other, so a variable does it: with Node's AsyncLocalStorage, each promise
 * of the code under test takes longer.
 */
class TestStorage {
  #store;

  getStore() {
    return this.#store;
  }

  run(store, callback) {
    const before = this.#store;
    this.#store = store;
    const end = () => {
      this.#store = before;
    };
    let result;
    try {
      result = callback();
    } finally {
      if (typeof result?.finally !== 'function') end();
    }
    return typeof result?.finally === 'function' ? result.finally(end) : result;
  }
}

function isPackage(name) {
  return name !== undefined && /^[@a-z]/.test(name);
}
