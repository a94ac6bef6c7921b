// Installs packages that only some tests need into a folder below .muster/, so that `npm start` does not need them.
const { createHash } = require('node:crypto');
const { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } = require('node:fs');
const { dirname, join } = require('node:path');
const { run, say } = require('../../scripts/install/prepare.cjs');

/** A name that changes with the lock file in `source`. */
const lockDigest = (source) =>
  createHash('sha256')
    .update(readFileSync(join(source, 'package-lock.json')))
    .digest('hex')
    .slice(0, 8);

/**
 * Runs an npm `command` on copies of `files` from `source`. `folder` appears last, so that neither an interrupted nor a
 * concurrent installation exposes a partial one.
 */
function installPackages({ title, source, files = ['package.json', 'package-lock.json'], command = ['ci'], folder }) {
  if (existsSync(folder)) return folder;
  say(`Packages: installing ${title} in ${folder}`);
  mkdirSync(dirname(folder), { recursive: true });
  const draft = mkdtempSync(join(dirname(folder), 'draft-'));
  try {
    for (const file of files) copyFileSync(join(source, file), join(draft, file));
    const args = [...command, '--ignore-scripts', '--no-audit', '--no-fund', '--loglevel=error'];
    if (run('npm', args, { cwd: draft, stdio: ['ignore', 2, 2] }) !== 0)
      throw new Error(`npm failed for ${title}. Next: read its output above.`);
    if (!existsSync(folder)) renameSync(draft, folder);
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
  return folder;
}

module.exports = { installPackages, lockDigest };
