// `npm ci` with half the downloads, in two thirds of the time. package-lock.json names no registry, so that it works with any. npm then fetches
// the list of all versions of each package, only to learn the address of one. Here it gets a copy of the lock file with the usual addresses in
// the user's registries. It still checks each package against its hash.
const { spawnSync } = require('node:child_process');
const {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} = require('node:fs');
const { join } = require('node:path');

// Development packages always: TypeScript is one of them, and NODE_ENV=production would leave it out.
// Errors shown even under `npm test --silent`: the outer npm's log level would otherwise hide why this one failed.
const CI = ['ci', '--include=dev', '--no-audit', '--no-fund', '--loglevel=error'];
/** npm's codes for an address at which the registry has no such package. */
const WRONG_ADDRESS = /\b(E4\d\d|EINTEGRITY|TAR_BAD_ARCHIVE)\b/;
const MODULES = 'node_modules';
/** Below node_modules, so that it is on the same disk, and any `npm ci` removes what an interruption has left. */
const ASIDE = '.install';
/** npm's record of what is installed. */
const RECORD = '.package-lock.json';

/** Installs the packages of the folder `root`. Returns the exit code. */
function npmCi(root) {
  const { status, stderr, error } = withAddresses(root) ?? npm(root, CI, 'inherit');
  process.stderr.write(error === undefined ? (stderr ?? '') : `npm: ${error.message}\n`);
  return status ?? 1;
}

function npm(cwd, args, stdio = 'pipe') {
  // npm names its own script when it runs us; a bare `npm` may be missing from PATH or be another version.
  const script = process.env.npm_execpath;
  const [command, ...first] = script && /\.c?js$/.test(script) ? [process.execPath, script] : ['npm'];
  return spawnSync(command, [...first, ...args], { cwd, stdio, encoding: 'utf8' });
}

/** How npm ended; undefined if it has to look up the addresses itself. */
function withAddresses(root) {
  const listed = npm(root, ['config', 'list', '--json']);
  if (listed.status !== 0) return undefined;
  const config = JSON.parse(listed.stdout);
  // npm does not tell a password that is part of an address.
  const isHidden = ([name, value]) => /(^|:)registry$/.test(name) && /\/\/[^/]*@/.test(value);
  if (config['dry-run'] || Object.entries(config).some(isHidden)) return undefined;
  const aside = join(root, MODULES, ASIDE);
  try {
    copyProject(root, aside, config);
    // --prefix would move the global settings too.
    const ended = npm(root, [...CI, `--prefix=${aside}`, `--globalconfig=${config.globalconfig}`]);
    if (ended.status !== 0) return WRONG_ADDRESS.test(ended.stderr) ? undefined : ended;
    replacePackages(join(root, MODULES), join(aside, MODULES));
    return ended;
  } catch (error) {
    // On Windows, a virus scanner can keep a folder from being moved.
    process.stderr.write(`Packages: ${error.message}. Trying the plain \`npm ci\`.\n`);
    return undefined;
  } finally {
    if (existsSync(aside)) remove(aside);
  }
}

function copyProject(root, aside, config) {
  const read = (file) => JSON.parse(readFileSync(join(root, file), 'utf8'));
  const write = (file, value) => writeFileSync(join(aside, file), JSON.stringify(value));
  remove(aside);
  mkdirSync(aside, { recursive: true });
  // Without its scripts, which need the other files of the checkout.
  write('package.json', { ...read('package.json'), scripts: {} });
  const lock = read('package-lock.json');
  for (const [path, entry] of Object.entries(lock.packages))
    if (path.startsWith(`${MODULES}/`)) entry.resolved ??= addressOf(path, entry, config);
  write('package-lock.json', lock);
  if (existsSync(join(root, '.npmrc'))) cpSync(join(root, '.npmrc'), join(aside, '.npmrc'));
}

function addressOf(path, entry, config) {
  // An entry has a name only if the package is installed under another one.
  const name = entry.name ?? path.split(`${MODULES}/`).at(-1);
  const parts = name.split('/');
  const registry = config[`${parts[0]}:registry`] ?? config.registry;
  return `${registry.replace(/\/$/, '')}/${name}/-/${parts.at(-1)}-${entry.version}.tgz`;
}

/** The record goes first and comes last, so that half of this never passes for an installation. */
function replacePackages(modules, fresh) {
  for (const name of [RECORD, ...readdirSync(modules)]) if (name !== ASIDE) remove(join(modules, name));
  const packages = readdirSync(fresh).filter((name) => name !== RECORD);
  for (const name of [...packages, RECORD]) renameSync(join(fresh, name), join(modules, name));
}

const remove = (path) => rmSync(path, { recursive: true, force: true });

module.exports = { npmCi };
