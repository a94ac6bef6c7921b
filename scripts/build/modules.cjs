// Reads the modules that tsc has emitted, for the steps that join them (chunks.cjs, command-pack.cjs).
const { posix } = require('node:path');

const REQUIRE = /\brequire\(["'](\.[^"']+)["']\)/g;
/** The forms in which tsc emits an import declaration. Any other require() loads on first use. */
const IMPORT = /^(?:(?:const|var) \w+ = (?:\w+\()?)?require\("(\.[^"]+)"\)/gm;
const EXPORT = /\bexports\.([\w$]+) = |^Object\.defineProperty\(exports, "([\w$]+)"/gm;
const USES_OWN_PATH = /\b(__dirname|__filename|require\.(resolve|main))\b/;
const MAP_COMMENT = /^\/\/# sourceMappingURL=.*\n?/m;

const resolveFrom = (path, specifier) => posix.join(posix.dirname(path), specifier);
const specifierOf = (target, from) =>
  posix.relative(posix.dirname(`/dist/${from}`), `/dist/${target}`).replace(/^(?!\.)/, './');

const exportedNames = (text) => [
  ...new Set(Array.from(text.matchAll(EXPORT), ([, assigned, defined]) => assigned ?? defined)),
];

/** `read` returns the text of a module. `pattern` is IMPORT or REQUIRE. */
function moduleGraph(read) {
  const known = new Map([IMPORT, REQUIRE].map((pattern) => [pattern, new Map()]));
  const findTargets = (path, pattern) =>
    path.endsWith('.js') ? Array.from(read(path).matchAll(pattern), ([, each]) => resolveFrom(path, each)) : [];
  const targets = (path, pattern) => known.get(pattern).getOrInsertComputed(path, () => findTargets(path, pattern));
  const reachable = (entries, pattern) => {
    const found = new Set(entries);
    for (const path of found) for (const target of targets(path, pattern)) found.add(target);
    return found;
  };
  return { targets, reachable };
}

module.exports = {
  exportedNames,
  IMPORT,
  MAP_COMMENT,
  moduleGraph,
  REQUIRE,
  resolveFrom,
  specifierOf,
  USES_OWN_PATH,
};
