// Bundles the modules that `require('muster')` loads into dist/sdk-bundle.js, which makes an agent start a tenth
// faster. The CLI, `muster/testing` and lazily loaded modules must get the same instances of these modules, and esbuild
// cannot split CommonJS into shared chunks. So the file of each bundled module is replaced by a stub that re-exports
// the module from the bundle.
const { execFileSync } = require('node:child_process');
const { readdirSync, readFileSync, writeFileSync } = require('node:fs');
const { join, posix, relative, sep } = require('node:path');
const { buildSync } = require('esbuild');

const ENTRY = 'index.js';
const BUNDLE = 'sdk-bundle.js';
const LEASE_THREAD = 'agent/lease/lease-thread.js';
const OPTIONS = {
  bundle: true,
  platform: 'node',
  packages: 'external',
  // The compiler has applied tsconfig.json. Its `paths` must not apply again.
  tsconfigRaw: { compilerOptions: { alwaysStrict: true } },
  logLevel: 'warning',
};

/** `dist`: the compiler's output folder. */
function bundleSdk(dist) {
  const { files, exported } = loadEntry(dist);
  // Some modules look for files beside them.
  const bundled = files.filter(
    (file) => file.startsWith(dist + sep) && !readFileSync(file, 'utf8').includes('__dirname'),
  );
  const names = bundled.map((file) => relative(dist, file).split(sep).join('/')).sort();
  const all = readdirSync(dist, { recursive: true }).map((name) => join(dist, name));
  // A thread shares no modules with the main thread. Through the stubs it would parse the whole SDK for a few of them.
  buildSync({
    ...OPTIONS,
    absWorkingDir: dist,
    entryPoints: [LEASE_THREAD],
    outfile: LEASE_THREAD,
    allowOverwrite: true,
  });
  buildSync({
    ...OPTIONS,
    stdin: {
      contents: names.map((name) => `exports['${name}'] = () => require('./${name}');`).join('\n'),
      resolveDir: dist,
    },
    absWorkingDir: dist,
    outfile: BUNDLE,
    external: all.filter((file) => file.endsWith('.js') && !bundled.includes(file)),
  });
  for (const name of names) writeFileSync(join(dist, name), stub(name, name === ENTRY ? exported : []));
}

/** `exported`: for ES modules that import this module, since Node looks for the names in its text. */
function stub(name, exported) {
  const bundle = posix.join(posix.relative(posix.dirname(name), '.'), BUNDLE).replace(/^(?!\.)/, './');
  const names = exported.length === 0 ? '' : `0 && (module.exports = { ${exported.join(', ')} });\n`;
  return `"use strict";\nmodule.exports = require("${bundle}")["${name}"]();\n${names}`;
}

/** Loads the SDK in a new process, and returns the files that it loaded and the names that it exports. */
function loadEntry(dist) {
  const program = `
    const exported = Object.keys(require(process.argv[1]));
    console.log(JSON.stringify({ files: Object.keys(require.cache), exported }));`;
  return JSON.parse(execFileSync(process.execPath, ['-e', program, join(dist, ENTRY)], { encoding: 'utf8' }));
}

module.exports = { bundleSdk };
