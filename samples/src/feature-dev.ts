// The apply-change capability: commits edits on a new branch. It is idempotent: if the branch already has the same
// change, that commit is returned.
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import {
  authoredBy,
  branchField,
  branchName,
  checkout,
  diffstatOf,
  diffstatSchema,
  diffText,
  git,
  keepCommit,
  keptDirectory,
  openRepository,
  type Publication,
  quoted,
  ReferenceFailure,
  resolveCommit,
  runGit,
} from 'muster/repositories';
import { z } from 'zod';
import { commitFields, deliver, outputDirectoryField, type ReferenceContext, refField, repoField } from './context.js';
import { applyEdit, type Edit, editField, notCommitted } from './edits.js';
import { exists, inside } from './paths.js';
import { plural } from './review-report.js';

export const applyChangeInput = z.object({
  repo: repoField,
  head: refField.describe('Commit to build on'),
  edits: z.array(editField).min(1).max(200),
  message: z.string().min(1).max(10_000).describe('Commit message'),
  branch: branchField.describe(
    'Name of the new branch, under muster/. Default: derived from the message and the edits',
  ),
  push: z.boolean().default(false).describe('Whether to push the branch to the source repository'),
  outputDirectory: outputDirectoryField,
});

export const applyChangeOutput = z.object({
  ...commitFields,
  branch: z.string(),
  base: z.string().describe('Full id of the parent commit'),
  pushed: z.boolean(),
  diffstat: diffstatSchema,
  files: z.array(z.string()).describe('Absolute path of the written patch'),
});

export type ApplyChangeInput = z.infer<typeof applyChangeInput>;
export type ApplyChangeOutput = z.infer<typeof applyChangeOutput>;

/**
 * Applies all edits or none. `repo` in the result is the repository that contains the commit: the source repository
 * after a push, otherwise a bare clone in `<outputDirectory>/apply-change/repository.git`, or in keptDirectory() if there
 * is no output directory. Throws `UNSAFE_PATH`, `EDIT_NOT_FOUND`, `EDIT_AMBIGUOUS`, `EMPTY_CHANGE`, `BRANCH_TAKEN`,
 * `UNSAFE_REF`, `NOT_A_REPOSITORY` or `UNKNOWN_COMMIT`.
 */
export async function applyChange(input: ApplyChangeInput, context: ReferenceContext): Promise<ApplyChangeOutput> {
  const { signal } = context;
  const branch = branchName(input.branch, input.message, [input.head, input.edits]);
  const source = await openRepository(input.repo, signal);
  const base = await resolveCommit(source, input.head, signal);
  const directory = join(context.workspace, 'checkout');
  await checkout({ source, commits: [base], directory, signal });
  await context.progress(0.3, 'checked out');

  await writeEdits(directory, input.edits);
  const own = await commitAll(directory, branch, input, signal);
  await context.progress(0.6, `committed on ${branch}`);
  const publication = { source, directory, branch, commit: own, signal };
  const commit = input.push ? await publishBranch(publication, base) : own;
  const output = async (): Promise<string> =>
    input.outputDirectory === undefined ? keptDirectory(context) : join(input.outputDirectory, 'apply-change');
  const repo = input.push ? source.path : await keepCommit(publication, join(await output(), 'repository.git'));

  const diffstat = await diffstatOf(directory, base, own, signal);
  const changed = diffstat.files;
  const patch = await diffText(directory, base, own, signal);
  const file = await deliver(input.outputDirectory, 'apply-change', 'change.patch', patch);
  context.log.info('applied a change', { commit, branch, pushed: input.push, files: changed.length });
  await context.progress(1, `${plural(changed.length, 'file')} changed on ${branch}`);
  return { repo, commit, branch, base, pushed: input.push, diffstat, files: file === null ? [] : [file] };
}

async function writeEdits(directory: string, edits: readonly Edit[]): Promise<void> {
  const texts = new Map<string, string>();
  for (const edit of edits) {
    const path = await inside(directory, edit.file);
    const before = texts.get(path) ?? (await readText(path, edit.file));
    texts.set(path, applyEdit(edit, before));
  }
  // Write only after all edits have succeeded.
  for (const [path, text] of texts) {
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, text);
  }
}

/** A file's content, or `null` if it does not exist. Throws on invalid UTF-8, which a rewrite would corrupt. */
async function readText(path: string, name: string): Promise<string | null> {
  if (!(await exists(path))) return null;
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(await readFile(path));
  } catch (cause) {
    const why = `${quoted(name)} is not a UTF-8 text file.`;
    throw notCommitted('EDIT_NOT_FOUND', why, 'Use apply-change only for text files.', cause);
  }
}

async function commitAll(
  directory: string,
  branch: string,
  input: ApplyChangeInput,
  signal: AbortSignal,
): Promise<string> {
  await git(directory, ['checkout', '--quiet', '-b', branch], signal);
  await git(directory, ['add', '--', ...new Set(input.edits.map((edit) => edit.file))], signal);
  const staged = await runGit(directory, ['diff', '--cached', '--quiet', '--no-ext-diff'], signal);
  if (staged.exitCode === 0)
    throw notCommitted('EMPTY_CHANGE', 'The edits change nothing.', 'Check `find` and `replace`, or remove this task.');
  await git(
    directory,
    ['commit', '--quiet', '--no-verify', '--cleanup=verbatim', '-m', input.message],
    signal,
    authoredBy('feature-dev'),
  );
  return (await git(directory, ['rev-parse', 'HEAD'], signal)).trim();
}

/** Pushes the branch to the source repository, without force. Returns the branch's resulting commit. */
async function publishBranch(publication: Publication, base: string): Promise<string> {
  const { source, directory, branch, commit, signal } = publication;
  const earlier = await sameChangeThere(publication, base);
  if (earlier !== null) return earlier;
  const push = await runGit(
    directory,
    ['push', '--quiet', '--', source.path, `${commit}:refs/heads/${branch}`],
    signal,
  );
  if (push.exitCode === 0) return commit;
  // The push may have been rejected because another attempt of this task pushed the same change.
  const other = await sameChangeThere(publication, base);
  if (other !== null) return other;
  throw new ReferenceFailure('GIT_FAILED', {
    why: `The branch ${quoted(branch)} could not be pushed to ${quoted(source.path)}: ${push.stderr.trim().slice(0, 300)}.`,
    effect: 'The source repository is unchanged.',
    next: 'Check its hooks and permissions, then try again.',
  });
}

/** The commit that an earlier attempt pushed, or `null`. Throws `BRANCH_TAKEN` if the branch has a different change. */
async function sameChangeThere(publication: Publication, base: string): Promise<string | null> {
  const { source, directory, branch, signal } = publication;
  const there = await runGit(
    source.path,
    ['rev-parse', '--verify', '--quiet', `refs/heads/${branch}^{commit}`],
    signal,
  );
  if (there.exitCode !== 0) return null;
  const [commit, parent, tree] = (
    await git(source.path, ['log', '-1', '--format=%H %P %T', there.stdout.trim()], signal)
  )
    .trim()
    .split(' ');
  const ours = (await git(directory, ['rev-parse', 'HEAD^{tree}'], signal)).trim();
  if (parent === base && tree === ours) return commit!;
  throw new ReferenceFailure('BRANCH_TAKEN', {
    why: `${quoted(source.path)} already has a branch ${quoted(branch)} with different content.`,
    effect: 'The branch is unchanged, and the new commit was not published.',
    next: 'Choose another branch name, or delete the old one.',
  });
}
