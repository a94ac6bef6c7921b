// Makes growth a decision: the size of src/ with the samples, that of the kernel, and the number of task fields stay
// within size-limits.json. Run directly, it prints the current numbers.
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

function measure(tree) {
  return {
    codeTokens: ['src', 'samples/src']
      .flatMap((folder) => tree.files(folder, /\.(tsx?|lua)$/))
      .reduce((sum, path) => sum + countTokens(tree, path), 0),
    kernelTokens: tree
      .files('src', /\.(ts|lua)$/)
      .filter((path) => path.startsWith(KERNEL))
      .reduce((sum, path) => sum + countTokens(tree, path), 0),
    taskFields: countTaskFields(tree),
  };
}

module.exports = function lintSize(tree) {
  const limits = JSON.parse(tree.read(LIMITS));
  return {
    [`The source must stay within the limits of ${LIMITS}. Raising a limit needs a reason, in that file and in its commit`]:
      Object.entries(measure(tree)).flatMap(([name, count]) => {
        const { limit, reason } = limits[name];
        if (!reason) return [`${name}: the limit has no reason`];
        return count <= limit ? [] : [`${name}: ${count} exceeds the limit of ${limit}`];
      }),
  };
};
module.exports.measure = measure;

if (require.main === module) console.log(measure(openTree(join(__dirname, '../..'))));
