// The imports of the Python package form no cycle. Imports in functions and under TYPE_CHECKING count.
const { posix } = require('node:path');
const { differences } = require('./tree.cjs');

const PACKAGE = 'clients/python/src/muster';
const IMPORT = /^[ \t]*from (\.+|muster\b\.?)([\w.]*) import (\([^)]*\)|.*)/gm;

/** The groups of modules that do import each other, each with its reason. */
const CYCLES = {
  '_json _pydantic _schema': 'a value is written only if its schema reads it back, and a schema writes values',
  'langgraph/_callers langgraph/_meter langgraph/_observer langgraph/_run langgraph/_tool_calls':
    'only for types: the parts of a run receive that run',
};

/** By module, such as 'langgraph/_run': the modules that it imports. */
function importsOf(tree) {
  const modules = tree.files(PACKAGE, /\.py$/).map((file) => posix.relative(PACKAGE, file).slice(0, -'.py'.length));
  const targets = (module) =>
    [...tree.read(`${PACKAGE}/${module}.py`).matchAll(IMPORT)].flatMap(([, start, path, names]) => {
      const folder = start.startsWith('.') ? posix.join(module, '../'.repeat(start.length)) : '';
      const from = posix.join(folder, path.replaceAll('.', '/'));
      // A name is a module of a package, or a member of a module or of a package's __init__.py.
      const candidates = (name) => [posix.join(from, name), from, posix.join(from, '__init__')];
      return names.match(/\w+/g).flatMap((name) => candidates(name).find((each) => modules.includes(each)) ?? []);
    });
  return new Map(modules.map((module) => [module, targets(module)]));
}

function reachable(imports, module) {
  const found = new Set(imports.get(module));
  for (const each of found) for (const next of imports.get(each)) found.add(next);
  return found;
}

module.exports = function lintPython(tree) {
  const imports = importsOf(tree);
  const reach = new Map([...imports.keys()].map((module) => [module, reachable(imports, module)]));
  const cycles = [...reach].map(([module, found]) => [...found].filter((each) => reach.get(each).has(module)));
  return {
    'Python modules may not import each other in a cycle. Declare a Protocol for what the earlier one needs':
      differences(
        Object.keys(CYCLES),
        cycles.filter((cycle) => cycle.length > 1).map((cycle) => cycle.sort().join(' ')),
      ),
  };
};
