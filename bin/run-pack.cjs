// Runs the pack of the `muster` program (scripts/build/command-pack.cjs) with the code that V8 has compiled for earlier
// commands. Node's compile cache cannot do this, because it keeps only what is compiled before a module runs.
const { existsSync, readFileSync, renameSync, rmSync, writeFileSync } = require('node:fs');
const { createRequire, getCompileCacheDir } = require('node:module');
const { dirname, join } = require('node:path');
const { Script } = require('node:vm');
const { crc32 } = require('node:zlib');

/** A cache file begins with its checksum, and with the number of modules that its command had loaded. */
const HEADER_BYTES = 8;

exports.runPack = function runPack(pack, words) {
  const source = readFileSync(pack);
  const file = cacheFileOf(pack, words);
  // V8 compares only the length of the source, and crashes on damaged data. The checksum therefore covers both.
  const sourceSum = crc32(source);
  const cache = file === undefined ? undefined : readCache(file, sourceSum);
  const script = new Script(source.toString('latin1'), { filename: pack, cachedData: cache?.code });
  const cachedModules = cache === undefined || script.cachedDataRejected ? 0 : cache.modules;
  const program = script.runInThisContext()(createRequire(pack), dirname(pack));
  process.once('exit', (exitCode) => {
    const modules = program.countLoadedModules();
    if (file !== undefined && exitCode === 0 && modules > cachedModules)
      writeCache(file, sourceSum, { modules, code: script.createCachedData() });
  });
  return program.main();
};

/** Each command has its own file, so that it reads no code of the others. There is none if Node has no compile cache. */
function cacheFileOf(pack, words) {
  const folder = getCompileCacheDir();
  const command = words.find((word) => /^[a-z][a-z-]*$/.test(word)) ?? '';
  return folder === undefined ? undefined : join(folder, `muster-${crc32(pack).toString(16)}-${command}`);
}

function readCache(file, sourceSum) {
  let bytes;
  try {
    bytes = readFileSync(file);
  } catch {
    // The command compiles its code again.
    return undefined;
  }
  const code = bytes.subarray(HEADER_BYTES);
  const isValid = code.length > 0 && bytes.readUInt32LE(0) === crc32(code, sourceSum);
  return isValid ? { modules: bytes.readUInt32LE(4), code } : undefined;
}

function writeCache(file, sourceSum, { modules, code }) {
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt32LE(crc32(code, sourceSum), 0);
  header.writeUInt32LE(modules, 4);
  const draft = `${file}.${process.pid}`;
  try {
    writeFileSync(draft, Buffer.concat([header, code]), { flag: 'wx', mode: 0o600 });
    renameSync(draft, file);
  } catch {
    // A full or read-only disk must not fail a command that has succeeded.
    if (existsSync(draft)) rmSync(draft);
  }
}
