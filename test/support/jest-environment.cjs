// The environment of a test file: the global object of its worker, where jest's default is a context of its own. There each file loads every
// package anew, and code runs slower, since each look at a global is a call.
//
// Test files of a worker share the modules of src/. This first line gives a file its own copy (docs/testing.md says when):
//   /** @jest-environment-options {"ownSources": true} */
const { AsyncLocalStorage } = require('node:async_hooks');
const { setFlagsFromString } = require('node:v8');
const { runInNewContext } = require('node:vm');
const { LegacyFakeTimers, ModernFakeTimers } = require('@jest/fake-timers');
const { ModuleMocker } = require('jest-mock');

/** What test files of the same worker share, such as processes that take long to start. */
globalThis.keptByWorker = {};

// A worker that has nothing left to do ends at once. Node would free its heap first, which takes longer than the half second after which jest
// kills the worker and warns of a leak.
if (process.send !== undefined) process.once('beforeExit', () => process.exit());

/** What LangGraph keeps there for as long as it is loaded: as a package, once for each worker. */
const KEPT = /^(ls|lc|LG)[:_]/;

/** Those that the present file has used. Before Node 24, each of them slows down every promise of the process until it is disabled. */
const storages = new Set();
for (const name of ['run', 'enterWith']) {
  const method = AsyncLocalStorage.prototype[name];
  AsyncLocalStorage.prototype[name] = function noted(...args) {
    storages.add(this);
    return method.apply(this, args);
  };
}

/** Returns what undoes the changes of a test file to global variables, the environment and the listeners of the process. */
function remember() {
  const globals = Object.getOwnPropertyDescriptors(globalThis);
  const variables = { ...process.env };
  const listeners = new Map(process.eventNames().map((name) => [name, process.rawListeners(name)]));
  const { exit } = process;
  return () => {
    for (const key of Reflect.ownKeys(globalThis)) {
      const now = Object.getOwnPropertyDescriptor(globalThis, key);
      const before = globals[key];
      if (!now.configurable || (typeof key === 'symbol' && KEPT.test(key.description))) continue;
      if (before === undefined) delete globalThis[key];
      else if (now.value !== before.value || now.get !== before.get) Object.defineProperty(globalThis, key, before);
    }
    for (const name of Object.keys(process.env)) if (!(name in variables)) delete process.env[name];
    Object.assign(process.env, variables);
    for (const name of process.eventNames())
      for (const listener of process.rawListeners(name))
        if (!listeners.get(name)?.includes(listener)) process.removeListener(name, listener);
    process.exit = exit;
  };
}

// Most that a file leaves is garbage. If more than this stays, jest replaces the worker by a new one, which loads everything anew.
const GARBAGE = 400e6;
setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc');

module.exports = class WorkerEnvironment {
  constructor({ projectConfig: config, globalConfig: { watch, watchAll } }) {
    const global = globalThis;
    this.global = global;
    // While jest watches, sources change between two runs.
    this.hasOwnSources = config.testEnvironmentOptions.ownSources === true || watch || watchAll;
    this.restore = remember();
    this.moduleMocker = new ModuleMocker(global);
    this.fakeTimersModern = new ModernFakeTimers({ config, global });
    const timerConfig = { idToRef: (id) => id, refToId: (timer) => timer };
    this.fakeTimers = new LegacyFakeTimers({ config, global, moduleMocker: this.moduleMocker, timerConfig });
  }

  async setup() {
    // jest sets 100, and expect() makes an error each time.
    Error.stackTraceLimit = 10;
  }

  async teardown() {
    this.fakeTimers.dispose();
    this.fakeTimersModern.dispose();
    this.restore();
    for (const storage of storages) storage.disable();
    storages.clear();
    if (process.memoryUsage().heapUsed > GARBAGE) collectGarbage();
  }

  exportConditions() {
    return ['node', 'node-addons'];
  }

  getVmContext() {
    return this.global;
  }
};
