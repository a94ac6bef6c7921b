// `npm run lint`: Biome, which receives the arguments (such as `--write`), and the project's own rules in lint/.
const { join } = require('node:path');
const { openTree } = require('./lint/tree.cjs');
const { installDependencies, root, run, say } = require('./install/prepare.cjs');

/** Each module maps a checkout to its rules, and each rule to the places that violate it. */
const RULE_MODULES = [
  'imports',
  'kernel',
  'cycles',
  'source',
  'comments',
  'samples',
  'manual',
  'packages',
  'python',
  'lua',
  'tests',
  'size',
].map((name) => `lint/${name}.cjs`);

/** One message for each rule that the checkout in `folder` violates. */
function violations(folder) {
  const tree = openTree(folder);
  return RULE_MODULES.flatMap((name) =>
    Object.entries(require(`./${name}`)(tree))
      .filter(([, places]) => places.length > 0)
      .map(([rule, places]) => [`${rule} (scripts/${name}):`, ...new Set(places)].join('\n  ')),
  );
}

module.exports = { violations };

if (require.main === module) {
  installDependencies();
  const biome = join(root, 'node_modules/@biomejs/biome/bin/biome');
  const code = run(process.execPath, [biome, 'check', '.', '--error-on-warnings', ...process.argv.slice(2)]);
  if (process.argv.includes('--write')) require('./lint/lua.cjs').formatLua(root);
  const messages = violations(root);
  for (const message of messages) say(message);
  process.exitCode = code === 0 && messages.length === 0 ? 0 : 1;
}
