// The prerequisites of `npm start` and `npm test` in a fresh clone: the Node version, packages and dist/. Uses only
// Node's built-in modules, since no package is installed yet.
const { spawn, spawnSync } = require('node:child_process');
const {
  copyFileSync,
  existsSync,
  lstatSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} = require('node:fs');
const { join, resolve } = require('node:path');

const root = resolve(__dirname, '../..');
const OLDEST = 26;
const MODULES = join(root, 'node_modules');
/** npm writes this list of packages when an installation has succeeded. */
const INSTALLED = 'node_modules/.package-lock.json';

/** Exits with an explanation if this Node version is too old. */
function requireNode() {
  if (Number.parseInt(process.versions.node, 10) >= OLDEST) return;
  fail(
    `Muster needs Node ${OLDEST} or newer and this is ${process.versions.node}, so nothing was started.\n` +
      `Next: install it from https://nodejs.org, or run 'nvm install ${OLDEST}'.`,
  );
}

/** Installs all packages of the lock file, unless they are present and current. */
function installDependencies() {
  if (!isCurrent()) changePackages('installing what package-lock.json lists', ['ci']);
  // Unlike `npm ci`, this leaves the present packages in place, which a running demo may still load.
  else if (!areInstalled(Object.keys(readJson('package.json').devDependencies ?? {})))
    changePackages('adding those for tests and tools', ['install', '--no-save']);
}

/** In a fresh clone, installs only what the build, the demo and the examples need, in the versions of the lock file. */
function installBuildDependencies() {
  const names = readJson('scripts/install/build-packages.json');
  if (isCurrent() && areInstalled(names)) return;
  if (existsSync(MODULES) || isLink(MODULES)) return installDependencies();

  // npm cannot install some devDependencies and omit others, so it gets a package.json that names only these.
  const { dependencies, optionalDependencies, devDependencies, peerDependencies, peerDependenciesMeta, overrides } =
    readJson('package.json');
  const manifest = {
    dependencies,
    optionalDependencies,
    peerDependencies,
    peerDependenciesMeta,
    devDependencies: Object.fromEntries(names.map((name) => [name, devDependencies[name]])),
    overrides,
  };
  // Left by an installation that was interrupted.
  for (const name of readdirSync(root).filter((entry) => entry.startsWith('.packages-')))
    rmSync(join(root, name), { recursive: true, force: true });
  const draft = mkdtempSync(join(root, '.packages-'));
  // Not `finally`, which fail() would skip.
  process.once('exit', () => rmSync(draft, { recursive: true, force: true }));
  writeFileSync(join(draft, 'package.json'), JSON.stringify(manifest));
  for (const file of ['package-lock.json', '.npmrc']) copyFileSync(join(root, file), join(draft, file));
  changePackages('installing those for the build and the demo', ['ci', '--ignore-scripts'], draft);
  renameSync(join(draft, 'node_modules'), MODULES);
  rmSync(draft, { recursive: true });
}

/** Installs the packages of site/, which has its own lock file. */
function installSiteDependencies() {
  const site = join(root, 'site');
  if (!isCurrent(site)) changePackages('installing those for the site', ['ci', '--ignore-scripts'], site);
}

function isCurrent(folder = root) {
  return modified(join(folder, INSTALLED)) >= modified(join(folder, 'package-lock.json'));
}

function areInstalled(names) {
  const { packages } = readJson(INSTALLED);
  return names.every((name) => `node_modules/${name}` in packages);
}

/** Runs an npm command that installs packages, and exits if it fails. */
function changePackages(purpose, args, cwd = root) {
  // npm would change the target of a symlink, which other checkouts may share.
  if (isLink(join(cwd, 'node_modules')))
    return say(
      'Packages: node_modules is a symbolic link, so nothing is installed, though it does not match package-lock.json.\n' +
        'Next: run `npm ci` where it points to, or remove the link.',
    );
  const command = `npm ${args[0]}`;
  say(`Packages: ${purpose} (${command})`);
  const code = saying('Packages: installing', () => npm(args, cwd));
  if (code !== 0)
    fail(`${command} failed (${code}), so Muster cannot run. Next: read its lines above, then try again.`);
}

function npm(args, cwd) {
  // npm provides the path of its own script. A bare `npm` may be missing from PATH, or be another version.
  const script = process.env.npm_execpath;
  const [command, ...first] = script && /\.c?js$/.test(script) ? [process.execPath, script] : ['npm'];
  // NODE_ENV=production would omit TypeScript, and the log level of `npm test --silent` would hide why the installation
  // failed.
  return run(command, [...first, ...args, '--include=dev', '--no-audit', '--no-fund', '--loglevel=error'], { cwd });
}

/** Builds dist/ if a source is newer than the last build that succeeded. Returns the exit code. */
function build({ always = false } = {}) {
  const stamp = join(root, 'dist/.built');
  const sources = ['src', 'samples', 'patterns'].map((folder) => newestIn(join(root, folder)));
  const newest = Math.max(...sources, modified(join(root, 'tsconfig.build.json')));
  if (!always && modified(stamp) > newest) return 0;
  say('Build: compiling src/ to dist/');
  const code = saying('Build: compiling', () => run(process.execPath, [join(root, 'scripts/build.cjs')]));
  // Written only on success, because a failed tsc leaves files that must not count as a build.
  if (code === 0) writeFileSync(stamp, '');
  return code;
}

/**
 * Prints the elapsed time every few seconds. `work` blocks this process, so a child process does the printing. The
 * child exits when its stdin closes, which happens however this process ends.
 */
function saying(what, work) {
  const speaker = `
    let seconds = 0;
    setInterval(() => {
      seconds += 5;
      process.stderr.write(process.argv[1] + ', ' + seconds + ' s so far\\n');
    }, 5000);
    process.stdin.on('end', () => process.exit()).resume();`;
  const child = spawn(process.execPath, ['-e', speaker, what], { stdio: ['pipe', 'ignore', 'inherit'] });
  child.on('error', () => undefined);
  child.unref();
  try {
    return work();
  } finally {
    child.kill();
  }
}

/** Runs a command in the checkout with inherited stdio, and resolves to its exit code. */
function run(command, args, options = {}) {
  const { status, error } = spawnSync(command, args, { cwd: root, stdio: 'inherit', ...options });
  if (error) process.stderr.write(`${command}: ${error.message}\n`);
  return status ?? 1;
}

function newestIn(directory) {
  let newest = 0;
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name);
    newest = Math.max(newest, entry.isDirectory() ? newestIn(path) : modified(path));
  }
  // Removing a file changes only the directory's modification time.
  return Math.max(newest, modified(directory));
}

function readJson(path) {
  return JSON.parse(readFileSync(join(root, path), 'utf8'));
}

function modified(path) {
  return existsSync(path) ? statSync(path).mtimeMs : 0;
}

function isLink(path) {
  return lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() ?? false;
}

function say(line) {
  process.stderr.write(`${line}\n`);
}

function fail(text) {
  process.stderr.write(`${text}\n`);
  process.exit(1);
}

module.exports = {
  root,
  requireNode,
  installDependencies,
  installBuildDependencies,
  installSiteDependencies,
  build,
  run,
  say,
  fail,
};
