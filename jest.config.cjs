const swc = [
  '@swc/jest',
  {
    jsc: { parser: { syntax: 'typescript' }, target: 'es2023' },
    module: { type: 'commonjs' },
    sourceMaps: true,
  },
];

module.exports = {
  testEnvironment: '<rootDir>/test/support/jest-environment.cjs',
  runtime: '<rootDir>/test/support/jest-runtime.cjs',
  testSequencer: '<rootDir>/test/support/jest-sequencer.cjs',
  setupFiles: ['<rootDir>/test/support/seed.cjs'],
  testMatch: ['<rootDir>/test/**/*.test.ts'],
  transform: { '^.+\\.[tj]s$': swc },
  // Sources import './x.js' as Node will see them after the build; jest reads the .ts beside it.
  moduleNameMapper: {
    '^muster$': '<rootDir>/src/index.ts',
    '^muster/langgraph$': '<rootDir>/src/langgraph/index.ts',
    '^muster/testing$': '<rootDir>/src/testing/index.ts',
    '^(\\.{1,2}/.*)\\.js$': '$1',
  },
  globalSetup: '<rootDir>/test/support/global-setup.cjs',
  globalTeardown: '<rootDir>/test/support/global-teardown.cjs',
  // What `npm start` leaves there has packages of its own.
  modulePathIgnorePatterns: ['<rootDir>/.muster/'],
  // Longer than eventually() waits, which says what it has seen.
  testTimeout: 120_000,
  // Three brokers are too much beside the rest: `npm run chaos:cluster`.
  testPathIgnorePatterns: [
    '/node_modules/',
    ...(process.env.MUSTER_TEST_CLUSTER === '1' ? [] : ['/test/chaos/cluster\\.']),
  ],
  // Tests wait for servers and timers much of their time, so there are more workers than the two cores they are made for.
  maxWorkers: 6,
  // A worker that holds more after a file is replaced by a new one, which loads everything anew.
  workerIdleMemoryLimit: '700MB',
};
