// Jest's `testRunner`. Jest's sandbox loads the product again for every file, which costs more CPU time than most files'
// tests. This runner gives jest-circus Node's own `require`, so that a worker loads src/ and packages once.
//
// The invariant: a file finds the process as the worker's first file did. Test modules are loaded again for each file,
// and the environment, working directory, spies and listeners for rejections are restored after it. A file that changes
// anything else, such as the global tracer or the timers, has `@isolated` in its first comment, and runs in the sandbox.
const { join, sep } = require('node:path');
const { default: runCircus } = require('jest-circus/runner');
const { ModuleMocker } = require('jest-mock');
const { logCpuTime } = require('./cpu-time.cjs');
const { loadFramework } = require('./framework.cjs');
const { hideHeapFlags } = require('./heap.cjs');
const { mapFailure } = require('./source-positions.cjs');

const SHARED_FOLDERS = [`${join(__dirname, '../../../src')}${sep}`, `${sep}node_modules${sep}`];
/** Where jest-circus expects the runtime to store the argument of jest.setTimeout(). */
const TEST_TIMEOUT = Symbol.for('TEST_TIMEOUT_SYMBOL');
/**
 * jest-circus removes their listeners during a file, and adds them again after it. An attempt adds its own listener if
 * that is missing, so each file would leave one more copy.
 */
const REJECTION_EVENTS = ['unhandledRejection', 'rejectionHandled'];

hideHeapFlags();

module.exports = (globalConfig, config, environment, runtime, testPath, sendMessage) =>
  logCpuTime(testPath, () => runFile(globalConfig, config, environment, runtime, testPath, sendMessage));

async function runFile(globalConfig, config, environment, runtime, testPath, sendMessage) {
  // Jest measures coverage only in its sandbox.
  if (environment.isIsolated || globalConfig.collectCoverage)
    return runCircus(globalConfig, config, environment, runtime, testPath, sendMessage);

  require('../register.cjs');
  const restore = rememberProcess();
  const mocker = new ModuleMocker(globalThis);
  const shared = sharedRuntime();
  Object.assign(globalThis, { jest: jestObject(mocker), console: environment.global.console });
  try {
    const host = { global: globalThis, handleTestEvent: mapFailure };
    return await runCircus(globalConfig, config, host, shared, testPath, sendMessage);
  } finally {
    mocker.restoreAllMocks();
    shared.unload();
    restore();
  }
}

/** The part of Jest's runtime that jest-circus uses. unload() forgets the tests and modules of one file. */
function sharedRuntime() {
  const loadedBefore = new Set(Object.keys(require.cache));
  let framework;
  return {
    requireInternalModule(path) {
      framework = loadFramework(path);
      return framework.exports;
    },
    requireModule: (path) => require(path),
    unstable_shouldLoadAsEsm: () => false,
    setGlobalsForRuntime() {},
    enterTestCode() {},
    leaveTestCode() {},
    unload() {
      framework?.unload();
      delete globalThis[TEST_TIMEOUT];
      for (const path of Object.keys(require.cache))
        if (!loadedBefore.has(path) && !SHARED_FOLDERS.some((folder) => path.includes(folder)))
          delete require.cache[path];
      // Node lists every module that this one has loaded, which would keep them in memory.
      module.children.length = 0;
    },
  };
}

function jestObject(mocker) {
  const methods = {
    fn: mocker.fn.bind(mocker),
    spyOn: mocker.spyOn.bind(mocker),
    restoreAllMocks: mocker.restoreAllMocks.bind(mocker),
    setTimeout: (ms) => Object.assign(globalThis, { [TEST_TIMEOUT]: ms }),
  };
  return new Proxy(methods, {
    get(target, name) {
      if (name in target || typeof name === 'symbol') return target[name];
      throw new Error(`jest.${name} needs Jest's sandbox. Next: add @isolated to the file's first comment.`);
    },
  });
}

/** Returns a function that restores what tests commonly change. Until then, stack traces are those of plain Node. */
function rememberProcess() {
  const variables = { ...process.env };
  const folder = process.cwd();
  const { exitCode } = process;
  const execArgv = [...process.execArgv];
  const { console } = globalThis;
  const listeners = REJECTION_EVENTS.map((event) => [event, process.rawListeners(event)]);
  const { prepareStackTrace, stackTraceLimit } = Error;
  Object.assign(Error, { prepareStackTrace: undefined, stackTraceLimit: 10 });
  return () => {
    for (const name of Object.keys(process.env)) if (!(name in variables)) delete process.env[name];
    Object.assign(process.env, variables);
    process.chdir(folder);
    for (const [event, earlier] of listeners) {
      process.removeAllListeners(event);
      for (const listener of earlier) process.on(event, listener);
    }
    Object.assign(process, { exitCode, execArgv });
    Object.assign(globalThis, { console });
    Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  };
}
