// The packages are documented, and install on any platform and from any registry.
const { captures, differences } = require('./tree.cjs');

/** The folders that have a lock file and an .npmrc. */
const FOLDERS = ['', 'site/'];
const BUILD_PACKAGES = 'scripts/install/build-packages.json';
const IMPORTED_PACKAGE = /(?:\bfrom |\bimport[ (]|\brequire\()'((?:@[\w-]+\/)?[\w-]+)/g;

/** The development packages that the build or an example imports, and that `npm start` would not install. */
function omittedByStart(tree, devDependencies) {
  const installed = JSON.parse(tree.read(BUILD_PACKAGES));
  const files = ['src', 'samples/src', 'scripts/build', 'examples'].flatMap((folder) =>
    tree.files(folder, /\.([cm]js|tsx?)$/),
  );
  return files.flatMap((file) =>
    captures(tree.read(file), IMPORTED_PACKAGE)
      .filter((name) => Object.hasOwn(devDependencies, name) && !installed.includes(name))
      .map((name) => `${file}: ${name}`),
  );
}

const lockedPackages = (tree, file) => Object.entries(JSON.parse(tree.read(file)).packages);

function missingOptional(tree, file) {
  const locked = lockedPackages(tree, file);
  const known = new Set(locked.map(([path]) => path.split('node_modules/').pop()));
  return locked.flatMap(([path, entry]) =>
    Object.keys(entry.optionalDependencies ?? {})
      .filter((name) => !known.has(name))
      .map((name) => `${file}: ${path}: ${name}`),
  );
}

function namedRegistries(tree, folder) {
  const [lock, npmrc] = [`${folder}package-lock.json`, `${folder}.npmrc`];
  return [
    ...lockedPackages(tree, lock)
      .filter(([, { resolved }]) => resolved !== undefined)
      .map(([path]) => `${lock}: ${path}`),
    ...captures(tree.read(npmrc), /^(\S*registry) *=/gm).map((setting) => `${npmrc}: ${setting}`),
  ];
}

module.exports = function lintPackages(tree) {
  const { dependencies, optionalDependencies, devDependencies, peerDependencies } = JSON.parse(
    tree.read('package.json'),
  );
  const site = JSON.parse(tree.read('site/package.json'));

  return {
    'docs/internals/dependencies.md must list every package of package.json': differences(
      captures(tree.read('docs/internals/dependencies.md'), /^\| `([^`]+)` \|/gm),
      Object.keys({
        ...dependencies,
        ...optionalDependencies,
        ...devDependencies,
        ...peerDependencies,
        ...site.dependencies,
      }),
    ),
    [`${BUILD_PACKAGES} must list the development packages that the build and the examples import`]: omittedByStart(
      tree,
      devDependencies,
    ),
    'package-lock.json must include every optional dependency, so that other platforms find their binaries':
      FOLDERS.flatMap((folder) => missingOptional(tree, `${folder}package-lock.json`)),
    'The choice of a registry belongs to the user': FOLDERS.flatMap((folder) => namedRegistries(tree, folder)),
  };
};
