// Joins the modules that most processes load into a few files in dist/chunks/, because Node takes longer to find and
// read hundreds of files than to run them. Each module is a function there, which runs when it is first required.
// Its own file in dist/ forwards to that function, so a process has one instance of it, whichever path it requires.
const { globSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } = require('node:fs');
const { join, posix, sep } = require('node:path');
const { transformSync } = require('esbuild');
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

const FOLDER = 'chunks';
/** What a process loads in each step, in their order. A module belongs to the first step that imports it. */
const STEPS = {
  index: ['index.js'],
  connect: ['app/client/servers.js', 'app/instance.js'],
  agent: ['app/agent/worker.js'],
};
/** The lease thread compiles its modules again, so their chunks hold no others. */
const LEASE_THREAD = 'core/worker/lease/lease-thread.js';
/** A slim bundle that only submits has what this can reach. The rest is kept apart, since bundlers take whole files. */
const SUBMITTER = 'app/client/connect.js';
/** What these load stays in its own files, so that a bundle for browsers contains no chunk. */
const BROWSER_ENTRIES = ['interfaces/client/index.js', 'integrations/chat/browser/index.js'];

/** Like require(), it returns the unfinished exports in a cycle, and forgets a module that throws. */
const LOADER = `const moduleFunctions = Object.values(MODULES);
const loadedModules = [];
function loadModule(id) {
  if (loadedModules[id] !== undefined) return loadedModules[id];
  loadedModules[id] = {};
  try {
    moduleFunctions[id].call(undefined, loadedModules[id]);
  } catch (error) {
    loadedModules[id] = undefined;
    throw error;
  }
  return loadedModules[id];
}
module.exports = loadModule;
`;

exports.buildChunks = function buildChunks(dist) {
  const read = (path) => readFileSync(join(dist, path), 'utf8');
  const write = (path, text) => writeFileSync(join(dist, path), text);
  const chunks = assignChunks(read);
  const places = new Map();
  for (const [chunk, paths] of chunks) for (const [id, path] of paths.entries()) places.set(path, { chunk, id });
  const others = globSync('{app,base,core,integrations,interfaces,modules}/**/*.js', { cwd: dist })
    .map((path) => path.replaceAll(sep, '/'))
    .concat(STEPS.index)
    .filter((path) => !places.has(path));
  for (const path of others) write(path, relink(read(path), path, places));

  mkdirSync(join(dist, FOLDER));
  for (const [chunk, paths] of chunks) {
    const modules = paths.map((path) => ({
      path,
      text: relink(read(path).replace(MAP_COMMENT, ''), path, places),
      map: JSON.parse(read(`${path}.map`)),
    }));
    const { code, map } = joinModules(modules, chunk);
    write(chunk, `${code}//# sourceMappingURL=${posix.basename(chunk)}.map\n`);
    write(`${chunk}.map`, map);
    for (const { path, text } of modules) {
      write(path, forwarder(text, path, places.get(path)));
      rmSync(join(dist, `${path}.map`));
    }
  }
};

/** A module outside the chunks needs no map: its file has the name and the comments of its source. */
exports.removeOtherMaps = function removeOtherMaps(dist) {
  for (const map of readdirSync(dist, { recursive: true })) {
    if (!map.endsWith('.js.map') || map.startsWith(FOLDER)) continue;
    const file = join(dist, map.slice(0, -'.map'.length));
    writeFileSync(file, readFileSync(file, 'utf8').replace(MAP_COMMENT, ''));
    rmSync(join(dist, map));
  }
};

const countLines = (text) => text.split('\n').length - 1;

/** Returns the paths of each chunk's modules, by the path of the chunk. */
function assignChunks(read) {
  const { targets, reachable } = moduleGraph(read);
  const forBrowsers = reachable(BROWSER_ENTRIES, REQUIRE);
  const forLeases = reachable([LEASE_THREAD], IMPORT);
  const forSubmitters = reachable([SUBMITTER], REQUIRE);
  const loadsMoreLater = (path) => targets(path, REQUIRE).length > targets(path, IMPORT).length;
  const chunks = new Map();
  for (const [step, entries] of Object.entries(STEPS)) {
    for (const path of reachable(entries, IMPORT).difference(forBrowsers)) {
      if (chunks.has(path) || USES_OWN_PATH.test(read(path))) continue;
      // Otherwise a slim bundle that imports agent() would also get the manager, which only serve() loads.
      if (!forSubmitters.has(path) && loadsMoreLater(path)) continue;
      const suffix = forLeases.has(path) ? '-lease' : forSubmitters.has(path) ? '' : '-rest';
      chunks.set(path, `${FOLDER}/${step}${suffix}.js`);
    }
  }
  return Map.groupBy(chunks.keys(), (path) => chunks.get(path));
}

/** Bypasses the forwarding files. Every require() stays a literal, which bundlers can follow. */
function relink(text, path, places) {
  const file = places.get(path)?.chunk ?? path;
  return text.replace(REQUIRE, (call, specifier) => {
    const target = resolveFrom(path, specifier);
    const { chunk, id } = places.get(target) ?? {};
    if (chunk === file) return `loadModule(${id})`;
    if (chunk !== undefined) return `require("${specifierOf(chunk, file)}")(${id})`;
    return file === path ? call : `require("${specifierOf(target, file)}")`;
  });
}

function joinModules(modules, chunk) {
  let code = '"use strict";\nconst MODULES = {\n';
  let line = countLines(code);
  const sections = [];
  for (const { path, text, map } of modules) {
    const sources = map.sources.map((source) => specifierOf(resolveFrom(path, source), chunk));
    sections.push({ offset: { line: line + 1, column: 0 }, map: { ...map, sources } });
    // The parentheses make V8 compile the function immediately, instead of parsing it twice.
    const entry = `"${path}": (function (exports) {\n${text}\n}),\n`;
    code += entry;
    line += countLines(entry);
  }
  // Not every tool reads a map with sections, so esbuild flattens it. It also removes the comments.
  const inline = Buffer.from(JSON.stringify({ version: 3, sections })).toString('base64');
  return transformSync(`${code}};\n${LOADER}//# sourceMappingURL=data:application/json;base64,${inline}`, {
    sourcemap: true,
  });
}

/** Node finds the names that an ES module may import in the last line, which never runs. */
function forwarder(text, path, { chunk, id }) {
  return `"use strict";
module.exports = require("${specifierOf(chunk, path)}")(${id});
0 && (${exportedNames(text)
    .map((name) => `exports.${name} = `)
    .join('')}0);
`;
}
