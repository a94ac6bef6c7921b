// Writes dist/cli/pack.js: the `muster` program and the packages that it usually needs, as a list of functions, from
// which bin/run-pack.cjs takes those that a command uses. Most of a command's time would otherwise go into finding,
// compiling and running modules. Imports and schemas wait for their first use there (defer.cjs).
//
// The pack is a second copy of Muster, and must never meet the first. A command that hosts other code or a server is
// therefore left out. It starts again from the ordinary modules, whose packages instrumentation can patch.
const { readFileSync, writeFileSync } = require('node:fs');
const { join, posix } = require('node:path');
const { buildSync, transformSync } = require('esbuild');
const { SEPARATOR } = require('../../bin/run-pack.cjs');
const { DEFER, DEFERRING_REQUIRE, deferConstants, deferImports } = require('./defer.cjs');
const {
  exportedNames,
  IMPORT,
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
/** These start agents or servers. */
const HOST = /^(app\/agent\/define|app\/client\/serve|interfaces\/(api|mcp)\/serve|interfaces\/testing\/.+)\.js$/;
/** These are large and import no module of Muster, so the pack shares their files. */
const SHARED = ['app/telemetry/opentelemetry.js', 'base/redis/embedded/lua/binary.js'];
/** Each group becomes one module of the pack. The specifiers of a group share code. */
const PACKAGES = [
  ['#zod'],
  ['ajv/dist/2020', 'ajv-formats'],
  ['amqplib'],
  ['commander'],
  ['ioredis', 'ioredis/built/connectors/index.js', 'cluster-key-slot', 'ms'],
  ['lru-cache'],
];
const REQUIRE_PACKAGE = /\brequire\(["']([^."'][^"']*)["']\)/g;
/** An action that performs an operation would otherwise build its schemas when another action of its module runs. */
const HAS_SCHEMAS = /\brequire\("#zod"\)|\.shape\b|\.performs\)\(/;
const PARAMETERS = 'exports, loadModule, require, packFolder, deferProperty';
const FORMAT = {
  target: 'node26',
  // Names stay, for stack traces.
  minifyWhitespace: true,
  lineLimit: 500,
  legalComments: 'none',
};

const isOfCli = (path) => path.startsWith('interfaces/cli/');

exports.buildCommandPack = function buildCommandPack(root, dist) {
  const own = readOwnModules(dist);
  const names = ['loader', ...PACKAGES.map(([first]) => first), ...own.keys()];
  const ids = new Map(names.map((name, id) => [name, id]));
  const bundles = PACKAGES.map((group) => bundlePackages(group, root, dist));
  const modules = [
    loader(ids),
    ...bundles.map(({ code }) => code),
    ...minify(Array.from(own, ([path, text]) => relink(text, path, ids))),
  ];
  writeFileSync(join(dist, PACK), toAscii(modules.join(SEPARATOR)));
  const inputs = Object.assign({}, ...bundles.map(({ metafile }) => metafile.inputs));
  writeFileSync(join(dist, 'cli/pack.LICENSES.txt'), noticesOf({ inputs }, root));
};

/** The text of each module that a command can reach, by its path. */
function readOwnModules(dist) {
  const texts = new Map();
  const readModule = (path) =>
    readFileSync(join(dist, path), 'utf8')
      .replace(MAP_COMMENT, '')
      .replace('require("#parts")', 'require("./parts.js")')
      .replace('require.main === module', 'false');
  const read = (path) => (SHARED.includes(path) ? '' : texts.getOrInsertComputed(path, readModule));
  const isHost = (path) => HOST.test(path) || (isOfCli(path) && USES_OWN_PATH.test(read(path)));
  for (const path of hostingCommands(read, isHost)) texts.set(path, handOver(read(path)));

  const reached = moduleGraph(read).reachable([MAIN, CATALOG], REQUIRE);
  const paths = [...reached].filter((path) => path.endsWith('.js') && !SHARED.includes(path));
  const host = paths.find(isHost);
  if (host !== undefined) throw new Error(`${host} cannot be in ${PACK}. Import it from the module of its command.`);
  return new Map(paths.map((path) => [path, read(path)]));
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
    .map((name) => `exports.${name} = () => require(\`${specifierOf(MAIN, PACK)}\`).main();\n`)
    .join('');

/** The first function of the pack. Like require(), it forgets a module that throws. */
const loader = (ids) => `/*! Contains third-party code. See pack.LICENSES.txt. */
(function (functionOf, require, packFolder) {
"use strict";
${DEFER}const loaded = [];
function loadModule(id) {
  if (loaded[id] !== undefined) return loaded[id];
  loaded[id] = {};
  try {
    functionOf(id)(loaded[id], loadModule, require, packFolder, deferProperty);
  } catch (error) {
    loaded[id] = undefined;
    throw error;
  }
  return loaded[id];
}
loadModule(${ids.get(CATALOG)});
return loadModule(${ids.get(MAIN)}).main();
})`;

/** A module that exports a function for each specifier, which loads that package. */
function bundlePackages(specifiers, root, dist) {
  const sourceOf = (specifier) => (specifier === '#zod' ? join(dist, 'bundler/zod.mjs') : specifier);
  const loads = specifiers.map((each) => `loaders["${each}"] = () => require(${JSON.stringify(sourceOf(each))});`);
  const { outputFiles, metafile } = buildSync({
    ...FORMAT,
    absWorkingDir: root,
    stdin: { contents: loads.join('\n'), resolveDir: root },
    bundle: true,
    platform: 'node',
    // The package debug loads this one if it is installed. The bundle must not depend on that.
    alias: { 'supports-color': join(__dirname, 'empty.cjs') },
    write: false,
    metafile: true,
  });
  const code = `(function (loaders, loadModule, requireNow, __dirname) {
"use strict";
${DEFERRING_REQUIRE}${outputFiles[0].text}})`;
  return { code, metafile };
}

function relink(text, path, ids) {
  const deferred = HAS_SCHEMAS.test(text) ? deferConstants(deferImports(text)) : deferImports(text);
  const folder = specifierOf(posix.dirname(path), PACK);
  const body = deferred
    .replace(/\b__dirname\b/g, `require("node:path").join(packFolder, "${folder}")`)
    .replace(REQUIRE_PACKAGE, (call, specifier) => {
      const group = PACKAGES.find((specifiers) => specifiers.includes(specifier));
      return group === undefined ? call : `loadModule(${ids.get(group[0])})["${specifier}"]()`;
    })
    .replace(REQUIRE, (_, specifier) => {
      const target = resolveFrom(path, specifier);
      return ids.has(target) ? `loadModule(${ids.get(target)})` : `require("${specifierOf(target, PACK)}")`;
    });
  // The key names the function in stack traces.
  return `{ "${path}": function (${PARAMETERS}) {\n"use strict";\n${body}\n} }["${path}"]`;
}

/** One call of esbuild is much faster than one for each module. */
function minify(functions) {
  const { code } = transformSync(functions.map((each) => `$NEXT = ${each};`).join('\n'), FORMAT);
  const [helpers, ...minified] = code.split(/\$NEXT\s*=/);
  if (helpers !== '') throw new Error(`The modules of ${PACK} cannot share the helpers of esbuild: ${helpers}`);
  return minified.map((each) => `(${each.trim().replace(/;$/, '')})`);
}

/** ASCII is read without decoding. esbuild escapes other characters except in patterns, where the escape means the same. */
const toAscii = (code) =>
  code.replace(/[\u0080-\uffff]/g, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);
