// The sources of an earlier version, in a folder of their own, with the packages that it depends on.
// The folder is inside this checkout, so that Node finds any other package there.
const { execFileSync } = require('node:child_process');
const { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } = require('node:fs');
const { join, resolve } = require('node:path');

const root = resolve(__dirname, '../..');
const RELEASES = join(root, '.muster/releases');
const git = (...args) =>
  execFileSync('git', args, { cwd: root, stdio: ['ignore', 'pipe', 'ignore'], maxBuffer: 2 ** 28 });

/** Returns undefined if the commit is unavailable (no git, or a shallow clone). */
function commitOf(revision) {
  try {
    return git('rev-parse', '--verify', '--quiet', `${revision}^{commit}`).toString().trim();
  } catch {
    return undefined;
  }
}

/** Returns a new folder. `flags` are passed to `npm ci`. */
function extract(commit, ...flags) {
  mkdirSync(RELEASES, { recursive: true });
  const directory = mkdtempSync(join(RELEASES, `${commit}-`));
  execFileSync('tar', ['-x', '-C', directory], { input: git('archive', commit) });
  execFileSync('npm', ['ci', '--ignore-scripts', '--prefer-offline', ...flags], { cwd: directory, stdio: 'pipe' });
  return directory;
}

/** A temporary checkout, which the caller may change. Returns undefined if the commit is unavailable. */
function checkOut(revision) {
  const commit = commitOf(revision);
  if (commit === undefined) return undefined;
  const directory = extract(commit);
  return { commit, directory, remove: () => rmSync(directory, { recursive: true, force: true }) };
}

/**
 * The folder of a checkout that all tests and runs share, and none may change. Its path is constant, because
 * register.cjs caches compiled sources by path.
 */
function sharedCheckOut(commit) {
  const directory = join(RELEASES, commit);
  if (existsSync(directory)) return directory;
  // Other processes see the whole folder or none.
  const partial = extract(commit, '--omit=dev');
  try {
    renameSync(partial, directory);
  } catch (error) {
    rmSync(partial, { recursive: true, force: true });
    // Another process was first.
    if (!existsSync(directory)) throw error;
  }
  return directory;
}

module.exports = { checkOut, commitOf, sharedCheckOut };
