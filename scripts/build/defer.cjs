// Rewrites a module of the command pack (command-pack.cjs) so that it does its work on first use. A command needs a few
// names of each module that it imports, and building the other schemas would take a third of its time.
const { parse } = require('@babel/parser');
const { transformSync } = require('esbuild');

/** An import of names, as tsc emits it. The code then refers to them as `variable.name`. */
const NAMED_IMPORT = /^(?:const|var) (\w+_\d+) = (require\("[^"]+"\));$/gm;
const COMPUTED = new Set(['ArrayExpression', 'CallExpression', 'MemberExpression', 'ObjectExpression']);
const MIN_TABLE_ENTRIES = 100;

/** The code that deferConstants() needs in its scope. */
exports.DEFER = `function deferProperty(object, name, compute) {
  const set = (value) => Object.defineProperty(object, name, { value, writable: true })[name];
  return Object.defineProperty(object, name, { get: () => set(compute()), set, enumerable: true, configurable: true });
}
`;

/** For bundled packages, which import these modules of Node at their start although a command rarely uses them. */
exports.DEFERRING_REQUIRE = `const require = (name) =>
  /^(node:)?(child_process|tls)$/.test(name) ? new Proxy({}, { get: (_, key) => requireNow(name)[key] }) : requireNow(name);
`;

/** An import runs its module when one of its names is first used. */
exports.deferImports = function deferImports(text) {
  const loads = new Map();
  const declared = text.replace(NAMED_IMPORT, (_, variable, load) => {
    loads.set(variable, load);
    return `let ${variable};`;
  });
  return declared.replace(/\b(\w+_\d+)\./g, (use, variable) =>
    loads.has(variable) ? `(${variable} ??= ${loads.get(variable)}).` : use,
  );
};

/** A constant is computed when it is first read. tsc has made the exported ones properties already. */
exports.deferConstants = function deferConstants(text) {
  const define = {};
  const codeOf = ({ start, end }) => `(${text.slice(start, end)})`;
  const deferredTable = ({ properties }) =>
    properties.reduce(
      (table, { key, value }) => `deferProperty(${table}, "${key.name}", () => ${codeOf(value)})`,
      '{}',
    );
  const statements = parse(text, { attachComment: false }).program.body.map((statement) => {
    const constant = constantOf(statement);
    if (constant === undefined || !COMPUTED.has(constant.value.type)) return text.slice(statement.start, statement.end);
    const { owner, name, value } = constant;
    if (owner === 'ownConstants') define[name] = `ownConstants.${name}`;
    const code = isLargeTable(value) ? deferredTable(value) : codeOf(value);
    return `deferProperty(${owner}, "${name}", () => ${code});`;
  });
  // esbuild knows the scopes, so it replaces only the references to the constants.
  return transformSync(['const ownConstants = {};', ...statements].join('\n'), { define }).code;
};

/** Such as the schemas of the settings, of which a command needs a few. */
const isLargeTable = ({ type, properties }) =>
  type === 'ObjectExpression' &&
  properties.length >= MIN_TABLE_ENTRIES &&
  properties.every((each) => each.type === 'ObjectProperty' && !each.computed && each.key.type === 'Identifier');

function constantOf({ type, kind, declarations, expression }) {
  if (type === 'VariableDeclaration' && kind === 'const' && declarations.length === 1) {
    const [{ id, init }] = declarations;
    return id.type === 'Identifier' ? { owner: 'ownConstants', name: id.name, value: init } : undefined;
  }
  if (expression?.type !== 'AssignmentExpression' || expression.left.object?.name !== 'exports') return undefined;
  return { owner: 'exports', name: expression.left.property.name, value: expression.right };
}
