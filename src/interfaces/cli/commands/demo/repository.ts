/**
 * Chooses the demo's git repository and the two commits to compare. The repository is generated, or is the user's and
 * is left unchanged. Invalid options are reported before anything starts.
 */

import { resolve } from 'node:path';
import {
  defaultBase,
  openRepository,
  resolveCommit,
  runGit,
} from '../../../../integrations/repositories/repository.js';
import { samples } from '../../samples/load.js';

export interface RepositoryOptions {
  /** The path of the user's repository. */
  readonly repo: string;
  readonly base: string | undefined;
  readonly head: string | undefined;
}

export interface ChosenRepository {
  /** Absolute path. */
  readonly repo: string;
  /** The branch or commit to compare with. */
  readonly base: string;
  /** The branch or commit to deploy. */
  readonly head: string;
  /** A description for the user. */
  readonly title: string;
  /** A warning for the user, for example about uncommitted changes. */
  readonly note?: string;
}

/** Creates a repository in `directory`, with a change to deploy. */
export async function createDemoRepository(directory: string, signal: AbortSignal): Promise<ChosenRepository> {
  const { repo, base } = await samples().makeDemoRepository(directory, signal);
  const head = 'plums';
  return { repo, base, head, title: `a small repository created for this demo, ${base}..${head}` };
}

/**
 * Opens the user's repository. `base` defaults to the merge base with main or, on main, to the previous commit.
 * Throws NOT_A_REPOSITORY, UNKNOWN_COMMIT or UNSAFE_REF.
 */
export async function openUserRepository(options: RepositoryOptions, signal: AbortSignal): Promise<ChosenRepository> {
  const source = await openRepository(resolve(options.repo), signal);
  const head = await resolveCommit(source, options.head ?? 'HEAD', signal);
  const base =
    options.base === undefined
      ? await defaultBase(source, head, signal)
      : await resolveCommit(source, options.base, signal);
  const status = await runGit(source.path, ['status', '--porcelain'], signal);
  const uncommitted = options.head === undefined && status.exitCode === 0 && status.stdout.trim() !== '';
  return {
    repo: source.path,
    base,
    head,
    title: `${source.path}, ${base.slice(0, 10)}..${head.slice(0, 10)}`,
    ...(uncommitted ? { note: 'The repository has uncommitted changes, which the demo ignores.' } : {}),
  };
}
