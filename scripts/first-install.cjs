// `npm ci` for a fresh clone, with half the downloads and in two thirds of the time. package-lock.json names no registry, so that it works with
// any. npm then fetches the list of all versions of each package, only to learn the address of one. Here it gets a copy of the lock file with the
// usual addresses in the user's registry. It still checks each package against its hash.
const { copyFileSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } = require('node:fs');
const { join } = require('node:path');

const FOLDER = 'node_modules/';

/**
 * Makes `root`/node_modules, which must not exist. `npmCi(folder)` runs npm there and returns its exit code. Returns whether it succeeded: a
 * registry may have its files at other addresses.
 */
function installFirst(root, registry, npmCi) {
  const aside = join(root, '.install');
  const read = (file) => JSON.parse(readFileSync(join(root, file), 'utf8'));
  const write = (file, value) => writeFileSync(join(aside, file), JSON.stringify(value));
  // An installation that was interrupted leaves it.
  rmSync(aside, { recursive: true, force: true });
  mkdirSync(aside);
  try {
    // Without its scripts, which need the other files of the checkout.
    write('package.json', { ...read('package.json'), scripts: {} });
    write('package-lock.json', withAddresses(read('package-lock.json'), registry));
    if (existsSync(join(root, '.npmrc'))) copyFileSync(join(root, '.npmrc'), join(aside, '.npmrc'));
    if (npmCi(aside) !== 0) return false;
    renameSync(join(aside, FOLDER), join(root, FOLDER));
    return true;
  } finally {
    rmSync(aside, { recursive: true, force: true });
  }
}

function withAddresses(lock, registry) {
  const packages = Object.entries(lock.packages).map(([path, entry]) => {
    if (!path.startsWith(FOLDER)) return [path, entry];
    // An entry has a name only if the package is installed under another one.
    const name = entry.name ?? path.slice(path.lastIndexOf(FOLDER) + FOLDER.length);
    const file = `${name.split('/').at(-1)}-${entry.version}.tgz`;
    return [path, { resolved: `${registry.replace(/\/$/, '')}/${name}/-/${file}`, ...entry }];
  });
  return { ...lock, packages: Object.fromEntries(packages) };
}

module.exports = { installFirst };
