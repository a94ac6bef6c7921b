// Lets plain node run the TypeScript sources: `node -r ./test/support/register.cjs file.ts`, or require() it first.
// For Jest's global setup and workers, and for the programs that tests start.
const { existsSync } = require('node:fs');
const Module = require('node:module');
const { dirname, join, resolve } = require('node:path');
const { compiled } = require('./compile.cjs');

const root = resolve(__dirname, '../..');
const entries = {
  muster: 'src/index.ts',
  'muster/chat': 'src/integrations/chat/index.ts',
  'muster/chat/browser': 'src/integrations/chat/browser/index.ts',
  'muster/client': 'src/interfaces/client/index.ts',
  'muster/coding': 'src/integrations/coding/index.ts',
  'muster/adapter': 'src/core/adapter/public.ts',
  'muster/a2a': 'src/integrations/a2a/index.ts',
  'muster/ai': 'src/integrations/ai/index.ts',
  'muster/langgraph': 'src/integrations/langgraph/index.ts',
  'muster/repositories': 'src/integrations/repositories/index.ts',
  '#samples': 'samples/src/index.ts',
  'muster/testing': 'src/interfaces/testing/index.ts',
  // Its exports have no entry for require().
  '@octokit/webhooks-methods': 'node_modules/@octokit/webhooks-methods/dist-node/index.js',
};
const resolveFilename = Module._resolveFilename;

Module._resolveFilename = function resolveSource(request, parent, ...rest) {
  if (entries[request]) return join(root, entries[request]);
  // Sources import './x.js', the name after the build, but here only x.ts exists.
  if (/^\.{1,2}\/.*\.js$/.test(request) && parent?.filename) {
    const source = resolve(dirname(parent.filename), request.replace(/\.js$/, '.ts'));
    if (existsSync(source)) return source;
  }
  return resolveFilename.call(this, request, parent, ...rest);
};

require.extensions['.ts'] = (module, filename) => module._compile(compiled(filename), filename);
