// The checkers of a review: how to run each program and parse its output.
import { copyFile, readFile, realpath } from 'node:fs/promises';
import { dirname, join, relative, resolve } from 'node:path';
import { type CommandResult, runCommand } from 'muster/repositories';
import { z } from 'zod';
import { type Checker, type CheckOptions, NotRun } from './checks.js';
import { readManifest } from './dependencies.js';
import { readPython } from './python.js';
import type { Finding } from './risk-rules.js';
import { pythonFile, scriptFile } from './source-files.js';

/** `node --check` needs a process for each file. */
const maxScripts = 100;
const timeoutMs = 180_000;
const named = (...names: string[]) => Object.fromEntries(names.map((name) => [name, '']));

export const nodeCheck: Checker = {
  name: 'node --check',
  reads: /\.[cm]?js$/,
  async run(files, options) {
    const findings: Finding[] = [];
    for (const file of files.slice(0, maxScripts)) findings.push(...(await syntaxErrors(file, options)));
    const note = `${Math.min(files.length, maxScripts)} changed JavaScript files.`;
    return { note, findings, left: files.slice(maxScripts) };
  },
};

/** A bundler reads a .js file in either format, so a copy is checked in each possible format. One must pass. */
async function syntaxErrors(file: string, options: CheckOptions): Promise<Finding[]> {
  const errors: Finding[] = [];
  for (const extension of file.endsWith('.js') ? await formatsIn(options.checkout, dirname(file)) : [file.slice(-3)]) {
    const copy = join(options.scratch, `copy.${extension}`);
    await copyFile(join(options.checkout, file), copy);
    const result = await run(process.execPath, ['--check', copy], options);
    if (result.exitCode === 0) return [];
    const message = /^SyntaxError: (.*)$/m.exec(result.stderr)?.[1];
    if (message === undefined) throw failed(result);
    errors.push(syntaxError(file, Number(/^.*:(\d+)\n/.exec(result.stderr)?.[1] ?? 1), message));
  }
  // Assume that the author intended the format that parsed furthest.
  return [errors.reduce((first, second) => (second.line >= first.line ? second : first))];
}

async function formatsIn(checkout: string, folder: string): Promise<string[]> {
  const manifest = await readManifest(join(checkout, folder));
  if (manifest === null && folder !== '.') return formatsIn(checkout, dirname(folder));
  return manifest?.type === 'module' ? ['mjs'] : ['cjs', 'mjs'];
}

export function syntaxError(file: string, line: number, message: string): Finding {
  return { file, line, rule: 'syntax', severity: 'error', message: `${message}.`.slice(0, 500) };
}

const tsc: Checker = {
  name: 'tsc',
  reads: /\.[cm]?tsx?$/,
  configs: named('tsconfig.json'),
  wholeProject: true,
  async run(files, options) {
    const args = ['--project', 'tsconfig.json', '--noEmit', '--listFiles', '--pretty', 'false'];
    const { result, note, local } = await runPackage('typescript', 'tsc', args, options);
    const rows = result.stdout.split('\n');
    // After an error in its configuration, tsc checks no types.
    const broken = rows.find((row) => /^(?:.*tsconfig[^/]*\.json\(\d+,\d+\): )?error TS/.test(row));
    if (broken !== undefined) throw new NotRun(`Its configuration has an error: ${broken.slice(0, 300)}`);
    const findings = rows.flatMap((row): Finding[] => {
      const [, path, at, text] = /^(.+?)\((\d+),\d+\): error (TS\d+: .{0,450})/.exec(row) ?? [];
      if (path === undefined) return [];
      const [file, line] = [local(path), Number(at)];
      // An error on an unchanged line may be caused by the change or may predate it.
      const isNew = options.isChanged(file, line);
      const message = `${text}${isNew ? '' : ' (outside the changed lines)'}`;
      return [{ file, line, rule: 'type-check', severity: isNew ? 'error' : 'warning', message }];
    });
    if (result.exitCode !== 0 && findings.length === 0) throw failed(result);
    const read = new Set(rows.map(local));
    return { note, findings, left: files.filter((file) => !read.has(file)) };
  },
};

const eslintMessage = z.object({
  ruleId: z.string().nullish(),
  severity: z.int(),
  message: z.string(),
  line: z.int().optional(),
  fatal: z.boolean().optional(),
});

const eslint: Checker = {
  name: 'ESLint',
  reads: scriptFile,
  configs: {
    ...named(...['js', 'mjs', 'cjs', 'ts', 'mts', 'cts'].map((extension) => `eslint.config.${extension}`)),
    ...named(...['', '.js', '.cjs', '.json', '.yml', '.yaml'].map((extension) => `.eslintrc${extension}`)),
    'package.json': '"eslintConfig"',
  },
  async run(files, options) {
    if (!options.execute) throw new NotRun('Its configuration is executable code, and `execute` is not set.');
    const { result, note, local } = await runPackage('eslint', 'eslint', ['-f', 'json', ...paths(files)], options);
    const reports = json(z.array(z.object({ filePath: z.string(), messages: z.array(eslintMessage) })), result);
    const problems = reports.flatMap(({ filePath, messages }) =>
      messages.map(({ ruleId, severity, message, line = 0, fatal }): Problem => {
        const rule = fatal ? null : `eslint/${ruleId ?? 'directive'}`;
        return { file: local(filePath), line, rule, severity: severity === 2 ? 'error' : 'warning', message };
      }),
    );
    // A message without a line number means that the configuration ignores the file.
    const located = problems.filter(({ line, rule }) => line > 0 || rule === null);
    return onChangedLines(note, located, options);
  },
};

const biome: Checker = {
  name: 'Biome',
  reads: /\.(?:[cm]?[jt]s|[jt]sx|jsonc?|css)$/,
  configs: named('biome.json', 'biome.jsonc'),
  async run(files, options) {
    // Unlike Biome's JSON output, this format is stable across versions.
    const args = ['lint', '--reporter=github', '--max-diagnostics=none', '--no-errors-on-unmatched', ...paths(files)];
    const { result, note, local } = await runPackage('@biomejs/biome', 'biome', args, options);
    const rows = result.stdout.matchAll(/^::(error|warning|notice) title=(.+?),file=(.+?),line=(\d+),.*?::(.*)$/gm);
    const problems = [...rows].map(([, level, title, path, line, message]): Problem => {
      const severity = level === 'error' || level === 'warning' ? level : 'info';
      const rule = severity === 'error' && !title!.startsWith('lint/') ? null : `biome/${title!.replace('lint/', '')}`;
      return { file: local(decoded(path!)), line: Number(line), rule, severity, message: decoded(message!) };
    });
    if (result.exitCode !== 0 && !problems.some(({ severity }) => severity === 'error')) throw failed(result);
    return onChangedLines(note, problems, options);
  },
};

const pyCompile: Checker = {
  name: 'py_compile',
  reads: pythonFile,
  async run(files, { checkout, signal }) {
    const read = [...(await readPython(checkout, files, signal))];
    const findings = read.flatMap(([file, each]) =>
      'problem' in each && each.line !== undefined ? [syntaxError(file, each.line, each.problem)] : [],
    );
    const unread = read.flatMap(([file, each]) =>
      'problem' in each && each.line === undefined ? [{ file, ...each }] : [],
    );
    if (unread.length === files.length) throw new NotRun(unread[0]!.problem);
    return { note: `${files.length} changed Python files.`, findings, left: unread.map(({ file }) => file) };
  },
};

const ruffMessage = z.object({
  filename: z.string(),
  code: z.string().nullable(),
  message: z.string(),
  location: z.object({ row: z.int() }),
});

const ruff: Checker = {
  name: 'ruff',
  reads: pythonFile,
  configs: { ...named('ruff.toml', '.ruff.toml'), 'pyproject.toml': '[tool.ruff' },
  async run(files, options) {
    const args = ['check', '--no-fix', '--no-fix-only', '--no-cache', '--force-exclude', '--output-format', 'json'];
    const result = await run('ruff', [...args, ...paths(files)], options);
    const local = await localPaths(options);
    const problems = json(z.array(ruffMessage), result).map(({ filename, code, message, location }): Problem => {
      const rule = code === null || code === 'invalid-syntax' ? null : `ruff/${code}`;
      return { file: local(filename), line: location.row, rule, severity: 'error', message };
    });
    return onChangedLines(`${files.length} changed Python files.`, problems, options);
  },
};

export const checkers: readonly Checker[] = [nodeCheck, tsc, eslint, biome, pyCompile, ruff];

/** `rule` null: the linter could not parse the file. */
type Problem = Omit<Finding, 'rule'> & { readonly rule: string | null };

function onChangedLines(note: string, problems: readonly Problem[], { files, isChanged }: CheckOptions) {
  // An error whose path matches no changed file must not be dismissed as being on an unchanged line.
  const lost = problems.filter(
    ({ file, rule, severity }) => rule === null || (severity === 'error' && !files.includes(file)),
  );
  const all = problems.filter((each): each is Finding => each.rule !== null);
  const findings = all.filter(({ file, line }) => isChanged(file, line));
  const others = all.length - findings.length;
  return {
    note: others === 0 ? note : `${note} Findings on unchanged lines, not listed: ${others}.`,
    findings: findings.map((each) => ({ ...each, message: each.message.slice(0, 500) })),
    left: [...new Set(lost.map(({ file }) => file))],
  };
}

/** Runs an npm package's executable from the repository. For tsc, falls back to the copy installed with Muster. */
async function runPackage(name: string, program: string, args: readonly string[], options: CheckOptions) {
  const { checkout, execute } = options;
  const dependencies = await options.dependencies();
  if (dependencies.state === 'missing') throw new NotRun(dependencies.note.slice(0, 300).replace(/\s+/g, ' '));
  // The user installed the linked packages. All others come from the commit and are untrusted.
  const own = execute || dependencies.state === 'linked' ? [join(checkout, 'node_modules')] : [];
  for (const modules of [...own, ...(name === 'typescript' ? module.paths : [])]) {
    const text = await readFile(join(modules, name, 'package.json'), 'utf8').catch(() => null);
    if (text === null) continue;
    const { version, bin } = JSON.parse(text) as { version: string; bin: Record<string, string> };
    const result = await run(process.execPath, [join(modules, name, bin[program]!), ...args], options);
    return { result, note: `${name} ${version}.`, local: await localPaths(options) };
  }
  throw new NotRun(`The package ${name} is not installed in the repository.`);
}

async function run(program: string, args: readonly string[], { checkout, signal }: CheckOptions) {
  const result = await runCommand(program, args, { cwd: checkout, signal, timeoutMs, headBytes: 32 * 1024 * 1024 });
  if (result.timedOut) throw new NotRun(`It timed out after ${timeoutMs / 1000} s.`);
  if (result.truncated || result.exitCode === null) throw failed(result);
  return result;
}

/** Parses the report of a linter that exits with 1 for findings and with a higher code for internal errors. */
function json<T>(schema: z.ZodType<T>, result: CommandResult): T {
  if (result.exitCode! > 1) throw failed(result);
  try {
    return schema.parse(JSON.parse(result.stdout));
  } catch {
    throw failed(result);
  }
}

function failed({ output }: CommandResult): NotRun {
  return new NotRun(`It failed: ${output.trim().slice(0, 300).replace(/\s+/g, ' ')}`);
}

const decoded = (text: string): string => text.replace(/%(?:25|2C|3A|0A|0D)/g, (code) => decodeURIComponent(code));

/** The prefix prevents a file name from being parsed as an option. */
const paths = (files: readonly string[]): string[] => files.map((file) => `./${file}`);

/** Converts the paths that a program prints to paths relative to the checkout. */
async function localPaths({ checkout }: CheckOptions): Promise<(path: string) => string> {
  const root = await realpath(checkout);
  return (path) => relative(root, resolve(root, path));
}
