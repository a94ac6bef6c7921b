// The repository of a task, and the branch on which its commits appear.
import { join } from 'node:path';
import { type Context, servicesOf } from '../../core/adapter/index.js';
import { keepCommit, type Publication } from './branches.js';
import type { RepositoryName } from './contract.js';
import { quoted, ReferenceFailure } from './errors.js';
import { keptDirectory } from './kept.js';
import { mirrorOf, remoteCommit } from './remote.js';
import { openRepository, resolveCommit, runGit, type SourceRepository } from './repository.js';

/** A local repository, or the mirror of a remote one. */
export interface Source extends SourceRepository {
  /** Set for a mirror. */
  readonly url?: string;
}

/** Opens or mirrors a repository, and resolves `ref`. Call it in each step, since the agent that runs it may have no mirror yet. */
export async function locateCommit(
  { repo, repo_url }: RepositoryName,
  ref: string,
  context: Context,
): Promise<{ readonly source: Source; readonly commit: string }> {
  if (repo_url !== undefined) {
    const { workspace, signal, client } = context;
    const source = await mirrorOf(repo_url, { workspace, signal, rules: servicesOf(client).config });
    return { source, commit: await remoteCommit(source, ref, context.signal) };
  }
  const source = await openRepository(repo!, context.signal);
  return { source, commit: await resolveCommit(source, ref, context.signal) };
}

/** Pushes a commit, or else keeps it. Returns the path of a repository that has the commit. Safe to repeat. Throws `BRANCH_TAKEN` or `GIT_FAILED`. */
export async function publishCommit(
  publication: Publication & { readonly source: Source },
  isPushed: boolean,
  context: Context,
): Promise<string> {
  const { source, directory } = publication;
  if (!isPushed && source.url === undefined)
    return keepCommit(publication, join(await keptDirectory(context), 'repository.git'));
  await push(directory, source.path, publication);
  if (isPushed && source.url !== undefined) await push(source.path, source.url, publication);
  return source.path;
}

async function push(from: string, to: string, { branch, commit, signal }: Publication): Promise<void> {
  const result = await runGit(from, ['push', '--porcelain', '--', to, `${commit}:refs/heads/${branch}`], signal);
  if (result.exitCode === 0) return;
  if (result.stdout.includes('[rejected]'))
    throw new ReferenceFailure('BRANCH_TAKEN', {
      why: `${quoted(to)} already has a branch ${quoted(branch)} with other commits.`,
      effect: 'The branch is unchanged, and the new commit was not published.',
      next: 'Rename or delete that branch, and replay the task. Finished turns are not repeated.',
    });
  throw new ReferenceFailure('GIT_FAILED', {
    why: `The branch ${quoted(branch)} could not be pushed to ${quoted(to)}: ${result.stderr.trim().slice(0, 300)}.`,
    effect: 'The new commit was not published.',
    next: 'Check its hooks and permissions, rename a branch `muster` if it has one, and replay the task. Finished turns are not repeated.',
  });
}
