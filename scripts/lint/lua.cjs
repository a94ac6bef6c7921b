// The rules for Lua files. Run directly, it formats them. test/contracts/luacheck.live.test.ts checks the assembled scripts.
const { writeFileSync } = require('node:fs');
const { join } = require('node:path');
const stylua = require('@johnnymorganz/stylua');
const { openTree } = require('./tree.cjs');

function formatted(tree, path) {
  // formatCode() consumes its configuration.
  const config = Object.assign(stylua.Config.new(), {
    syntax: stylua.LuaVersion.Lua51,
    column_width: 120,
    indent_type: stylua.IndentType.Spaces,
    indent_width: 2,
    quote_style: stylua.QuoteStyle.AutoPreferSingle,
    collapse_simple_statement: stylua.CollapseSimpleStatement.Always,
  });
  try {
    return stylua.formatCode(tree.read(path), config, undefined, stylua.OutputVerification.None);
  } catch (cause) {
    throw new Error(`${path} is not valid Lua 5.1: ${cause}`, { cause });
  }
}

const unformatted = (tree) => tree.files('src', /\.lua$/).filter((path) => formatted(tree, path) !== tree.read(path));

function formatLua(root) {
  const tree = openTree(root);
  for (const path of unformatted(tree)) writeFileSync(join(root, path), formatted(tree, path));
}

const CODEC = /\/(calls|commands|[\w-]*codec)\.lua$/;
/** The parameters of a function name a group of arguments. */
const NAMING_CALL = /\w\(unpack\(ARGV, i, i \+ \d+\)\)/g;
const DECLARATION = /^ *local [\w, ]+ =\s+(.*)$/gm;
const DECODERS = /\b(unpack|tonumber|cjson\.decode|string\.match)\(/g;
const LOOP_BOUND = /#ARGV|ARGV\[\w+\] do$/gm;

/** The lines that use ARGV other than to give an argument a name, or to end a loop. */
function positionalUses(text) {
  const callsOthers = (values) => /\w\(/.test(values.replace(DECODERS, '('));
  return text
    .replace(/^ *--.*$/gm, '')
    .replace(DECLARATION, (declaration, values) => (callsOthers(values) ? declaration : ''))
    .replace(NAMING_CALL, '')
    .replace(LOOP_BOUND, '')
    .split('\n')
    .filter((line) => line.includes('ARGV'));
}

module.exports = (tree) => ({
  'Format Lua with `npm run lint -- --write`': unformatted(tree),
  'Declare a key in a keys.ts, and write KEY.name in scripts': tree
    .files('src', /\.lua$/)
    .filter((path) => /(PREFIX|ARGV\[1\])\s+\.\.\s+':[^']/.test(tree.read(path))),
  'Decode ARGV into named locals before using it': tree
    .files('src', /\.lua$/)
    .filter((path) => !CODEC.test(path))
    .flatMap((path) => positionalUses(tree.read(path)).map((line) => `${path}: ${line.trim()}`)),
});
module.exports.formatLua = formatLua;

if (require.main === module) formatLua(join(__dirname, '../..'));
