/**
 * The checkers of code-review. Invariant: a change has a risk below 1 only if every checker that applies has read it.
 */
import { chmod, mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { delimiter, dirname, join, resolve } from 'node:path';
import { codeReview, codeReviewInput } from '../../../samples/src/code-review.js';
import type { CodeReviewOutput } from '../../../samples/src/review-output.js';
import { runCommand } from '../../../src/integrations/repositories/command.js';
import { git } from '../../../src/integrations/repositories/repository.js';
import { aCommit, aContext, aDirectory, aRepository, type Files, never, withEnvironment } from './support.js';

const review = async (repo: string, rest: object = {}) =>
  codeReview(codeReviewInput.parse({ repo, base: 'main~1', head: 'main', ...rest }), await aContext());
const brief = ({ findings }: CodeReviewOutput) =>
  findings.map((each) => `${each.severity} ${each.rule} ${each.file}:${each.line}`);
const unknown = (why: RegExp) => ({ verdict: 'comment', risk: 1, unchecked: [expect.stringMatching(why)] });
const withPackages = { 'package.json': '{"devDependencies":{"a":"1"}}', 'package-lock.json': '{}' };

/** A program that records its start, prints a report and exits. ESLint and ruff are not among Muster's packages. */
async function aProgram(path: string, report: unknown, exitCode: number): Promise<void> {
  await mkdir(dirname(path), { recursive: true });
  const body = `require('fs').writeFileSync(__filename + '.ran', ''); console.log(${JSON.stringify(JSON.stringify(report))});`;
  await writeFile(path, `#!${process.execPath}\n${body} process.exitCode = ${exitCode};\n`);
  await chmod(path, 0o755);
}

it.each<[string, Files, string]>([
  ['a module in a .js file', { 'a.js': "import 'fs';\nexport function f(a {\n" }, 'a.js:2'],
  ['a script in a package of modules', { 'package.json': '{"type":"module"}', 'b/a.js': 'return;\n' }, 'b/a.js:1'],
  ['TypeScript without a tsconfig.json', { 'a.ts': 'let a: 1;\nlet b: = 2;\n' }, 'a.ts:2'],
  ['Python', { 'a.py': 'a = 1\ndef f(:\n' }, 'a.py:2'],
  ['Python that only the compiler rejects', { 'a.py': 'return 1\n' }, 'a.py:1'],
])('refuses a syntax error in %s', async (_what, files, where) => {
  const output = await review(await aRepository({ a: '' }, files));
  expect(brief(output)).toEqual([`error syntax ${where}`]);
  expect(output.verdict).toBe('request_changes');
});

it.each<[string, Files, Files, RegExp]>([
  ['an unknown language', {}, { 'a.go': 'package a\n' }, /No checker reads a\.go/],
  [
    'a script that git treats as binary',
    { '.gitattributes': '*.js binary\n' },
    { 'a.js': 'eval(a);\n' },
    /reads a\.js/,
  ],
  ['a script that is too large', {}, { 'a.ts': `// ${'a'.repeat(600_000)}\n` }, /512 KiB/],
  ['a linter that is not installed', { 'biome.json': '{}' }, { 'a.js': 'a();\n' }, /^Biome did not run.*not installed/],
  ['a linter of a subfolder', { 'b/.eslintrc.yml': '' }, { 'b/c/a.js': 'a();\n' }, /^ESLint did not run/],
  ['a broken tsconfig.json', { 'tsconfig.json': '{"extends":"./gone"}' }, { 'a.ts': '' }, /^tsc did not run/],
  ['a file that tsc leaves out', { 'tsconfig.json': '{"files":["b.ts"]}', 'b.ts': '' }, { 'a.ts': '' }, /check a\.ts/],
])('reports an unknown risk for %s', async (_what, before, change, why) => {
  const outputDirectory = await aDirectory();
  const output = await review(await aRepository(before, change), { outputDirectory });
  expect(output).toMatchObject(unknown(why));
  expect(await readFile(output.files[0]!, 'utf8')).toContain('## Not checked');
});

it('reports an unknown risk if the change deletes the configuration of a checker', async () => {
  const repo = await aRepository({ 'biome.json': '{}' });
  await git(repo, ['rm', '--quiet', 'biome.json'], never);
  await aCommit(repo, { 'a.js': 'a();\n' });
  expect(await review(repo)).toMatchObject(unknown(/deletes biome\.json/));
});

it('reports an unknown risk for Python if python3 and ruff are missing', async () => {
  const repo = await aRepository({ 'pyproject.toml': '[tool.ruff.lint]\n' }, { 'a.py': 'a = 1\n' });
  const PATH = await aDirectory();
  const found = await runCommand('sh', ['-c', 'command -v git'], { cwd: PATH, signal: never });
  await symlink(found.stdout.trim(), join(PATH, 'git'));
  await withEnvironment({ PATH }, async () => {
    const { risk, unchecked } = await review(repo);
    expect(risk).toBe(1);
    expect(unchecked).toEqual([
      expect.stringMatching(/^py_compile did not run.*PATH/),
      expect.stringMatching(/^ruff did not run.*PATH/),
    ]);
  });
});

it('reports the findings of Biome on changed lines, and an unknown risk if Biome fails', async () => {
  const old = 'export const a = (b) => b === -0;\n';
  const repo = await aRepository(
    { ...withPackages, 'biome.json': '{}', '.gitignore': 'node_modules\n', '-a, b.js': old },
    { '-a, b.js': `${old}export const c = (d) => d === -0;\n` },
  );
  await mkdir(join(repo, 'node_modules'));
  await symlink(resolve(__dirname, '../../../node_modules/@biomejs'), join(repo, 'node_modules/@biomejs'));
  const output = await review(repo);
  expect(brief(output)).toEqual(['error biome/suspicious/noCompareNegZero -a, b.js:2']);
  expect(output.checks).toContainEqual({
    name: 'Biome',
    status: 'done',
    note: expect.stringContaining('not listed: 1'),
  });
  await aCommit(repo, { 'biome.json': '{"unknown":1}' });
  expect(await review(repo)).toMatchObject({ risk: 1, unchecked: [expect.stringMatching(/^Biome did not/)] });
});

it('runs ESLint only with `execute`, and reports an unknown risk if it crashes or cannot parse a file', async () => {
  const repo = await aRepository(
    { ...withPackages, 'eslint.config.js': '', 'a.js': 'a();\n' },
    { 'a.js': 'a();\nb();\n' },
  );
  const program = join(repo, 'node_modules/eslint/eslint.js');
  const prints = (messages: object[], exitCode: number) =>
    aProgram(program, [{ filePath: 'a.js', messages }], exitCode);
  await prints(
    [1, 2].map((line) => ({ ruleId: 'no-undef', severity: 2, message: 'Not defined.', line })),
    1,
  );
  await writeFile(join(dirname(program), 'package.json'), '{"version":"9.0.0","bin":{"eslint":"eslint.js"}}');
  expect(await review(repo)).toMatchObject(unknown(/`execute` is not set/));
  await expect(readFile(`${program}.ran`)).rejects.toThrow('ENOENT');
  const output = await review(repo, { execute: true });
  expect([brief(output), output.unchecked]).toEqual([['error eslint/no-undef a.js:2'], []]);
  await prints([{ ruleId: null, fatal: true, severity: 2, message: 'Parsing error.', line: 1 }], 1);
  expect(await review(repo, { execute: true })).toMatchObject(unknown(/^ESLint did not check a\.js/));
  await prints([], 2);
  expect(await review(repo, { execute: true })).toMatchObject(unknown(/^ESLint did not run/));
});

it('runs no compiler that is part of the commit without `execute`', async () => {
  const trap = join(await aDirectory(), 'sprung');
  const repo = await aRepository(
    {
      'tsconfig.json': '{}',
      'node_modules/typescript/package.json': '{"version":"1.0.0","bin":{"tsc":"tsc.js"}}',
      'node_modules/typescript/tsc.js': `require('fs').writeFileSync(${JSON.stringify(trap)}, '');`,
    },
    { 'a.ts': 'export const a = 1;\n' },
  );
  expect(await review(repo)).toMatchObject({ verdict: 'approve' });
  await expect(readFile(trap)).rejects.toThrow('ENOENT');
});

it('reports the findings of ruff on changed lines', async () => {
  const repo = await aRepository({ 'ruff.toml': '', 'a.py': 'import os\n' }, { 'a.py': 'import os\nimport sys\n' });
  const bin = await aDirectory();
  const report = [1, 2].map((row) => ({ filename: 'a.py', code: 'F401', message: 'Unused.', location: { row } }));
  await aProgram(join(bin, 'ruff'), report, 1);
  await withEnvironment({ PATH: `${bin}${delimiter}${process.env.PATH}` }, async () => {
    expect(brief(await review(repo))).toEqual(['error ruff/F401 a.py:2']);
  });
});
