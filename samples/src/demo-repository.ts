// Creates the demo's git repository. Its commit ids are deterministic, regardless of the user's git settings.
import { mkdir, readdir, realpath, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { git, quoted, ReferenceFailure } from 'muster/repositories';
import { changeFiles, mainFiles, plumsFiles, unstyledFiles } from './demo-files.js';

export interface DemoRepository {
  /** Absolute path. */
  readonly repo: string;
  /** The branch to compare with. */
  readonly base: 'main';
  /** The branch with a change that fails the review. */
  readonly head: 'change';
  readonly commits: { readonly base: string; readonly head: string };
}

const others = [
  ['plums', plumsFiles, 'Sell plums'],
  ['unstyled', unstyledFiles, 'Copy fewer files'],
] as const;

/**
 * Creates the demo repository in `directory`, creating the directory if needed. Throws `DIRECTORY_NOT_EMPTY` if it
 * contains files.
 */
export async function makeDemoRepository(
  directory: string,
  signal: AbortSignal = new AbortController().signal,
): Promise<DemoRepository> {
  await mkdir(directory, { recursive: true });
  if ((await readdir(directory)).length > 0) throw notEmpty(directory);
  const repo = await realpath(directory);
  await git(repo, ['init', '--quiet', '--initial-branch=main', '--object-format=sha1'], signal);
  const base = await commitFiles(repo, mainFiles, 'Sell fruit by weight', '2024-03-01T09:00:00+00:00', signal);
  await git(repo, ['checkout', '--quiet', '-b', 'change'], signal);
  const head = await commitFiles(repo, changeFiles, 'Add discounts', '2024-03-02T09:00:00+00:00', signal);
  for (const [branch, files, message] of others) {
    await git(repo, ['checkout', '--quiet', '-b', branch, 'main'], signal);
    await commitFiles(repo, files, message, '2024-03-03T09:00:00+00:00', signal);
  }
  // Git refuses pushes to the branch that is checked out, so check out main.
  await git(repo, ['checkout', '--quiet', 'main'], signal);
  return { repo, base: 'main', head: 'change', commits: { base, head } };
}

async function commitFiles(
  repo: string,
  files: Readonly<Record<string, string>>,
  message: string,
  date: string,
  signal: AbortSignal,
): Promise<string> {
  for (const [name, body] of Object.entries(files)) {
    await mkdir(dirname(join(repo, name)), { recursive: true });
    await writeFile(join(repo, name), body);
  }
  await git(repo, ['add', '--', ...Object.keys(files)], signal);
  await git(repo, ['commit', '--quiet', '--no-verify', '-m', message], signal, identity(date));
  return (await git(repo, ['rev-parse', 'HEAD'], signal)).trim();
}

function identity(date: string): Record<string, string> {
  const name = 'Muster Demo';
  const email = 'demo@muster.invalid';
  return {
    GIT_AUTHOR_NAME: name,
    GIT_AUTHOR_EMAIL: email,
    GIT_AUTHOR_DATE: date,
    GIT_COMMITTER_NAME: name,
    GIT_COMMITTER_EMAIL: email,
    GIT_COMMITTER_DATE: date,
  };
}

function notEmpty(directory: string): ReferenceFailure {
  return new ReferenceFailure('DIRECTORY_NOT_EMPTY', {
    why: `${quoted(directory)} is not empty.`,
    effect: 'No demo repository was created.',
    next: 'Specify a new or empty directory.',
  });
}
