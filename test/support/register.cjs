// Lets plain node run the TypeScript sources: `node -r ./test/support/register.cjs file.ts`, or require() it first.
// For Jest's global setup, and for the programs that tests start.
const { createHash } = require('node:crypto');
const { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } = require('node:fs');
const Module = require('node:module');
const { dirname, join, resolve } = require('node:path');

const root = resolve(__dirname, '../..');
const CACHE = join(root, 'node_modules/.cache/muster-sources');
const entries = {
  muster: 'src/index.ts',
  'muster/chat': 'src/integrations/chat/index.ts',
  'muster/chat/browser': 'src/integrations/chat/browser/index.ts',
  'muster/coding': 'src/integrations/coding/index.ts',
  'muster/a2a': 'src/integrations/a2a/index.ts',
  'muster/ai': 'src/integrations/ai/index.ts',
  'muster/langgraph': 'src/integrations/langgraph/index.ts',
  'muster/testing': 'src/interfaces/testing/index.ts',
};
const resolveFilename = Module._resolveFilename;

Module._resolveFilename = function resolveSource(request, parent, ...rest) {
  if (entries[request]) return join(root, entries[request]);
  // Sources import './x.js', the name after the build, but here only x.ts exists.
  if (/^\.{1,2}\/.*\.js$/.test(request) && parent?.filename) {
    const source = resolve(dirname(parent.filename), request.replace(/\.js$/, '.ts'));
    if (existsSync(source)) return source;
  }
  return resolveFilename.call(this, request, parent, ...rest);
};

/** Compiled sources are cached on disk, by content: a test run starts hundreds of processes. */
function compiled(filename) {
  const source = readFileSync(filename, 'utf8');
  const options = {
    filename,
    jsc: { parser: { syntax: 'typescript' }, target: 'es2023' },
    module: { type: 'commonjs' },
    swcrc: false,
    // c8 needs them.
    sourceMaps: process.env.NODE_V8_COVERAGE ? 'inline' : false,
  };
  const file = join(CACHE, `${createHash('sha1').update(JSON.stringify(options)).update(source).digest('hex')}.js`);
  if (existsSync(file)) return readFileSync(file, 'utf8');
  const { code } = require('@swc/core').transformSync(source, options);
  try {
    mkdirSync(CACHE, { recursive: true });
    // Other processes see the whole file or none.
    writeFileSync(`${file}.${process.pid}`, code);
    renameSync(`${file}.${process.pid}`, file);
  } catch (error) {
    // Some tests run programs as a user who cannot write there.
    if (!['EACCES', 'EPERM', 'EROFS'].includes(error.code)) throw error;
  }
  return code;
}

require.extensions['.ts'] = (module, filename) => module._compile(compiled(filename), filename);
