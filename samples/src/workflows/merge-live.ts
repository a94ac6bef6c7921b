// Brings the changes of the live commit into the branch of a request.
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Context } from 'muster';
import {
  authoredBy,
  firstLine,
  git,
  locateCommit,
  publishCommit,
  ReferenceFailure,
  type RepositoryName,
  remoteCommit,
  runGit,
} from 'muster/repositories';
import { exists } from '../paths.js';
import { markIfUnnamed } from '../remote-commit.js';
import { forkOf, hasCommit, lackedChanges, unlessUnknown } from './live-change.js';

export interface Merge {
  readonly where: RepositoryName;
  /** Whether the branch is pushed to `repo_url`. */
  readonly push: boolean;
  /** Nothing is pushed before the coding agent has made a commit. */
  readonly isImplemented: boolean;
  readonly commit: string;
  readonly branch: string;
  readonly live: string | null;
  /** The repository from which the live commit was deployed, if it is known. */
  readonly liveRepo: string | undefined;
  /** The live commit on which the request has built so far. */
  readonly builtOn: string | null;
}

export interface Merged {
  /** Has the live changes, unless the live commit is unrelated to the repository. */
  readonly commit: string;
  readonly live: string | null;
  /**
   * The live commit, if the review is to begin there. After a rollback it is not, so that the approval names the
   * withdrawn changes that the branch still has.
   */
  readonly base: string | null;
  /** The files that were committed with their conflicts, for the coding agent to resolve. */
  readonly conflicts: readonly string[];
}

/** Safe to repeat: the same commits give the same merge. */
export async function mergeLive(wanted: Merge, context: Context): Promise<Merged> {
  const { where, push, isImplemented, commit, branch, live, liveRepo, builtOn } = wanted;
  const { signal } = context;
  if (live === null) return { commit, live, base: null, conflicts: [] };
  const { source } = await locateCommit(where, commit, context);
  const mirror = source.url === undefined ? undefined : { ...source, url: source.url };
  // The mirror lacks a commit that is on no branch if it is new, or if another spelling of the URL deployed that commit.
  if (mirror !== undefined && !(await hasCommit(mirror, live, signal))) {
    if (liveRepo !== undefined && liveRepo !== mirror.path && (await exists(liveRepo)))
      await git(mirror.path, ['fetch', '--quiet', '--no-tags', '--no-write-fetch-head', '--', liveRepo, live], signal);
    await remoteCommit(mirror, live, signal).catch(unlessUnknown);
  }
  const fork = await forkOf(source, commit, live, signal);
  if (fork === null) return { commit, live, base: null, conflicts: [] };
  const base = builtOn === null || (await forkOf(source, live, builtOn, signal)) === builtOn ? live : null;
  const unmerged = { commit, live, base, conflicts: [] };
  if ((await lackedChanges({ repo: source.path, head: commit }, live, signal)) === null) return unmerged;
  if (mirror !== undefined && push) await assertPublished(mirror.path, live, signal);
  if (mirror !== undefined) await markIfUnnamed(mirror, live, context);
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
    const isPushed = source.url === undefined || (push && isImplemented && conflicts.length === 0);
    await publishCommit({ source, directory, branch, commit: made, signal }, isPushed, context);
    return { commit: made, live, base, conflicts };
  } finally {
    // The files that a step leaves in the workspace would be saved with it.
    await rm(directory, { recursive: true, force: true });
  }
}

/** A rewritten history or a fork's commit must not reach the remote through a request's branch. */
async function assertPublished(mirror: string, live: string, signal: AbortSignal): Promise<void> {
  const range = [live, '--not', '--exclude=refs/heads/muster/*', '--all', '--'];
  const listing = await git(mirror, ['log', '--no-show-signature', '--format=%H %ce', ...range], signal);
  const foreign = listing.split('\n').find((line) => line !== '' && !line.endsWith('@muster.invalid'));
  if (foreign === undefined) return;
  throw new ReferenceFailure('UNPUBLISHED_COMMIT', {
    why: `The live release contains commit ${foreign.split(' ')[0]}, which is on no branch of the remote, and \`push\` would publish it.`,
    effect: 'Nothing was merged or deployed.',
    next: 'Deploy a commit of the remote with pr-deployment first, or start again without `push`.',
  });
}

function notMerged(live: string, stderr: string): ReferenceFailure {
  return new ReferenceFailure('GIT_FAILED', {
    why: `The live commit ${live} could not be merged: ${firstLine(stderr)}.`,
    effect: 'Nothing was deployed.',
    next: 'Merge it into the base branch, and start again.',
  });
}
