// Copies the recorders and scenarios into the checkout of a release, with the paths that the release has.
const { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } = require('node:fs');
const { join } = require('node:path');

/** The starts of imported paths, and what they were before the sources moved into src/app, src/core and so on. */
const BEFORE_LAYERS = {
  '../src/app/catalog.js': '../src/features/catalog.js',
  '../src/core/queue/': '../src/features/',
  '../src/core/runtime/agent/': '../src/agent/',
  '../src/samples/reference/': '../src/reference/',
  '../integrations/': '../',
};

/** The same, before the commands for dead letters left the core. */
const BEFORE_MODULE = { '../src/modules/dead-letters/': '../src/core/queue/dead-letters/' };

/** The same, before the samples left the library's source. */
const BEFORE_WORKSPACE = { '../samples/src/': '../src/samples/reference/' };

/** The same, before the kernel was separated from the rest of the core. */
const BEFORE_KERNEL = {
  '../src/core/queue/submit/': '../src/core/queue/tasks/',
  '../src/core/access/': '../src/core/queue/access/',
  '../src/core/messaging/': '../src/core/queue/',
  '../src/core/policies/': '../src/core/queue/',
  '../src/core/registry/': '../src/core/queue/registry/',
  '../src/core/tasks/': '../src/core/queue/tasks/',
  '../src/core/worker/': '../src/core/runtime/agent/',
};

/** The same, before the scripts were grouped. */
const BEFORE_GROUPS = { '/scripts/install/': '/scripts/' };

/** The same, while version 6 of the AI SDK had no alias. */
const BEFORE_AI_7 = { "from 'ai-6'": "from 'ai'" };

function copyRecorders(checkout) {
  const unless = (folder, paths) => (existsSync(join(checkout, folder)) ? [] : Object.entries(paths));
  const moves = [
    ...unless('src/core/policies', BEFORE_KERNEL),
    ...unless('samples/src', BEFORE_WORKSPACE),
    ...unless('scripts/install', BEFORE_GROUPS),
    ...unless('src/modules/dead-letters', BEFORE_MODULE),
    ...unless('test/support/resolve-ai-6.cjs', BEFORE_AI_7),
    ...unless('src/core', BEFORE_LAYERS),
  ];
  const withMoves = (source) => moves.reduce((all, [now, before]) => all.replaceAll(now, before), source);
  const target = join(checkout, 'test/upgrade');
  rmSync(target, { recursive: true, force: true });
  for (const folder of ['.', 'scenarios']) {
    mkdirSync(join(target, folder));
    for (const entry of readdirSync(join(__dirname, folder), { withFileTypes: true })) {
      const path = join(folder, entry.name);
      if (entry.isFile()) writeFileSync(join(target, path), withMoves(readFileSync(join(__dirname, path), 'utf8')));
    }
  }
}

module.exports = { copyRecorders };
