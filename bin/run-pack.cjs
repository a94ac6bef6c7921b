// Runs the `muster` program from its pack (scripts/build/command-pack.cjs), which has the function of each module.
//
// The first run of a command compiles its modules one by one, and stores them in the cache as one script. The second
// adds the code that V8 has compiled for that script while it ran. Later runs read nothing else, and compile nothing.
// Node's compile cache cannot do this, because it keeps only what is compiled before a module runs.
const { fstatSync, openSync, readFileSync } = require('node:fs');
const { createRequire } = require('node:module');
const { dirname } = require('node:path');
const { runInThisContext, Script } = require('node:vm');
const { commandCache } = require('./command-cache.cjs');

/** Two modules are separated by a line with a form feed, which esbuild never prints. */
const SEPARATOR = '\n\f\n';

function runPack(filename, words) {
  // The open file stays the same if Muster is upgraded while the command runs.
  const file = openSync(filename);
  let modules;
  const allModules = () => (modules ??= splitModules(readFileSync(file, 'latin1')));

  const cache = commandCache(filename, fstatSync(file), words);
  const { source = '({})', code } = cache.read() ?? {};
  const script = new Script(source, { filename, cachedData: code });
  const functions = script.runInThisContext();
  let hasNewModules = false;
  const functionOf = (id) => {
    if (functions[id] !== undefined) return functions[id];
    hasNewModules = true;
    const { text, line } = allModules()[id];
    functions[id] = runInThisContext(text, { filename, lineOffset: line });
    return functions[id];
  };

  process.once('exit', (exitCode) => {
    // A command that has failed may not exist, or may have run little of its code.
    if (exitCode !== 0) return;
    if (hasNewModules) cache.write({ source: joinModules(allModules(), functions) });
    else if (code === undefined || script.cachedDataRejected) cache.write({ source, code: script.createCachedData() });
  });
  return functionOf(0)(functionOf, createRequire(filename), dirname(filename));
}

function splitModules(pack) {
  let nextLine = 0;
  return pack.split(SEPARATOR).map((text) => {
    const line = nextLine;
    const lineBreaks = text.split('\n').length - 1;
    nextLine += lineBreaks + 2;
    return { text, line, lineBreaks };
  });
}

/** Every module keeps its lines, so that a stack trace refers to the pack. */
function joinModules(modules, used) {
  const entries = modules.map(({ text, lineBreaks }, id) => (id in used ? `${id}:${text},` : '\n'.repeat(lineBreaks)));
  return `({${entries.join(SEPARATOR)}})`;
}

module.exports = { runPack, SEPARATOR };
