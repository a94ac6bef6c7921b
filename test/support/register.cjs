// Lets plain node run the TypeScript sources: `node -r ./test/support/register.cjs file.ts`, or require() it first.
// For jest's workers and its global setup, and for the programs that tests start.
const { createHash } = require('node:crypto');
const { existsSync, readFileSync } = require('node:fs');
const Module = require('node:module');
const { dirname, join, resolve } = require('node:path');
const { CACHE, keep } = require('./cache-file.cjs');
const { packModules } = require('./packed-modules.cjs');

const root = resolve(__dirname, '../..');
const entries = {
  muster: 'src/index.ts',
  'muster/langgraph': 'src/langgraph/index.ts',
  'muster/testing': 'src/testing/index.ts',
};
const resolveFilename = Module._resolveFilename;

Module._resolveFilename = function resolveSource(request, parent, ...rest) {
  if (entries[request]) return join(root, entries[request]);
  // Sources name their neighbours './x.js', as Node sees them after the build; here only x.ts exists.
  if (/^\.{1,2}\/.*\.js$/.test(request) && parent?.filename) {
    const source = resolve(dirname(parent.filename), request.replace(/\.js$/, '.ts'));
    if (existsSync(source)) return source;
  }
  return resolveFilename.call(this, request, parent, ...rest);
};

const swcOptions = (filename) => ({
  filename,
  jsc: { parser: { syntax: 'typescript' }, target: 'es2023' },
  module: { type: 'commonjs' },
  swcrc: false,
});

/** The file with the source map of each source that this process has loaded. */
const sourceMaps = new Map();

// Compiled once for all processes: hundreds of them are started in a test run, and each would compile every source.
function compiled(filename) {
  const source = readFileSync(filename, 'utf8');
  const options = { ...swcOptions(filename), sourceMaps: true };
  const key = createHash('sha1').update(JSON.stringify(options)).update(source).digest('hex');
  const kept = join(CACHE, `${key}.js`);
  sourceMaps.set(filename, `${kept}.map`);
  if (existsSync(kept)) return readFileSync(kept, 'utf8');
  const { code, map } = require('@swc/core').transformSync(source, options);
  keep(`${kept}.map`, map);
  keep(kept, code);
  return code;
}

require.extensions['.ts'] = (module, filename) => module._compile(compiled(filename), filename);

// Only in a process that runs a program of this folder, not in jest. Coverage needs each module as it is.
const isProgram = module.parent?.id === 'internal/preload' && process.argv[1]?.startsWith(root);
if (isProgram && !process.env.NODE_V8_COVERAGE) packModules(compiled);

// What a killed process ran would not be told: now and then it is, where coverage is measured (scripts/coverage.cjs).
if (process.env.NODE_V8_COVERAGE) setInterval(() => require('node:v8').takeCoverage(), 2000).unref();

module.exports = { sourceMaps, swcOptions };
