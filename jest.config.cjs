// The Jest projects. The suffix of a test file selects one, and test/tiers/ assigns them to the commands.
const { TARGET } = require('./test/support/compile.cjs');
const { SUFFIXES } = require('./test/tiers/index.cjs');

const swc = [
  '@swc/jest',
  {
    jsc: { parser: { syntax: 'typescript' }, target: TARGET },
    module: { type: 'commonjs' },
    sourceMaps: true,
  },
];

const support = (...files) => files.map((file) => `<rootDir>/test/support/${file}`);
/** Not `setupFiles`, which Jest always loads in its sandbox. */
const SETUP = support('seed.cjs', 'hide-addresses.cjs', 'fleet-settings.cjs', 'declarations.cjs');

/** Node can require() these, but Jest's sandbox cannot. */
const ES_MODULES = [
  '@agentclientprotocol',
  '@ai-sdk',
  '@babel/(parser|types|helper-string-parser|helper-validator-identifier)',
  '@kubernetes-models',
  '@octokit/webhooks-methods',
  '@workflow/serde',
  'ai',
  'commander',
  'entities',
  'eventsource-parser',
  'fast-check',
  'jose',
  'kubernetes-models',
  'parse5',
  'pure-rand',
];

const common = {
  testRunner: '<rootDir>/test/support/runner/index.cjs',
  // The remaining options concern the files that run in the sandbox. The others are loaded by register.cjs.
  testEnvironment: '<rootDir>/test/support/environment.cjs',
  transform: { '^.+\\.[tj]s$': swc, '/otlp-exporter-base/.+\\.cjs$': swc },
  // OpenTelemetry's exporters call import(), which Jest does not support in CommonJS. swc replaces it with require().
  transformIgnorePatterns: [`/node_modules/(?!(${[...ES_MODULES, '@opentelemetry/otlp-exporter-base'].join('|')})/)`],
  // Sources import './x.js' as Node will see them after the build; Jest reads the .ts beside it.
  moduleNameMapper: {
    '^muster$': '<rootDir>/src/index.ts',
    '^muster/chat$': '<rootDir>/src/integrations/chat/index.ts',
    '^muster/chat/browser$': '<rootDir>/src/integrations/chat/browser/index.ts',
    '^muster/client$': '<rootDir>/src/interfaces/client/index.ts',
    '^muster/coding$': '<rootDir>/src/integrations/coding/index.ts',
    '^muster/adapter$': '<rootDir>/src/core/adapter/public.ts',
    '^muster/a2a$': '<rootDir>/src/integrations/a2a/index.ts',
    '^muster/ai$': '<rootDir>/src/integrations/ai/index.ts',
    '^muster/langgraph$': '<rootDir>/src/integrations/langgraph/index.ts',
    '^muster/repositories$': '<rootDir>/src/integrations/repositories/index.ts',
    '^#samples$': '<rootDir>/samples/src/index.ts',
    '^muster/testing$': '<rootDir>/src/interfaces/testing/index.ts',
    '^@octokit/webhooks-methods$': '<rootDir>/node_modules/@octokit/webhooks-methods/dist-node/index.js',
    '^(zod/.*)\\.js$': '$1.cjs',
    '^(\\.{1,2}/.*)\\.js$': '$1',
  },
  // Jest reads every file below these folders before its first run.
  roots: ['<rootDir>/src', '<rootDir>/samples', '<rootDir>/test'],
};

/** Jest runs the global hooks only if a file of the project is selected. */
const withServers = (...setup) => ({
  globalSetup: '<rootDir>/test/support/global-setup.cjs',
  globalTeardown: '<rootDir>/test/support/global-teardown.cjs',
  setupFilesAfterEnv: [...SETUP, ...support('with-servers.cjs', ...setup)],
});
const withoutServers = { setupFilesAfterEnv: [...SETUP, ...support('without-servers.cjs', 'omit-certificates.cjs')] };

/** A sample of the tests of muster/ai, and with MUSTER_TEST_CASES=all every one that uses it. */
const AI_TESTS = process.env.MUSTER_TEST_CASES === 'all' ? ['{ai,chat}/**/*'] : ['ai/{parts,version}.*'];

/** Runs the unit tests of muster/ai again with version 6 of the AI SDK. */
const withAi6 = {
  ...withoutServers,
  testMatch: AI_TESTS.map((files) => `<rootDir>/test/integrations/${files}test.ts`),
  testPathIgnorePatterns: [
    // These need servers or other processes, or do not use the SDK.
    '\\.live\\.',
    '/(killed|receipts|redis-lost|deployments|graphs|mcp|rehearsal|timeouts|identity)\\.full\\.',
    '/ai/models/',
    '/chat/conversations/',
  ],
  resolver: '<rootDir>/test/support/resolve-ai-6.cjs',
  testEnvironmentOptions: { isolated: true },
  globals: { MUSTER_TEST_AI_VERSION: 6 },
};

const project = (displayName, options) => ({
  ...common,
  displayName,
  testMatch: [`<rootDir>/test/**/*.${displayName}.test.ts`],
  ...options,
});

module.exports = {
  projects: [
    project('unit', {
      ...withoutServers,
      testMatch: ['<rootDir>/test/**/*.test.ts'],
      testPathIgnorePatterns: [`\\.(${SUFFIXES.join('|')})\\.test\\.ts$`],
    }),
    project('smoke', withServers('omit-certificates.cjs')),
    project('slow', withoutServers),
    project('ai-6', withAi6),
    project('live', withServers('omit-certificates.cjs')),
    project('full', withServers()),
  ],
  // Longer than the deadline of eventually(), whose failure shows the last value that it saw.
  testTimeout: 120_000,
  // Tests often wait for servers, so four workers keep two cores busy. With more, leases and timeouts expire for lack of CPU time.
  maxWorkers: 4,
  showSeed: true,
  testSequencer: '<rootDir>/test/support/sequencer.cjs',
  // After a connection has closed, timers of the Redis client run for up to five more seconds. What outlives this time is a leak.
  workerGracefulExitTimeout: 6000,
  // Do not set workerIdleMemoryLimit: Jest kills a large worker after it has sent it the next file, and starts that again.
};
