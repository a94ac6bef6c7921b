// Keeps the script of each command, and V8's code for it (run-pack.cjs), in the folder of Node's compile cache.
// A file has a checksum, the length of the script, the script and the code.
const { hash } = require('node:crypto');
const { existsSync, readFileSync, renameSync, rmSync, writeFileSync } = require('node:fs');
const { getCompileCacheDir } = require('node:module');
const { join } = require('node:path');

const CHECKSUM_LENGTH = 40;
const NO_CACHE = { read: () => undefined, write() {} };

/** The cache of the command in `words`. `stats` tell this build of the pack from others at the same path. */
exports.commandCache = function commandCache(pack, { ino, size, ctimeMs }, words) {
  const folder = getCompileCacheDir();
  if (folder === undefined) return NO_CACHE;
  const command = words.find((word) => /^[a-z][a-z-]*$/.test(word)) ?? '';
  const file = join(folder, `muster-${hash('sha1', pack).slice(0, 12)}-${command}`);
  // V8 does not check the code, and crashes if it is damaged.
  const checksumOf = (body) => hash('sha1', `${ino} ${size} ${ctimeMs} ${hash('sha1', body)}`);
  return {
    read() {
      const bytes = readIfPossible(file);
      const body = bytes?.subarray(CHECKSUM_LENGTH);
      if (body === undefined || bytes.toString('latin1', 0, CHECKSUM_LENGTH) !== checksumOf(body)) return undefined;
      const end = 4 + body.readUInt32LE();
      return { source: body.toString('latin1', 4, end), code: end < body.length ? body.subarray(end) : undefined };
    },
    write({ source, code = Buffer.alloc(0) }) {
      const body = Buffer.concat([Buffer.alloc(4), Buffer.from(source, 'latin1'), code]);
      body.writeUInt32LE(source.length);
      writeIfPossible(file, Buffer.concat([Buffer.from(checksumOf(body)), body]));
    },
  };
};

function readIfPossible(file) {
  try {
    return readFileSync(file);
  } catch {
    // The command compiles its code again.
    return undefined;
  }
}

function writeIfPossible(file, bytes) {
  const draft = `${file}.${process.pid}`;
  try {
    writeFileSync(draft, bytes, { flag: 'wx', mode: 0o600 });
    renameSync(draft, file);
  } catch {
    // A full or read-only disk must not fail a command that has succeeded.
    if (existsSync(draft)) rmSync(draft);
  }
}
