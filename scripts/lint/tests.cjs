// Integration tests use the logins of a deployment, unless they say why they cannot.
const { differences } = require('./tree.cjs');

const LIST = 'test/support/administrators.txt';
const IMPORTS_WORLD = /^import \{[^}]*\} from '[./]+(support\/)?world\.js'/m;
const OPENS_WORLD = /\b(world|World\.open)\(/;
const REASON = /^\s*\/\/ As an administrator: \S/m;

module.exports = function lintTests(tree) {
  const listed = tree.read(LIST).match(/^test\/.*/gm);
  const unexplained = tree.files('test', /\.ts$/).filter((file) => {
    const text = tree.read(file);
    return IMPORTS_WORLD.test(text) && OPENS_WORLD.test(text) && !REASON.test(text);
  });
  return {
    [`Use DeployedWorld instead of world(), or add the comment '// As an administrator: REASON'. ${LIST} only shrinks`]:
      differences(listed, unexplained),
  };
};
