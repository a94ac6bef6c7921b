// Every guarantee, promise and Redis store has a test that CI runs.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

type Bugs = Record<string, { file: string; correct: string; test: string }>;

const BUGS: Bugs = require('../../scripts/planted-bugs/bugs.cjs');
const FEATURE_BUGS: Bugs = require('../../scripts/planted-bugs/feature-bugs.cjs');
const { skippedGuards } = require('../../scripts/test/skips.cjs');
const { GUARANTEES }: { GUARANTEES: Record<string, string[]> } = require('./guarantees.cjs');
const { TIERS, matches, projectOf } = require('./index.cjs');
const { storeContracts } = require('./stores.cjs');

const root = join(__dirname, '../..');
const read = (path: string): string => readFileSync(join(root, path), 'utf8');
const countIn = (path: string, text: string): number => read(path).split(text).length - 1;
const sources = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' }).filter((file) =>
  file.endsWith('.ts'),
);
const filesOf = (entry: string): string[] =>
  sources.filter((file) => file.endsWith('.test.ts') && matches([entry], file));

const manual = read('docs/operations/guarantees.md');
const NUMBERED = manual.match(/(?<=^### )G\d+/gm)!;
const PROMISES = manual.match(/(?<=^\| \*\*)\w+/gm)!;

/** Why CI could pass although a test of this entry fails. */
function gapsOf(entry: string): string[] {
  const files = filesOf(entry);
  if (files.length === 0) return [`${entry} does not exist`];
  const isInCi = (file: string): boolean => [...TIERS.fast, ...TIERS.ci].includes(projectOf(file));
  return files.filter((file) => !isInCi(file)).map((file) => `${file} is not in CI`);
}

it.each([...new Set([...NUMBERED, ...PROMISES, ...Object.keys(GUARANTEES)])])('CI guards %s', (name) => {
  const entries = GUARANTEES[name] ?? [];
  expect(entries).not.toEqual([]);
  expect(entries.flatMap(gapsOf)).toEqual([]);
});

it.each(Object.entries<string>(storeContracts()))('CI tests the contract of %s', (_, test) => {
  expect(gapsOf(test)).toEqual([]);
});

it('finds a test that is missing or outside CI', () => {
  expect(['absent.test.ts', 'chaos/chaos.full.test.ts'].flatMap(gapsOf)).toEqual([
    'absent.test.ts does not exist',
    'chaos/chaos.full.test.ts is not in CI',
  ]);
});

it.each(NUMBERED)('the principal test of %s in the fault matrix is among its guards', (name) => {
  const [, cited] = new RegExp(`^\\| ${name} \\| \`test/(.+?)\``, 'm').exec(read('docs/internals/fault-matrix.md'))!;
  expect(GUARANTEES[name]!.flatMap(filesOf)).toContain(cited!.replace('store.suite.ts', 'redis-store.live.test.ts'));
});

it.each([...new Set([...NUMBERED, ...PROMISES, ...Object.keys(GUARANTEES), ...Object.keys(BUGS)])])(
  '%s has a planted bug for its guards',
  (name) => {
    const { file, correct, test } = BUGS[name]!;
    expect({ file, occurrences: countIn(file, correct) }).toEqual({ file, occurrences: 1 });
    expect(GUARANTEES[name.split('-')[0]!]!.flatMap(filesOf)).toContain(test);
  },
);

it.each(Object.entries(FEATURE_BUGS))('%s can be planted, and its test is in CI', (_, { file, correct, test }) => {
  expect({ file, occurrences: countIn(file, correct) }).toEqual({ file, occurrences: 1 });
  expect(gapsOf(test)).toEqual([]);
});

it('tests are skipped only with a reason', () => {
  // scripts/test/skips.cjs has the reason for upgrade/.
  const exempt = ['support/skip.ts', 'contracts/tiers.full.test.ts', 'upgrade/'];
  const skips = (file: string): boolean =>
    /(?<!["'\w])(x(it|test|describe)[(.]|(it|test|describe)(\.concurrent)?\.(skip|todo)\b)/.test(read(`test/${file}`));
  expect(sources.filter((file) => !matches(exempt, file) && skips(file))).toEqual([]);
});

it('a skipped test of a guarantee fails CI', () => {
  const names = ['test/promises/sample.live.test.ts', 'test/core/data/blobs/seaweedfs.test.ts'];
  expect(skippedGuards(names.map((name) => ({ name, skipped: ['a test'] })))).toEqual([
    'test/promises/sample.live.test.ts: CI may not skip its tests',
  ]);
});

it('no test retries itself, or passes by failing', () => {
  expect(sources.filter((file) => /\b(jest\.retryTimes|(it|test)\.failing)\b/.test(read(`test/${file}`)))).toEqual([]);
});
