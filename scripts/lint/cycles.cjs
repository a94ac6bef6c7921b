// The files of the source and of the samples form no cycle of values, and only the listed cycles of types.
const { importsIn } = require('./imports.cjs');
const { differences } = require('./tree.cjs');

/** The cycles that exist only through types, each by one of its files, with its reason. */
const TYPE_CYCLES = {
  'core/instance.ts': 'the services of a process receive that process',
  'core/worker/attempt/attempt.ts': 'the parts of an attempt receive that attempt',
  'core/workflows/engine/execution.ts': 'a trial receives the execution that it observes',
};

/** The groups of files that can all reach each other, by Tarjan's algorithm. */
function cyclesOf(imports) {
  const edges = Map.groupBy(imports, ({ file }) => file);
  const visited = new Set();
  const open = [];
  const cycles = [];
  /** Returns the lowest position in `open` that the file reaches. */
  function visit(file) {
    if (visited.has(file)) return open.includes(file) ? open.indexOf(file) : Number.POSITIVE_INFINITY;
    visited.add(file);
    const position = open.push(file) - 1;
    const lowest = Math.min(position, ...(edges.get(file) ?? []).map(({ target }) => visit(target)));
    if (lowest === position) cycles.push(open.splice(position).sort());
    return lowest;
  }
  for (const file of edges.keys()) visit(file);
  return cycles.filter((files) => files.length > 1);
}

module.exports = function lintCycles(tree) {
  const graphs = ['src', 'samples/src'].map((folder) => importsIn(tree, folder).imports);
  const nameOf = (files) => files.find((file) => file in TYPE_CYCLES) ?? files.join(' ');
  return {
    'Files may not form a cycle of values': graphs
      .flatMap((imports) => cyclesOf(imports.filter(({ isType }) => !isType)))
      .map((files) => files.join(' ')),
    'Files may not form a new cycle of types. Move the type to the file that needs it, or to one before both':
      differences(Object.keys(TYPE_CYCLES), graphs.flatMap(cyclesOf).map(nameOf)),
  };
};
