// Reads commits and the origins of a repository from git, never from a working directory, which may hold any change.
import { isAbsolute } from 'node:path';
import { BRANCH_NAMED_MUSTER, git, resolveCommit, runGit, type SourceRepository } from 'muster/repositories';
import { exists } from '../paths.js';

export interface Tree {
  readonly repo: string;
  readonly commit: string;
  /** The object id of each file, by path. */
  readonly files: ReadonlyMap<string, string>;
  /** The text of a file, or undefined if the commit has no such file. */
  read(file: string): Promise<string | undefined>;
  /** The files with a line that matches an extended regular expression. */
  grep(pattern: string, glob: string): Promise<string[]>;
}

export async function treeOf(repo: string, commit: string, signal: AbortSignal): Promise<Tree> {
  const listing = await git(repo, ['ls-tree', '-r', '-z', '--full-tree', commit], signal);
  const entries = listing.matchAll(/\d+ blob (\w+)\t([^\0]+)\0/g);
  const files = new Map([...entries].map(([, id, file]) => [file!, id!]));
  return {
    repo,
    commit,
    files,
    read: async (file) => (files.has(file) ? git(repo, ['cat-file', 'blob', files.get(file)!], signal) : undefined),
    async grep(pattern, glob) {
      const args = ['grep', '-l', '-z', '-E', '--no-color', '-e', pattern, commit, '--', glob];
      const { stdout } = await runGit(repo, args, signal, { GIT_LITERAL_PATHSPECS: '0' });
      return stdout.split('\0').flatMap((name) => (name === '' ? [] : [name.slice(commit.length + 1)]));
    },
  };
}

export interface Lineage {
  /** The repository itself and, while that is a bare clone of a local repository, its source. */
  readonly paths: readonly string[];
  /** Whether the last of `paths` is bare. */
  readonly isBare: boolean;
  /** The remote `origin` of the last of `paths`. */
  readonly origin: string | undefined;
}

const MAX_CLONES = 20;

/** Agents that make a change keep it in a bare clone, which stands for the repository that it was cloned from. */
export async function lineageOf(repo: string, signal: AbortSignal): Promise<Lineage> {
  const paths = [repo];
  for (;;) {
    const ask = async (...args: string[]) => (await runGit(paths.at(-1)!, args, signal)).stdout.trim();
    const isBare = (await ask('rev-parse', '--is-bare-repository')) === 'true';
    const origin = (await ask('config', '--local', '--get', 'remote.origin.url')).replace(/\/\.git$/, '') || undefined;
    const isClone = isBare && origin !== undefined && isAbsolute(origin) && (await exists(origin));
    if (!isClone || paths.length === MAX_CLONES) return { paths, isBare, origin };
    paths.push(origin);
  }
}

export interface BaseBranch {
  readonly name: string;
  readonly tip: Tree;
}

/** `wanted` if it names a branch, and otherwise the main branch. Throws `UNKNOWN_COMMIT` if it names nothing. */
export async function baseBranchOf(
  source: SourceRepository,
  { paths, isBare }: Lineage,
  wanted: string | undefined,
  signal: AbortSignal,
): Promise<BaseBranch | undefined> {
  if (wanted !== undefined) await resolveCommit(source, wanted, signal);
  const branches = (name: string) => [
    `refs/heads/${name}`,
    `refs/remotes/${name}`,
    ...(name === 'muster' ? [BRANCH_NAMED_MUSTER] : []),
  ];
  // Only in a bare repository is HEAD the default branch. Elsewhere it is whatever was checked out.
  const head = isBare ? (await runGit(paths.at(-1)!, ['symbolic-ref', '--quiet', 'HEAD'], signal)).stdout.trim() : '';
  const refs = [
    // Full names, because a tag must not stand in for a branch.
    ...(wanted === undefined ? [] : branches(wanted.replace(/^refs\/(heads|remotes)\//, ''))),
    ...(head === '' ? [] : [head]),
    ...['heads/main', 'heads/master', 'remotes/origin/main', 'remotes/origin/master', 'remotes/origin/HEAD'].map(
      (name) => `refs/${name}`,
    ),
  ];
  for (const ref of refs)
    for (const repo of paths) {
      const { exitCode, stdout } = await runGit(repo, ['show-ref', '--verify', '--hash', ref], signal);
      if (exitCode === 0)
        return { name: ref.replace(/^refs\/\w+\//, ''), tip: await treeOf(repo, stdout.trim(), signal) };
    }
  return undefined;
}
