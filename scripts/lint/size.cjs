// Makes growth a decision: the size of src/ with the samples, that of the kernel, the number of task fields, and what
// users have to learn stay within size-limits.json. Run directly, it prints the current numbers.
const { join } = require('node:path');
const { parse } = require('@babel/parser');
const { openTree } = require('./tree.cjs');

const LIMITS = 'scripts/lint/size-limits.json';
const KERNEL = 'src/core/queue/';
const TASK_KEYS = 'src/core/policies/keys.ts';

/** The lexical elements of Lua 5.1. At each position, the first alternative that matches applies. */
const LUA_TOKEN = new RegExp(
  [
    /--\[(?<commentLevel>=*)\[[\s\S]*?\]\k<commentLevel>\]|--.*/,
    /\[(?<stringLevel>=*)\[[\s\S]*?\]\k<stringLevel>\]/,
    /'(?:\\[\s\S]|[^'\\])*'|"(?:\\[\s\S]|[^"\\])*"/,
    /\.?\d(?:[eE][+-]|[\w.])*/,
    /\w+/,
    /\.\.\.?|[=~<>]=|\S/,
  ]
    .map(({ source }) => source)
    .join('|'),
  'g',
);

function countLuaTokens(text) {
  return (text.match(LUA_TOKEN) ?? []).filter((token) => !token.startsWith('--')).length;
}

function parseTypeScript(tree, path) {
  const plugins = [['typescript', { dts: path.endsWith('.d.ts') }], ...(path.endsWith('.tsx') ? ['jsx'] : [])];
  // The type checker reports the errors from which the parser recovers.
  const options = { sourceType: 'module', plugins, tokens: true, attachComment: false, errorRecovery: true };
  try {
    return parse(tree.read(path), options);
  } catch (cause) {
    throw new Error(`${path} is not valid TypeScript: ${cause.message}`, { cause });
  }
}

function isCode({ type, value }) {
  if (type === 'CommentLine' || type === 'CommentBlock' || type.label === 'eof') return false;
  const isIndentation = type.label === 'jsxText' && value.trim() === '';
  return !isIndentation;
}

function countTokens(tree, path) {
  if (path.endsWith('.lua')) return countLuaTokens(tree.read(path));
  return parseTypeScript(tree, path).tokens.filter(isCode).length;
}

/** The fields of TASK, including those of the objects that it spreads. Each of those is a constant of a keys.ts. */
function countTaskFields(tree) {
  const constantsOf = (path) =>
    parseTypeScript(tree, path).program.body.flatMap(({ declaration }) => declaration?.declarations ?? []);
  const constants = tree
    .files('src', /^keys\.ts$/)
    .filter((path) => path.endsWith('/keys.ts'))
    .flatMap(constantsOf);
  const initialOf = (name) => constants.find(({ id }) => id.name === name)?.init;
  const count = ({ properties }) =>
    properties.reduce((sum, { argument }) => sum + (argument ? count(initialOf(argument.name)) : 1), 0);
  const fields = initialOf('TASK')?.arguments?.[1];
  if (fields === undefined) throw new Error(`${TASK_KEYS} must export TASK = defineHash(name, { ... })`);
  return count(fields);
}

/** The names that the entry points export, whether values or types. */
function countExports(tree) {
  const sourceOf = (types) => (types.default ?? types).replace('./dist/', 'src/').replace('.d.ts', '.ts');
  return Object.values(JSON.parse(tree.read('package.json')).exports)
    .flatMap(({ types }) => (types === undefined ? [] : parseTypeScript(tree, sourceOf(types)).program.body))
    .filter(({ type }) => type === 'ExportNamedDeclaration')
    .reduce((sum, { specifiers, declaration }) => sum + (declaration ? 1 : specifiers.length), 0);
}

const sumTokens = (tree, paths) => paths.reduce((sum, path) => sum + countTokens(tree, path), 0);

/** Counts the entries of a generated reference, which tests keep equal to the source. The lint thus needs no build. */
const entriesOf = (page, entry) => (tree) => tree.read(page).match(entry)?.length ?? 0;

const MEASURES = {
  codeTokens: (tree) =>
    sumTokens(
      tree,
      ['src', 'samples/src'].flatMap((folder) => tree.files(folder, /\.(tsx?|lua)$/)),
    ),
  kernelTokens: (tree) =>
    sumTokens(
      tree,
      tree.files('src', /\.(ts|lua)$/).filter((path) => path.startsWith(KERNEL)),
    ),
  taskFields: countTaskFields,
  commands: entriesOf('docs/reference/cli.md', /^### `muster /gm),
  settings: entriesOf('docs/reference/settings.md', /^\| `[A-Z]/gm),
  errorCodes: entriesOf('docs/errors.md', /^\| <a id=/gm),
  exports: countExports,
};

module.exports = function lintSize(tree) {
  return {
    [`The source must stay within the limits of ${LIMITS}. Raising a limit needs a reason, in that file and in its commit`]:
      Object.entries(JSON.parse(tree.read(LIMITS))).flatMap(([name, { limit, reason }]) => {
        if (!reason) return [`${name}: the limit has no reason`];
        const count = MEASURES[name](tree);
        return count <= limit ? [] : [`${name}: ${count} exceeds the limit of ${limit}`];
      }),
  };
};

if (require.main === module) {
  const tree = openTree(join(__dirname, '../..'));
  for (const [name, measure] of Object.entries(MEASURES)) console.log(`${name}: ${measure(tree)}`);
}
