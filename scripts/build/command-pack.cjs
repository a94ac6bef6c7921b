// Writes dist/cli/pack.js: the `muster` program and the packages that it usually needs, in one file, which
// bin/run-pack.cjs runs. Most of a command's time would otherwise go into finding, compiling and running modules.
// In the pack, imports and the constants of modules with schemas wait for their first use (defer.cjs).
//
// The pack is a second copy of Muster, and must never meet the first. A command that hosts other code or a server is
// therefore left out. It starts again from the ordinary modules, whose packages instrumentation can patch.
const { readFileSync, writeFileSync } = require('node:fs');
const { join, posix } = require('node:path');
const { buildSync } = require('esbuild');
const { DEFER, deferConstants, deferImports } = require('./defer.cjs');
const {
  exportedNames,
  IMPORT,
  LOADER,
  MAP_COMMENT,
  moduleGraph,
  REQUIRE,
  resolveFrom,
  specifierOf,
  USES_OWN_PATH,
} = require('./modules.cjs');
const { noticesOf } = require('./opentelemetry.cjs');

const PACK = 'cli/pack.js';
const MAIN = 'interfaces/cli/main.js';
/** Loading it registers the error codes, keys and fields of all features, so it cannot wait for its first use. */
const CATALOG = 'app/catalog.js';
const PACKAGES = [
  'ajv',
  'ajv-formats',
  'amqplib',
  'cluster-key-slot',
  'commander',
  'ioredis',
  'lru-cache',
  'ms',
  'zod',
];
/** These start agents or servers. */
const HOST = /^(app\/agent\/define|app\/client\/serve|interfaces\/(api|mcp)\/serve|interfaces\/testing\/.+)\.js$/;
/** These are large and import no module of Muster, so the pack shares their files. */
const SHARED = ['app/telemetry/opentelemetry.js', 'base/redis/embedded/lua/binary.js'];
const ZOD = /\brequire\("#?zod"\)/g;

/** The file evaluates to a function. esbuild does not follow the calls of `requireFile`. */
const HEAD = `/*! Contains third-party code. See pack.LICENSES.txt. */
(function (require, __dirname) {
"use strict";
const requireFile = require;
const module = {};`;
const TAIL = 'return module.exports;\n})';

const isOfCli = (path) => path.startsWith('interfaces/cli/');

exports.buildCommandPack = function buildCommandPack(root, dist) {
  const texts = new Map();
  const readModule = (path) =>
    readFileSync(join(dist, path), 'utf8')
      .replace(MAP_COMMENT, '')
      .replace('require("#parts")', 'require("./parts.js")');
  const read = (path) => (SHARED.includes(path) ? '' : texts.getOrInsertComputed(path, readModule));
  const isHost = (path) => HOST.test(path) || (isOfCli(path) && path !== MAIN && USES_OWN_PATH.test(read(path)));
  for (const path of hostingCommands(read, isHost)) texts.set(path, handOver(read(path)));

  const reached = moduleGraph(read).reachable([MAIN, CATALOG], REQUIRE);
  const paths = [...reached].filter((path) => path.endsWith('.js') && !SHARED.includes(path));
  const host = paths.find(isHost);
  if (host !== undefined) throw new Error(`${host} cannot be in ${PACK}. Import it from the module of its command.`);

  const ids = new Map(paths.map((path, id) => [path, id]));
  const modules = paths.map((path) => `"${path}": function (exports) {\n${relink(read(path), path, ids)}\n},\n`);
  const contents = `const MODULES = {\n${modules.join('')}};
${LOADER}${DEFER}
export const countLoadedModules = () => Object.keys(loadedModules).length;
export function main() {
  loadModule(${ids.get(CATALOG)});
  return loadModule(${ids.get(MAIN)}).main();
}`;
  const { metafile, outputFiles } = buildSync({
    absWorkingDir: root,
    stdin: { contents, resolveDir: root },
    write: false,
    bundle: true,
    platform: 'node',
    target: 'node26',
    external: [...dependenciesOf(root).filter((name) => !PACKAGES.includes(name)), '#lua'],
    alias: { 'slim-zod': join(dist, 'bundler/zod.mjs'), 'supports-color': join(__dirname, 'empty.cjs') },
    // Names stay, for stack traces.
    minifyWhitespace: true,
    lineLimit: 500,
    // String.raw would not decode the escapes of toAscii().
    supported: { 'template-literal': false },
    banner: { js: HEAD },
    footer: { js: TAIL },
    metafile: true,
    logLevel: 'error',
  });
  writeFileSync(join(dist, 'cli/pack.LICENSES.txt'), noticesOf(metafile, root));
  writeFileSync(join(dist, PACK), toAscii(outputFiles[0].text));
};

/** ASCII is read without decoding. esbuild escapes other characters everywhere but in regular expressions. */
const toAscii = (code) =>
  code.replace(/[\u0080-\uffff]/g, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);

function dependenciesOf(root) {
  const { dependencies, optionalDependencies, peerDependencies } = require(join(root, 'package.json'));
  return Object.keys({ ...dependencies, ...optionalDependencies, ...peerDependencies });
}

/** The modules with the actions of the commands that need a host. */
function hostingCommands(read, isHost) {
  const { targets, reachable } = moduleGraph(read);
  const loadedByCli = (paths) => [...paths].filter(isOfCli).flatMap((path) => targets(path, REQUIRE));
  const atStart = reachable([MAIN], IMPORT);
  const actions = new Set(loadedByCli(atStart)).difference(atStart);
  return [...actions].filter((action) => {
    const needed = reachable(loadedByCli(reachable([action], IMPORT)), IMPORT);
    return [action, ...needed].some(isHost);
  });
}

/** An action runs when the command line has only been parsed, and main() ends the process. */
const handOver = (text) =>
  exportedNames(text)
    .filter((name) => name !== '__esModule')
    .map((name) => `exports.${name} = () => requireFile("${specifierOf(MAIN, PACK)}").main();\n`)
    .join('');

function relink(text, path, ids) {
  const folder = `require("node:path").join(__dirname, "${specifierOf(posix.dirname(path), PACK)}")`;
  const deferred = text.search(ZOD) === -1 ? deferImports(text) : deferConstants(deferImports(text));
  return deferred
    .replace(ZOD, 'require("slim-zod")')
    .replace('require.main === module', 'false')
    .replace(/\b__dirname\b/g, folder)
    .replace(REQUIRE, (_, specifier) => {
      const target = resolveFrom(path, specifier);
      return ids.has(target) ? `loadModule(${ids.get(target)})` : `requireFile("${specifierOf(target, PACK)}")`;
    });
}
