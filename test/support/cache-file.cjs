// The cache of compiled code that the processes of tests share.
const { mkdirSync, renameSync, writeFileSync } = require('node:fs');
const { dirname, join } = require('node:path');

const CACHE = join(__dirname, '../../node_modules/.cache/muster-sources');

/** Others see the whole file or none. If the folder belongs to another user, nothing is written: the caller works without the cache. */
function keep(file, content) {
  try {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(`${file}.${process.pid}`, content);
    renameSync(`${file}.${process.pid}`, file);
  } catch (error) {
    if (!['EACCES', 'EPERM', 'EROFS'].includes(error.code)) throw error;
  }
}

module.exports = { CACHE, keep };
