#!/usr/bin/env node
// `muster`: runs src/interfaces/cli/main.ts from its pack. In a checkout that was not built yet it builds first, where the compiler is there.
const { existsSync } = require('node:fs');
const { enableCompileCache } = require('node:module');
const { join } = require('node:path');
const { runPack } = require('./run-pack.cjs');

// Keeps the compiled code for the next command.
enableCompileCache();

const root = join(__dirname, '..');
const pack = join(root, 'dist/cli/pack.js');

if (!existsSync(pack)) {
  if (!existsSync(join(root, 'node_modules', 'typescript')) || !existsSync(join(root, 'src'))) {
    process.stderr.write(
      `error: Muster is not built: ${pack} is missing. Next, in ${root}: npm install && npm run build\n`,
    );
    process.exit(1);
  }
  process.stderr.write('Building Muster (once)...\n');
  // What the compiler says goes to stderr: stdout is for the command's own answer.
  const built = require('node:child_process').spawnSync(process.execPath, [join(root, 'scripts', 'build.cjs')], {
    cwd: root,
    stdio: ['ignore', 2, 2],
  });
  if (built.status !== 0 || !existsSync(pack)) {
    process.stderr.write(`error: Muster could not be built. Next, in ${root}: npm run build\n`);
    process.exit(1);
  }
}

void runPack(pack, process.argv.slice(2));
