/** The capability code-review on real repositories. */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { codeReview, codeReviewInput } from '../../../samples/src/code-review.js';
import { makeDemoRepository } from '../../../samples/src/demo-repository.js';
import { codeReviewOutput } from '../../../samples/src/review-output.js';
import { git } from '../../../src/integrations/repositories/repository.js';
import { aCommit, aContext, aDirectory, aRepository, failure, never } from './support.js';

const review = async (input: object, results: Record<string, unknown> = {}) => {
  const output = await codeReview(codeReviewInput.parse(input), await aContext(results));
  expect(codeReviewOutput.parse(output)).toEqual(output);
  return output;
};
const brief = (output: Awaited<ReturnType<typeof review>>) =>
  output.findings.map((each) => `${each.severity} ${each.rule} ${each.file}:${each.line}`);

it('objects to the change in the demo repository, with reasons', async () => {
  const demo = await makeDemoRepository(join(await aDirectory(), 'demo'));
  const outputDirectory = await aDirectory();
  const output = await review({ repo: demo.repo, base: demo.base, head: demo.head, outputDirectory });
  expect(output).toMatchObject({
    repo: demo.repo,
    commit: demo.commits.head,
    base: demo.commits.base,
    verdict: 'request_changes',
    counts: { error: 2, warning: 0, info: 1 },
    changed: { files: 3 },
    omitted: 0,
  });
  const rules = output.findings.map((each) => each.rule);
  expect(rules).toEqual(['hard-coded-credential', 'no-eval', 'whitespace']);
  const report = await readFile(join(outputDirectory, 'code-review', 'review.md'), 'utf8');
  expect(output.files).toEqual([join(outputDirectory, 'code-review', 'review.md')]);
  expect(report).toContain('# Changes requested');
  expect(report).toContain('`src/discounts.js:4`');
  expect(report).not.toContain('orchard-demo-key');
});

it('approves a clean change', async () => {
  const repo = await aRepository({ 'a.js': 'exports.a = 1;\n' }, { 'b.js': 'exports.b = 2;\n' });
  const output = await review({ repo, base: 'main~1', head: 'main' });
  expect(output).toMatchObject({ verdict: 'approve', findings: [], changed: { files: 1, added: 1, deleted: 0 } });
  expect(output).toMatchObject({ risk: 0, unchecked: [] });
  expect(output.checks.filter(({ status }) => status === 'done').map(({ name }) => name)).toEqual([
    'node --check',
    'patterns',
    'content',
  ]);
  expect(await review({ repo, base: 'main', head: 'main' })).toMatchObject({
    verdict: 'approve',
    changed: { files: 0 },
  });
});

it.each([
  ['web/package.json', '{"scripts":{"a":"b"}}', '\ufeff {}', 'comment'],
  ['vercel.json', '{}', '{"buildCommand":"a"}', 'comment'],
  ['muster-project.yaml', 'test: a', 'test: b', 'comment'],
  ['package.json', '{"scripts":{"a":"b"}}', '{"scripts":{"a":"b"},"version":"2.0.0"}', 'approve'],
])('approves no changed command: %s from %s to %s', async (file, before, after, verdict) => {
  const repo = await aRepository({ [file]: before }, { [file]: after });
  expect(await review({ repo, base: 'main~1', head: 'main' })).toMatchObject({
    verdict,
    unchecked: verdict === 'approve' ? [] : [expect.stringContaining(file)],
  });
});

const SCRIPTS = 'The change alters scripts of package.json: postinstall.';
it('approves no changed script of the root package', async () => {
  const repo = await aRepository({ 'package.json': '{}' }, { 'package.json': '{"scripts":{"postinstall":"c"}}' });
  const context = await aContext();
  const input = codeReviewInput.parse({ repo, base: 'main~1', head: 'main' });
  expect(await codeReview(input, context)).toMatchObject({
    verdict: 'comment',
    unchecked: [SCRIPTS],
    findings: [],
    risk: 1,
  });
});

it('reviews the changes of the branch, not later changes on main', async () => {
  const repo = await aRepository({ 'a.js': 'exports.a = 1;\n' });
  await git(repo, ['checkout', '--quiet', '-b', 'branch'], new AbortController().signal);
  await aCommit(repo, { 'b.js': 'exports.b = 2;\n' });
  await git(repo, ['checkout', '--quiet', 'main'], new AbortController().signal);
  await aCommit(repo, { 'c.js': 'eval(process.argv[2]);\n' });
  expect(await review({ repo, base: 'main', head: 'branch' })).toMatchObject({
    verdict: 'approve',
    changed: { files: 1 },
  });
});

it('finds syntax errors, and recognizes ES modules in plain .js files', async () => {
  const repo = await aRepository(
    { a: '' },
    { 'bad.js': 'const a = 1;\nconst = 2;\n', 'module.js': 'export const a = 1;\n', 'bad.mjs': 'export {\n' },
  );
  const output = await review({ repo, base: 'main~1', head: 'main' });
  expect(brief(output)).toEqual(['error syntax bad.js:2', expect.stringMatching(/^error syntax bad\.mjs:\d$/)]);
  expect(output.findings[0]?.message).toMatch(/Unexpected token|Missing initializer/);
});

it('type-checks with tsc, and distinguishes errors in the change from errors that it causes elsewhere', async () => {
  const config = JSON.stringify({ compilerOptions: { strict: true, module: 'nodenext', types: [], noEmit: true } });
  const repo = await aRepository(
    {
      'tsconfig.json': config,
      'a.ts': 'export const a: number = 1;\n',
      'b.ts': "import { a } from './a.js';\na.toFixed();\n",
    },
    { 'a.ts': "export const a = '1';\nexport const c: number = a;\n" },
  );
  const output = await review({ repo, base: 'main~1', head: 'main' });
  expect(brief(output)).toEqual(['error type-check a.ts:2', 'warning type-check b.ts:2']);
  expect(output.checks[1]).toMatchObject({ name: 'tsc', status: 'done' });
  const fine = await aRepository({ 'tsconfig.json': config, 'a.ts': '' }, { 'a.ts': 'export const a = 1;\n' });
  expect(await review({ repo: fine, base: 'main~1', head: 'main' })).toMatchObject({ verdict: 'approve' });
});

it('skips tsc and reports that when required packages are missing', async () => {
  const manifest = JSON.stringify({ dependencies: { zod: '4' } });
  const repo = await aRepository(
    { 'package.json': manifest, 'tsconfig.json': '{}', 'package-lock.json': '{}' },
    { 'a.ts': 'x' },
  );
  const output = await review({ repo, base: 'main~1', head: 'main' });
  expect(output.checks[1]).toEqual({ name: 'tsc', status: 'skipped', note: expect.stringContaining('not installed') });
  expect(output).toMatchObject({ verdict: 'comment', risk: 1, unchecked: [expect.stringMatching(/^tsc did not run/)] });
});

it('reports whitespace and conflict markers in files of any name', async () => {
  const name = 'a b\n"c".txt';
  const repo = await aRepository({ a: '' }, { [name]: 'x \n', 'm.txt': '<<<<<<< ours\n', crlf: 'fine\r\n' });
  const output = await review({ repo, base: 'main~1', head: 'main' });
  expect(brief(output)).toEqual(['error conflict-marker m.txt:1', `info whitespace ${name}:1`]);
});

it('counts all findings but lists only the 200 most severe', async () => {
  const many = Array.from({ length: 250 }, (_, at) => `eval(${at});`).join('\n');
  const repo = await aRepository({ a: '' }, { 'a.js': `${many}\ndebugger; \n` });
  const output = await review({ repo, base: 'main~1', head: 'main' });
  expect(output).toMatchObject({ counts: { error: 251, info: 1 }, omitted: 52 });
  expect(output.findings).toHaveLength(200);
});

it('reviews only the changed lines of a moved file', async () => {
  const tool = `${'// A comment.\n'.repeat(10)}eval(process.argv[2]);\n`;
  const repo = await aRepository({ 'tool.js': tool, 'same.js': 'debugger;\n' });
  await git(repo, ['rm', '--quiet', 'tool.js', 'same.js'], never);
  await aCommit(repo, { 'bin/a tool.js': `${tool}debugger;\n`, 'bin/same.js': 'debugger;\n' });
  const output = await review({ repo, base: 'main~1', head: 'main' });
  expect(brief(output)).toEqual(['error debugger-left bin/a tool.js:12']);
  expect(output.changed).toEqual({ files: 2, added: 1, deleted: 0 });
});

it('executes none of the reviewed code', async () => {
  const trap = join(await aDirectory(), 'sprung');
  const touch = `require('node:fs').writeFileSync(${JSON.stringify(trap)}, '');\n`;
  const manifest = JSON.stringify({
    type: 'commonjs',
    scripts: { test: 'node a.js', build: 'node a.js', prepare: 'node a.js' },
  });
  const repo = await aRepository(
    { a: '' },
    { 'a.js': touch, 'package.json': manifest, '.gitattributes': '* diff=evil\n' },
  );
  await review({ repo, base: 'main~1', head: 'main' });
  await expect(readFile(trap)).rejects.toThrow('ENOENT');
});

describe('the commit to review', () => {
  it('may come from a task it depends on', async () => {
    const repo = await aRepository({ 'a.js': '' }, { 'a.js': 'debugger;\n' });
    const first = await review({ repo, base: 'main~1', head: 'main' });
    const other = { review: { commit: first.commit, repo }, noise: 'text', empty: null };
    expect(await review({ repo: '/replaced', base: 'main~1' }, other)).toEqual(first);
  });

  it('must be specified exactly once, and must exist', async () => {
    const repo = await aRepository({ a: '' });
    await expect(review({ repo, base: 'main' })).rejects.toEqual(failure('COMMIT_MISSING'));
    const two = { one: { commit: 'a'.repeat(40) }, two: { commit: 'b'.repeat(40) } };
    await expect(review({ repo, base: 'main' }, two)).rejects.toEqual(failure('COMMITS_DISAGREE'));
    await expect(review({ repo, base: 'main', head: 'gone' })).rejects.toEqual(failure('UNKNOWN_COMMIT'));
    await expect(review({ repo, base: '-x', head: 'main' })).rejects.toEqual(failure('UNSAFE_REF'));
    await expect(review({ repo: '/nowhere', base: 'main', head: 'main' })).rejects.toEqual(failure('NOT_A_REPOSITORY'));
  });
});
