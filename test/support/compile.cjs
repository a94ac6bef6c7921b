// Compiles TypeScript files for register.cjs. Results are cached on disk, by content: a test run starts hundreds of
// processes.
const { createHash } = require('node:crypto');
const { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } = require('node:fs');
const { join } = require('node:path');

const CACHE = join(__dirname, '../../node_modules/.cache/muster-sources');

/** The build's target is es2025, which swc does not know. Like that one, this rewrites no syntax of the sources. */
const TARGET = 'esnext';

const optionsFor = (filename, sourceMaps) => ({
  filename,
  jsc: { parser: { syntax: 'typescript' }, target: TARGET },
  module: { type: 'commonjs' },
  swcrc: false,
  sourceMaps,
});

const transform = (source, options) => require('@swc/core').transformSync(source, options);

function compiled(filename) {
  const source = readFileSync(filename, 'utf8');
  // c8 needs source maps.
  const options = optionsFor(filename, process.env.NODE_V8_COVERAGE ? 'inline' : false);
  const file = join(CACHE, `${createHash('sha1').update(JSON.stringify(options)).update(source).digest('hex')}.js`);
  if (existsSync(file)) return readFileSync(file, 'utf8');
  const { code } = transform(source, options);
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

const sourceMapOf = (filename) => JSON.parse(transform(readFileSync(filename, 'utf8'), optionsFor(filename, true)).map);

module.exports = { TARGET, compiled, sourceMapOf };
