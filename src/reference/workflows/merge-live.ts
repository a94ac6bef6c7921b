// Brings the changes of the live commit into the branch of a request.
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Context } from '../../agent/attempt/context.js';
import type { CodingRequest } from '../../coding/contract.js';
import { locate, publish } from '../../coding/source.js';
import { authoredBy } from '../../repositories/branches.js';
import { ReferenceFailure } from '../../repositories/errors.js';
import { remoteCommit } from '../../repositories/remote.js';
import { firstLine, git, runGit } from '../../repositories/repository.js';
import { markIfUnnamed } from '../remote-commit.js';
import { forkOf, lackedChanges, unlessUnknown } from './live-change.js';

export interface Merge {
  readonly where: Pick<CodingRequest, 'repo' | 'repo_url'>;
  /** Whether to push a merge to `repo_url`. */
  readonly push: boolean;
  readonly commit: string;
  readonly branch: string;
  readonly live: string | null;
}

export interface Merged {
  /** Has the live changes, unless the live commit is unrelated to the repository. */
  readonly commit: string;
  readonly live: string | null;
  /** Whether `commit` is a new merge commit, which the branch has. */
  readonly isMerge: boolean;
  /** The files that were committed with their conflicts, for the coding agent to resolve. */
  readonly conflicts: readonly string[];
}

/** Safe to repeat: the same commits give the same merge. */
export async function mergeLive({ where, push, commit, branch, live }: Merge, context: Context): Promise<Merged> {
  const { signal } = context;
  const unmerged = { commit, live, isMerge: false, conflicts: [] };
  if (live === null) return unmerged;
  const { source } = await locate(where, commit, context);
  // A new mirror lacks a live commit that is on no branch.
  if (source.url !== undefined) await remoteCommit({ ...source, url: source.url }, live, signal).catch(unlessUnknown);
  const fork = await forkOf(source, commit, live, signal);
  if (fork === null || (await lackedChanges({ repo: source.path, head: commit }, live, signal)) === null)
    return unmerged;
  if (source.url !== undefined) await markIfUnnamed({ ...source, url: source.url }, live, context);
  if (fork === commit) return { ...unmerged, commit: live };

  const directory = join(context.workspace, 'checkout');
  try {
    await git(
      context.workspace,
      ['clone', '--quiet', '--shared', '--no-checkout', '--', source.path, directory],
      signal,
    );
    await git(directory, ['checkout', '--quiet', '--detach', commit], signal);
    const time = `${(await git(directory, ['log', '-1', '--no-show-signature', '--format=%ct', commit], signal)).trim()} +0000`;
    const env = { ...authoredBy('orchestrator'), GIT_AUTHOR_DATE: time, GIT_COMMITTER_DATE: time };
    const merge = ['-c', 'rerere.enabled=false', 'merge', '--no-ff', '--no-commit', '--no-verify-signatures', live];
    const { exitCode, stderr } = await runGit(directory, merge, signal, env);
    const listing = await git(directory, ['diff', '--name-only', '--diff-filter=U', '-z'], signal);
    const conflicts = listing.split('\0').filter((file) => file !== '');
    if (exitCode !== 0 && conflicts.length === 0) throw notMerged(live, stderr);
    await git(directory, ['add', '--update'], signal);
    await git(directory, ['commit', '--quiet', '-m', `Merge the live commit ${live.slice(0, 12)}`], signal, env);
    const made = (await git(directory, ['rev-parse', 'HEAD'], signal)).trim();
    const isPushed = source.url === undefined || (push && conflicts.length === 0);
    await publish({ source, directory, branch, commit: made, signal }, isPushed, context);
    return { commit: made, live, isMerge: true, conflicts };
  } finally {
    // The files that a step leaves in the workspace would be saved with it.
    await rm(directory, { recursive: true, force: true });
  }
}

function notMerged(live: string, stderr: string): ReferenceFailure {
  return new ReferenceFailure('GIT_FAILED', {
    why: `The live commit ${live} could not be merged: ${firstLine(stderr)}.`,
    effect: 'Nothing was deployed.',
    next: 'Merge it into the base branch, and start again.',
  });
}
