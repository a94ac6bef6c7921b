// Loads jest-circus for one test file. It keeps the file's tests and listeners in globals, so each file needs its own copy.
const { readFileSync } = require('node:fs');
const { createRequire } = require('node:module');
const { compileFunction } = require('node:vm');

// Loaded before any copy, so that its globals outlive the first one.
require('@jest/expect');

let evaluate;

/** Returns the module's exports, and a function that removes what it has left in the process. */
function loadFramework(path) {
  evaluate ??= compileFunction(readFileSync(path, 'utf8'), ['module', 'exports', 'require'], { filename: path });
  const before = new Set(Reflect.ownKeys(globalThis));
  const framework = { exports: {} };
  evaluate(framework, framework.exports, createRequire(path));
  const globals = Reflect.ownKeys(globalThis).filter((key) => !before.has(key));
  return {
    exports: framework.exports,
    unload() {
      for (const key of globals) delete globalThis[key];
    },
  };
}

module.exports = { loadFramework };
