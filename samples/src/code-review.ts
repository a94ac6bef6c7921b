// The code-review capability: runs a repository's checkers on the changes between two commits and scans for risky
// patterns. It executes code from the reviewed commit only if `execute` is set.

import { mkdir, readFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { type ChangedFile, changedFiles, checkout, diffText, mergeBase, resolveCommit } from 'muster/repositories';
import { z } from 'zod';
import { checkers, nodeCheck, syntaxError } from './checkers.js';
import { type CheckReport, runChecker } from './checks.js';
import { contentCheck } from './content-check.js';
import {
  checkExecution,
  deliver,
  headField,
  outputDirectoryField,
  type ReferenceContext,
  refField,
  repoField,
  type Target,
  targetOf,
} from './context.js';
import { type Dependencies, installFor, provideDependencies } from './dependencies.js';
import type { LanguageModel } from './language-model.js';
import { reviewByModel } from './model-review.js';
import { type AddedLine, addedLines } from './patch.js';
import { inside } from './paths.js';
import { editedCommands } from './project/changes.js';
import { baseBranchField, projectOf } from './project/project.js';
import { shellIn } from './project/shell.js';
import { treeOf } from './project/tree.js';
import type { CodeReviewOutput } from './review-output.js';
import { plural, reviewReport } from './review-report.js';
import { type Finding, riskFindings } from './risk-rules.js';
import { contentFile, fileList, nodesOf, parseScript, pythonFile, scriptFile } from './source-files.js';

export const codeReviewInput = z.object({
  repo: repoField,
  base: refField.describe('Branch or commit to compare with; the review begins at their common ancestor'),
  head: headField,
  execute: z
    .boolean()
    .default(false)
    .describe('Whether checkers may execute code from the commit, as ESLint does. Only for trusted repositories'),
  install: z
    .boolean()
    .default(false)
    .describe('Whether to install the packages that a checker needs. Requires `execute`'),
  baseBranch: baseBranchField,
  outputDirectory: outputDirectoryField,
});

export type CodeReviewInput = z.infer<typeof codeReviewInput>;

const maxFindings = 200;
const ranks = { error: 0, warning: 1, info: 2 } as const;

/**
 * Reviews the changes in `head` since its common ancestor with `base`. `model` adds a summary and comments, which do
 * not affect the verdict. Throws `NOT_A_REPOSITORY`, `UNKNOWN_COMMIT`, `UNSAFE_REF`, `COMMIT_MISSING`, or `TOO_LARGE`
 * for a patch above 32 MiB.
 */
export async function codeReview(
  input: CodeReviewInput,
  context: ReferenceContext,
  model?: LanguageModel,
): Promise<CodeReviewOutput> {
  const { signal } = context;
  if (input.execute) checkExecution(context);
  const { source, commit: head } = await targetOf(input, context);
  const tip = await resolveCommit(source, input.base, signal);
  const base = (await mergeBase(source, tip, head, signal)) ?? tip;
  const directory = join(context.workspace, 'checkout');
  await checkout({ source, commits: [head, base], directory, signal });
  const changed = await changedFiles(directory, base, head, signal);
  await context.progress(0.2, `${plural(changed.length, 'file')} changed`);

  const present = changed.filter((each) => each.status !== 'D' && each.regular).map((each) => each.file);
  const scratch = join(context.workspace, 'scratch');
  await mkdir(scratch, { recursive: true });
  let provided: Promise<Dependencies> | undefined;
  const dependencies = () => {
    provided ??= packagesFor(input, { source, commit: head }, directory, context);
    return provided;
  };
  const patch = await diffText(directory, base, head, signal);
  const added = addedLines(patch);
  const isChanged = (file: string, line: number) => added.get(file)?.some((each) => each.line === line) ?? false;
  const options = {
    checkout: directory,
    scratch,
    files: present,
    dependencies,
    execute: input.execute,
    isChanged,
    signal,
  };
  // These run first, because a checker that executes code could modify the files.
  const patterns = await patternCheck(directory, present, added);
  const content = await contentCheck(directory, present, added);
  const commands = await reviewCommands(directory, { base, head }, present, signal);
  const checks: CheckReport[] = [];
  for (const checker of checkers) checks.push(await runChecker(checker, options));
  checks.push(patterns, content);
  await context.progress(0.6, 'checkers finished');

  const byModel = model === undefined ? undefined : await reviewByModel(model, patch, present);
  const findings = [...(byModel?.findings ?? []), ...checks.flatMap((check) => check.findings)].sort(bySeverity);
  const unchecked = [...checks.flatMap((check) => check.unchecked), ...withoutChecker(changed), ...commands];
  const review = {
    repo: source.path,
    commit: head,
    base,
    ...summarize(findings, changed, unchecked),
    checks: [
      ...checks.map(({ name, status, note }) => ({ name, status, note })),
      ...(byModel === undefined ? [] : [byModel.check]),
    ],
    model: model === undefined || byModel?.summary == null ? null : { name: model.name, summary: byModel.summary },
  };
  const report = await deliver(input.outputDirectory, 'code-review', 'review.md', reviewReport(review));
  context.log.info('reviewed', { commit: head, verdict: review.verdict, ...review.counts });
  await context.progress(1, review.summary);
  return { ...review, files: report === null ? [] : [report] };
}

/** The commands that the change edits, which no check can judge. */
async function reviewCommands(
  directory: string,
  commits: { readonly base: string; readonly head: string },
  files: readonly string[],
  signal: AbortSignal,
): Promise<string[]> {
  const before = await treeOf(directory, commits.base, signal);
  return editedCommands(before, await treeOf(directory, commits.head, signal), files);
}

/** Installing can execute code from the commit, so it requires `execute`. */
async function packagesFor(input: CodeReviewInput, target: Target, checkout: string, context: ReferenceContext) {
  const options = { sourcePath: input.repo, signal: context.signal };
  if (!input.install || !input.execute) return provideDependencies({ ...options, checkout, install: false });
  const project = await projectOf(target, { baseBranch: input.baseBranch ?? input.base }, context);
  const shell = shellIn(context.workspace, project.timeoutMs);
  return installFor(project, [{ argv: [], needs: 'npm' }], { ...options, shell, install: true });
}

/** Applies the built-in rules for risky patterns. */
async function patternCheck(
  directory: string,
  files: readonly string[],
  added: ReadonlyMap<string, readonly AddedLine[]>,
): Promise<CheckReport> {
  const findings: Finding[][] = [];
  const unchecked: string[] = [];
  for (const file of files) {
    const source = scriptFile.test(file) ? await readFile(await inside(directory, file), 'utf8') : '';
    const tree = source === '' ? null : parseScript(file, source);
    const isParsed = tree !== null && !('problem' in tree);
    findings.push(riskFindings(file, source, isParsed ? nodesOf(tree) : null, added.get(file) ?? []));
    if (tree === null || isParsed) continue;
    if (unchecked.length < 10) unchecked.push(`${file} could not be parsed: ${tree.problem}`);
    // For JavaScript, Node decides what a syntax error is.
    if (tree.line !== undefined && !nodeCheck.reads.test(file))
      findings.push([syntaxError(file, tree.line, tree.problem)]);
  }
  const note =
    'Risky calls in JavaScript and TypeScript. In other files, only credentials, conflict markers and whitespace.';
  return { name: 'patterns', status: 'done', note, findings: findings.flat(), unchecked };
}

/**
 * Lists what no checker covers: code in other languages, code that git treats as binary, links, submodules, and
 * checkers that the change disables.
 */
function withoutChecker(changed: readonly ChangedFile[]): string[] {
  const isRead = ({ file, regular, binary }: ChangedFile) =>
    regular && (contentFile.test(file) || (!binary && (scriptFile.test(file) || pythonFile.test(file))));
  const files = changed.filter((each) => !isRead(each)).map(({ file }) => file);
  const removed = changed
    .filter(({ file, status }) => status === 'D' && checkers.some(({ configs }) => configs?.[basename(file)] === ''))
    .map(({ file }) => `The change deletes ${file}, which configures a checker.`);
  return files.length === 0 ? removed : [...removed, `No checker reads ${fileList(files)}.`];
}

function summarize(findings: readonly Finding[], changed: readonly ChangedFile[], unchecked: string[]) {
  const isComplete = unchecked.length === 0;
  const count = (severity: Finding['severity']) => findings.filter((each) => each.severity === severity).length;
  const counts = { error: count('error'), warning: count('warning'), info: count('info') };
  const verdict: CodeReviewOutput['verdict'] =
    counts.error > 0 ? 'request_changes' : counts.warning > 0 || !isComplete ? 'comment' : 'approve';
  const added = changed.reduce((sum, each) => sum + each.added, 0);
  const deleted = changed.reduce((sum, each) => sum + each.deleted, 0);
  const size = `${plural(changed.length, 'file')} changed (+${added} -${deleted})`;
  return {
    verdict,
    counts,
    summary: `${size}: ${plural(counts.error, 'error')}, ${plural(counts.warning, 'warning')}, ${plural(counts.info, 'remark')}; ${verdict.replace('_', ' ')}.${isComplete ? '' : ' Not everything was checked.'}`,
    // An autonomy rule approves only risks below its threshold, which is at most 1.
    risk: isComplete ? riskOf(counts, added + deleted) : 1,
    unchecked,
    changed: { files: changed.length, added, deleted },
    findings: findings.slice(0, maxFindings),
    omitted: Math.max(0, findings.length - maxFindings),
  };
}

/** Any errors add 0.8 in total, each warning adds 0.15, and every 1,000 changed lines add 0.2. */
function riskOf(counts: { readonly error: number; readonly warning: number }, lines: number): number {
  const risk = Math.min(counts.error, 1) * 0.8 + counts.warning * 0.15 + (lines / 1000) * 0.2;
  return Math.min(1, Math.round(risk * 100) / 100);
}

function bySeverity(a: Finding, b: Finding): number {
  return ranks[a.severity] - ranks[b.severity] || (a.file < b.file ? -1 : a.file > b.file ? 1 : a.line - b.line);
}
