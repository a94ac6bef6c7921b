// The samples are a program of a user: they depend on the public API of the library, and the library not on them.
const { posix } = require('node:path');
const { captures } = require('./tree.cjs');

const FOLDER = 'samples/src';
/** Holds the source of a sample repository in strings. */
const DEMO_FILES = `${FOLDER}/demo-files.ts`;
const LOADER = 'src/interfaces/cli/samples/load.ts';
const PACKAGE_LISTS = ['dependencies', 'peerDependencies', 'optionalDependencies', 'devDependencies'];
const IMPORT = /(?:^(?:import|export) (?:[^;'=]*? from )?|\b(?:import|require)\(\s*)'([^']+)'/gm;
/** The members of Client that the published types omit. */
const INTERNAL_MEMBER = /\.(instance|callerContext|direct)\b|\{[^{}]*\b(instance)\b[^;()=]*\} = /g;

function importsIn(tree, folder) {
  const files = tree.files(folder, /\.tsx?$/).filter((file) => file !== DEMO_FILES);
  return files.flatMap((file) =>
    captures(tree.read(file), IMPORT).map((name) => ({
      file,
      target: name.startsWith('.') ? posix.join(posix.dirname(file), name) : name,
    })),
  );
}

const describe = ({ file, target }) => `${file} -> ${target}`;

module.exports = function lintSamples(tree) {
  const entries = Object.keys(JSON.parse(tree.read('package.json')).exports).map((path) => posix.join('muster', path));
  const manifest = JSON.parse(tree.read('samples/package.json'));
  const allowed = [...entries, ...PACKAGE_LISTS.flatMap((list) => Object.keys(manifest[list] ?? {}))];
  const isAllowed = ({ target }) =>
    target.startsWith(`${FOLDER}/`) || target.startsWith('node:') || allowed.includes(target);

  return {
    'A sample may import only public entry points, Node and the packages of samples/package.json': importsIn(
      tree,
      FOLDER,
    )
      .filter((each) => !isAllowed(each))
      .map(describe),
    'A sample may not use the internal members of a client': tree
      .files(FOLDER, /\.ts$/)
      .flatMap((file) => (tree.read(file).match(INTERNAL_MEMBER) ?? []).map((use) => `${file}: ${use}`)),
    [`The library may reach the samples only through ${LOADER}`]: importsIn(tree, 'src')
      .filter(({ file, target }) => target.startsWith('samples/') || (target === '#samples' && file !== LOADER))
      .map(describe),
  };
};
