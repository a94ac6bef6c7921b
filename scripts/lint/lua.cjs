// The format of the Lua files, by StyLua.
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

module.exports = (tree) => ({
  'Format Lua with `npm run lint -- --write`': unformatted(tree),
});
module.exports.formatLua = formatLua;

if (require.main === module) formatLua(join(__dirname, '../..'));
