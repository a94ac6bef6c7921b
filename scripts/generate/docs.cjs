// Writes the generated parts of docs/, by running the tests that compare them in update mode.
const { spawnSync } = require('node:child_process');
const { join } = require('node:path');

const TESTS = [
  'test/contracts/',
  'test/interfaces/cli/reference.test.ts',
  'test/core/policies/breakers/counted.test.ts',
];

const jest = join(__dirname, '../../node_modules/jest/bin/jest.js');
const env = { ...process.env, UPDATE_DOCS: '1' };
const { status } = spawnSync(process.execPath, [jest, ...TESTS], {
  cwd: join(__dirname, '../..'),
  env,
  stdio: 'inherit',
});
process.exitCode = status ?? 1;
