// Loads the modules of a program from one file, with the code that V8 made of them. The hundreds of processes of a test run load some 600 modules
// each, which takes most of their CPU time otherwise. The first process of a program writes the file; a module that has changed is loaded as ever.
const { createHash } = require('node:crypto');
const { existsSync, readFileSync, statSync } = require('node:fs');
const Module = require('node:module');
const { dirname, isAbsolute, join, sep } = require('node:path');
const { cachedDataVersionTag } = require('node:v8');
const { Script } = require('node:vm');
const { CACHE, keep } = require('./cache-file.cjs');

const PACKAGES = `${sep}node_modules${sep}`;
/** Fewer new modules than this are not worth a new file. */
const FEW = 30;
/** By then a program has called most of the functions that it ever calls. */
const WARM_MS = 2500;

/** For this process. `compile` makes JavaScript of a TypeScript source; without it, those are loaded as before. */
function packModules(compile) {
  // V8 refuses code that another version of it has made, or the same with other flags.
  const key = createHash('sha1').update(`${process.argv[1]}\n${cachedDataVersionTag()}`).digest('hex');
  const file = join(CACHE, `${key}.pack`);
  const versionOfPackages = versionOf(join(__dirname, '../../node_modules/.package-lock.json'));
  const known = read(file, versionOfPackages);
  /** By filename: what the next file will have. */
  const loaded = new Map();
  const resolved = new Map(known.resolved);
  let news = 0;

  const resolveFilename = Module._resolveFilename;
  Module._resolveFilename = function resolveKnown(request, parent, isMain, options) {
    if (options !== undefined || !parent?.filename) return resolveFilename.call(this, request, parent, isMain, options);
    const from = `${dirname(parent.filename)}\n${request}`;
    let found = resolved.get(from);
    const isGone = found !== undefined && isAbsolute(found) && !found.includes(PACKAGES) && !existsSync(found);
    if (found === undefined || isGone) {
      found = resolveFilename.call(this, request, parent, isMain, options);
      resolved.set(from, found);
    }
    return found;
  };

  /** `text`: the source in its function, as Node wraps it. */
  const run = (module, filename, { version, text, code }) => {
    const script = new Script(text, { filename, cachedData: code });
    if (code === undefined || script.cachedDataRejected) news += 1;
    loaded.set(filename, { version, text, script });
    const require = (id) => module.require(id);
    require.resolve = (request, options) => Module._resolveFilename(request, module, false, options);
    require.main = process.mainModule;
    require.extensions = Module._extensions;
    require.cache = Module._cache;
    const { exports } = module;
    script.runInThisContext().call(exports, exports, require, module, filename, dirname(filename));
  };

  const loadScript = Module._extensions['.js'];
  const load = (original) => (module, filename) => {
    const version = filename.includes(PACKAGES) ? versionOfPackages : versionOf(filename);
    const found = known.modules.get(filename);
    if (found?.version === version) return run(module, filename, { version, ...found.read() });
    module._compile = (source, name, format) => {
      delete module._compile;
      // An ES module, which newer versions of Node can require; or code that loads one, which only works as Node compiles it.
      if (format === 'module' || /\bimport\(/.test(source)) return module._compile(source, name, format);
      return run(module, filename, { version, text: Module.wrap(source.replace(/^#!.*/, '')) });
    };
    return original(module, filename);
  };
  Module._extensions['.js'] = load(loadScript);
  if (compile !== undefined)
    Module._extensions['.ts'] = load((module, filename) => module._compile(compile(filename), filename));

  let isDue = false;
  const save = () => {
    if (news < FEW && !isDue) return;
    [news, isDue] = [0, false];
    write(file, { versionOfPackages, loaded, resolved, known });
  };
  // Once the program has started, since it may be killed. Then again, since V8 compiles a function only when it is first called.
  setImmediate(() => {
    if (news < FEW) return;
    save();
    isDue = true;
    setTimeout(save, WARM_MS).unref();
  });
  // Also for what it has loaded later.
  process.once('exit', save);
}

/** Changes when the file does. */
const versionOf = (file) => {
  const { mtimeMs, size } = statSync(file, { throwIfNoEntry: false }) ?? {};
  return `${mtimeMs} ${size}`;
};

// The file: the lengths of the next two parts; the index as JSON; all texts in ASCII; then the other texts, and the code.
function read(file, versionOfPackages) {
  const none = { modules: new Map(), resolved: [] };
  if (!existsSync(file)) return none;
  const bytes = readFileSync(file);
  const begin = 8 + bytes.readUInt32LE(0);
  const rest = begin + bytes.readUInt32LE(4);
  const index = JSON.parse(bytes.toString('utf8', 8, begin));
  // Packages may have moved.
  if (index.versionOfPackages !== versionOfPackages) return none;
  // One string that V8 keeps outside its heap: parts of it are no copies.
  const ascii = bytes.latin1Slice(begin, rest);
  const modules = index.modules.map(([name, version, isAscii, textAt, textLength, codeAt, codeLength]) => {
    const text = () =>
      isAscii
        ? ascii.slice(textAt, textAt + textLength)
        : bytes.toString('utf8', rest + textAt, rest + textAt + textLength);
    const code = () => bytes.subarray(rest + codeAt, rest + codeAt + codeLength);
    return [name, { version, read: () => ({ text: text(), code: code() }) }];
  });
  return { modules: new Map(modules), resolved: index.resolved };
}

function write(file, { versionOfPackages, loaded, resolved, known }) {
  const ascii = { bytes: [], length: 0 };
  const others = { bytes: [], length: 0 };
  const add = (part, bytes) => {
    part.bytes.push(bytes);
    part.length += bytes.length;
    return [part.length - bytes.length, bytes.length];
  };
  const all = new Map(
    [...loaded].map(([name, { version, text, script }]) => [name, { version, text, code: script.createCachedData() }]),
  );
  // What other processes of the program have loaded.
  for (const [name, { version, read }] of known.modules) if (!all.has(name)) all.set(name, { version, ...read() });
  const modules = [...all].map(([name, { version, text, code }]) => {
    const bytes = Buffer.from(text);
    const isAscii = bytes.length === text.length;
    return [name, version, isAscii, ...add(isAscii ? ascii : others, bytes), ...add(others, code)];
  });
  const index = Buffer.from(JSON.stringify({ versionOfPackages, modules, resolved: [...resolved] }));
  const lengths = Buffer.alloc(8);
  lengths.writeUInt32LE(index.length, 0);
  lengths.writeUInt32LE(ascii.length, 4);
  keep(file, Buffer.concat([lengths, index, ...ascii.bytes, ...others.bytes]));
}

module.exports = { packModules };
