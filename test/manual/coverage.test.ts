// Every code block of the manual's written pages is run by a test, checked by checks.test.ts, or exempt for a stated
// reason. MUSTER_TEST_BLOCKS=1 prints the list.
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { BLOCKS, type Block, blockOf, parseBlocks, ROOT, read } from './blocks.js';
import { EXEMPTIONS, FOLLOWERS } from './other-blocks.js';

const STRING = String.raw`'[^'\n]*'|"[^"\n]*"`;
const EXAMPLE_CALL = new RegExp(String.raw`\bexample\(((?:\s*(?:${STRING}),?)+)\s*\)`, 'g');
const PROGRAM_LANGUAGES = /^(m?js|javascript|tsx?|typescript|py|python|sql)$/;

interface Cover {
  readonly kind: 'executed' | 'checked' | 'exempt';
  readonly test?: string | undefined;
}

/** By block: the tests that take it with example(). */
const taken = new Map<Block, string[]>();
for (const test of readdirSync(join(ROOT, 'test'), { recursive: true, encoding: 'utf8' })) {
  if (!test.endsWith('.test.ts')) continue;
  const source = read(`test/${test}`);
  if (!/^import .*\bexample\b.*blocks\.js/m.test(source)) continue;
  for (const [, list] of source.matchAll(EXAMPLE_CALL)) {
    const [page, ...words] = list!.match(new RegExp(STRING, 'g'))!.map((literal) => literal.slice(1, -1));
    for (const block of words.map((each) => blockOf(page!, each)))
      taken.set(block, [...(taken.get(block) ?? []), test]);
  }
}

const exempt = new Map(
  EXEMPTIONS.flatMap(({ blocks, instead }) => blocks.map(([page, words]) => [blockOf(page, words), instead] as const)),
);

function coverOf(block: Block): Cover | undefined {
  const tests = taken.get(block) ?? [];
  const runner = tests.find((test) => test !== 'manual/checks.test.ts');
  if (runner !== undefined) return { kind: 'executed', test: runner };
  if (tests.length > 0) return { kind: 'checked', test: tests[0] };
  if (exempt.has(block)) return { kind: 'exempt', test: exempt.get(block) };
  const follower = FOLLOWERS.find(({ runs }) => runs(block));
  const isRead = follower !== undefined && read(`test/${follower.test}`).includes(follower.names(block));
  return isRead ? { kind: 'executed', test: follower.test } : undefined;
}

const covers = BLOCKS.map((block) => ({ block, ...coverOf(block) }));
const place = ({ page, line, language }: Block): string => `${page}.md:${line} (${language || 'text'})`;
const placesOf = (fits: (cover: (typeof covers)[number]) => boolean): string[] =>
  covers.filter(fits).map(({ block }) => place(block));

if (process.env.MUSTER_TEST_BLOCKS)
  process.stdout.write(covers.map(({ block, kind, test }) => `${kind} ${place(block)} ${test ?? '-'}\n`).join(''));

it('every block is taken with example() by a test, or listed in other-blocks.ts', () => {
  expect(placesOf(({ kind }) => kind === undefined)).toEqual([]);
});

it('every program is executed', () => {
  expect(placesOf(({ block, kind }) => PROGRAM_LANGUAGES.test(block.language) && kind !== 'executed')).toEqual([]);
});

it('the lists have no outdated entry', () => {
  expect([...exempt.keys()].filter((block) => taken.has(block)).map(place)).toEqual([]);
  expect([...exempt.values()].filter((test) => test !== undefined && !existsSync(join(ROOT, 'test', test)))).toEqual(
    [],
  );
  expect(FOLLOWERS.filter(({ runs }) => !BLOCKS.some(runs)).map(({ test }) => test)).toEqual([]);
});

it.each([
  ['a fragment', '```js\nawait client.close();\n```\n'],
  ['a block in a list', '1. Run:\n\n   ```sh\n   muster status\n   ```\n'],
  ['a quoted program that no test names', '<!-- file: examples/unknown.mjs -->\n```js\n// New.\n```\n'],
])('finds %s that is added to a page', (_, text) => {
  expect(parseBlocks('guides/tasks', text).map(coverOf)).toEqual([undefined]);
});
