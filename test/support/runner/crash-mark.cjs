// If a worker exits, Jest silently gives its file to a new one, and has no option against that. So each file leaves a
// mark while it runs, and fails if it finds its own.
const { hash } = require('node:crypto');
const { existsSync, rmSync, writeFileSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');

/** Returns a function that removes the mark. Throws if an earlier worker of this run has left it. */
function markRunning({ globalConfig, projectConfig }, testPath) {
  // Without workers, a crash ends the whole run.
  if (process.send === undefined) return () => undefined;
  const identity = [process.ppid, globalConfig.seed, projectConfig.id, testPath].join(' ');
  const mark = join(tmpdir(), `muster-running-${hash('sha1', identity)}`);
  const remove = () => rmSync(mark, { force: true });
  if (existsSync(mark)) {
    remove();
    throw new Error('The worker that ran this file crashed. Next: read its output above.');
  }
  writeFileSync(mark, '');
  return remove;
}

module.exports = { markRunning };
