// The examples in docs/guides/testing.md are tests that run.
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { FAULT_KINDS } from '../../src/interfaces/testing/simulation/faults.js';

const read = (file: string): string => readFileSync(path.resolve(__dirname, '../..', file), 'utf8');
const page = read('docs/guides/testing.md');

it('the example is one of our tests', () => {
  expect(/```ts\n([\s\S]*?)```/.exec(page.split('## Simulating')[1]!)![1]).toBe(read('test/sim/example.slow.test.ts'));
});

it('every kind of fault is documented', () => {
  expect(
    [...FAULT_KINDS, 'rewind'].filter((kind) => !read('docs/reference/faults.md').includes(`\`${kind}\``)),
  ).toEqual([]);
});
