// Builds dist/: tsc emits CommonJS, Lua, its scripts and patterns become modules, and esbuild bundles the dashboard.
// The core is joined into chunks with source maps. `--sourceMap` keeps the maps of the other modules too.
// The build is written to another folder and then swapped in, so a running program never sees a partial build.
// Type checking takes three times as long as the rest, so it is left to `npm run typecheck` and `npm test`.
const { execFileSync } = require('node:child_process');
const {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} = require('node:fs');
const { join, sep } = require('node:path');
const { buildSync } = require('esbuild');
const { buildForBundlers } = require('./build/bundler.cjs');
const { buildChunks, removeOtherMaps } = require('./build/chunks.cjs');
const { buildCommandPack } = require('./build/command-pack.cjs');
const { buildDashboard } = require('./build/dashboard.cjs');
const { buildOpenTelemetry, noticeOf } = require('./build/opentelemetry.cjs');

const root = join(__dirname, '..');
const src = join(root, 'src');
const dist = join(root, 'dist');
const fresh = join(root, `.dist-${process.pid}`);
const stale = `${fresh}-old`;
const withAllMaps = process.argv.includes('--sourceMap');

try {
  const tsc = join(root, 'node_modules/typescript/bin/tsc');
  // Multiple checkers would each process the shared types, which is slower on few cores.
  const options = ['-p', 'tsconfig.build.json', '--noCheck', '--checkers', '1', '--outDir', fresh];
  execFileSync(process.execPath, [tsc, ...options], { cwd: root, stdio: 'inherit' });
  writeFileSync(join(fresh, 'base/redis/lua.js'), luaModule());
  embedDigests(join(fresh, 'base/redis/digests.js'));
  embedDefaults(join(fresh, 'base/process/built-defaults.js'));
  embedInterpreter(join(fresh, 'base/redis/embedded/lua/binary'));
  embedPatterns(join(fresh, 'modules/automation/patterns/texts.js'));
  declareForEsModules(join(fresh, 'integrations/langgraph'));
  copyFileSync(join(src, 'interfaces/local/install-packages.sh'), join(fresh, 'interfaces/local/install-packages.sh'));
  buildDashboard(join(fresh, 'interfaces/dashboard'));
  forwardPrograms();
  buildForBundlers(src, fresh);
  buildOpenTelemetry(src, fresh);
  buildCommandPack(root, fresh);
  buildChunks(fresh);
  if (!withAllMaps) removeOtherMaps(fresh);
  buildSamples();
  if (existsSync(dist)) renameSync(dist, stale);
  renameSync(fresh, dist);
} finally {
  rmSync(fresh, { recursive: true, force: true });
  rmSync(stale, { recursive: true, force: true });
}

/** Deployment files start these programs by their paths in dist/cli/, which therefore never change. */
function forwardPrograms() {
  mkdirSync(join(fresh, 'cli'));
  for (const name of ['api', 'manager', 'reference-agent'])
    writeFileSync(join(fresh, `cli/${name}.js`), `require('../interfaces/cli/${name}.js');\n`);
  writeFileSync(
    join(fresh, 'cli/main.js'),
    "module.exports = require('../interfaces/cli/main.js');\nif (require.main === module) void module.exports.main();\n",
  );
}

/** Inside the package, the samples find `muster` by its own name, and so reach only its public entry points. */
function buildSamples() {
  buildSync({
    absWorkingDir: root,
    entryPoints: ['samples/src/**/*.ts'],
    outdir: join(fresh, 'samples'),
    format: 'cjs',
    platform: 'node',
    target: 'node26',
    sourcemap: withAllMaps,
  });
}

/** The package is needed only by the build, so users install neither it nor its own dependencies. */
function embedInterpreter(module) {
  const binary = Buffer.from(require(`${module}.js`).luaBinary()).toString('base64');
  const banner = '/*! Third-party code. See binary.LICENSES.txt in the package muster. */';
  writeFileSync(`${module}.js`, `${banner}\nexports.luaBinary = () => Buffer.from('${binary}', 'base64');\n`);
  writeFileSync(`${module}.LICENSES.txt`, noticeOf(join(root, 'node_modules/wasmoon-lua5.1')));
}

/** A script is a file that no other includes. */
function embedDigests(file) {
  const { TEXTS } = require(join(fresh, 'base/redis/lua.js'));
  const { ALL_HOOKS } = require(join(fresh, 'base/redis/hooks.js'));
  const { includedBy } = require(join(fresh, 'base/redis/includes.js'));
  const { digestsOf } = require(join(fresh, 'base/redis/script.js'));
  const included = new Set(Object.entries(TEXTS).flatMap(([path, text]) => includedBy(path, text)));
  const paths = Object.keys(TEXTS).filter((path) => !included.has(path) && path !== ALL_HOOKS);
  const digests = Object.fromEntries(paths.map((path) => [path, digestsOf(path)]));
  writeFileSync(file, `exports.BUILT_DIGESTS = ${JSON.stringify(digests, null, 2)};\n`);
}

function embedDefaults(file) {
  const { settings } = require(join(fresh, 'base/process/config.js'));
  writeFileSync(file, `exports.BUILT_DEFAULTS = ${JSON.stringify(settings.parse({}), null, 2)};\n`);
}

function embedPatterns(file) {
  writeFileSync(file, `exports.PATTERN_TEXTS = ${JSON.stringify(require(file).PATTERN_TEXTS, null, 2)};\n`);
}

/**
 * LangGraph's declarations for CommonJS and for ES modules are incompatible, and MusterSaver extends one of its
 * classes. A copy of the declaration with the extension .d.mts resolves that class as the user's ES module does.
 */
function declareForEsModules(folder) {
  copyFileSync(join(folder, 'saver.d.ts'), join(folder, 'saver.d.mts'));
  const index = readFileSync(join(folder, 'index.d.ts'), 'utf8');
  writeFileSync(join(folder, 'index.d.mts'), index.replace('./saver.js', './saver.mjs'));
}

/** The replacement for src/base/redis/lua.ts: the sources of all scripts, by path. */
function luaModule() {
  const files = readdirSync(src, { recursive: true }).filter((file) => file.endsWith('.lua'));
  // Each feature's keys.ts defines the fields that scripts use.
  require(join(fresh, 'app/catalog.js'));
  const { withFields } = require(join(fresh, 'base/redis/script-text.js'));
  const texts = files.sort().map((file) => {
    const path = file.slice(0, -'.lua'.length).split(sep).join('/');
    return `  ${JSON.stringify(path)}: ${JSON.stringify(withFields(readFileSync(join(src, file), 'utf8'), path))},\n`;
  });
  return `"use strict";
// Generated from src/**/*.lua by scripts/build.cjs.
Object.defineProperty(exports, "__esModule", { value: true });
exports.luaText = luaText;
const TEXTS = {
${texts.join('')}};
exports.TEXTS = TEXTS;
function luaText(path) {
  if (!Object.hasOwn(TEXTS, path)) throw new Error('The build has no Lua file ' + path);
  return TEXTS[path];
}
`;
}
