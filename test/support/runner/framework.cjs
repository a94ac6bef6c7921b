// Loads jest-circus for one test file. It keeps the file's tests and listeners in globals, so each file needs its own copy.
const asyncHooks = require('node:async_hooks');
const { readFileSync } = require('node:fs');
const { createRequire } = require('node:module');
const { compileFunction } = require('node:vm');

// Loaded before any copy, so that its globals outlive the first one.
require('@jest/expect');

let evaluate;

/** Returns the module's exports, and a function that removes what it has left in the process. */
function loadFramework(path) {
  evaluate ??= compileFunction(readFileSync(path, 'utf8'), ['module', 'exports', 'require'], { filename: path });
  // Before Node 24, every promise of the process visits every storage that has not been disabled.
  const storages = [];
  class AsyncLocalStorage extends asyncHooks.AsyncLocalStorage {
    constructor() {
      super();
      storages.push(this);
    }
  }
  const requireBeside = createRequire(path);
  const provide = (name) => (name === 'node:async_hooks' ? { ...asyncHooks, AsyncLocalStorage } : requireBeside(name));

  const before = new Set(Reflect.ownKeys(globalThis));
  const framework = { exports: {} };
  evaluate(framework, framework.exports, Object.assign(provide, requireBeside));
  const globals = Reflect.ownKeys(globalThis).filter((key) => !before.has(key));
  return {
    exports: framework.exports,
    unload() {
      for (const key of globals) delete globalThis[key];
      for (const storage of storages) storage.disable();
    },
  };
}

module.exports = { loadFramework };
