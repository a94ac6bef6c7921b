// The sources of an earlier version, in a folder of their own, run with the packages of this one.
const { execFileSync } = require('node:child_process');
const { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { dirname, join, resolve } = require('node:path');

const root = resolve(__dirname, '../..');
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

function extract(commit, directory, packages) {
  execFileSync('tar', ['-x', '-C', directory], { input: git('archive', commit) });
  symlinkSync(packages, join(directory, 'node_modules'));
}

/** A temporary checkout, which the caller may change. Returns undefined if the commit is unavailable. */
function checkOut(revision) {
  const commit = commitOf(revision);
  if (commit === undefined) return undefined;
  const directory = mkdtempSync(join(tmpdir(), 'muster-earlier-'));
  extract(commit, directory, join(root, 'node_modules'));
  return { commit, directory, remove: () => rmSync(directory, { recursive: true, force: true }) };
}

/**
 * The folder of a checkout that all tests and runs share, and none may change. Its path is constant, because
 * register.cjs caches compiled sources by path.
 */
function sharedCheckOut(commit) {
  const directory = join(root, '.muster/releases', commit);
  if (existsSync(directory)) return directory;
  mkdirSync(dirname(directory), { recursive: true });
  // Other processes see the whole folder or none.
  const partial = mkdtempSync(`${directory}-`);
  extract(commit, partial, '../../../node_modules');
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
