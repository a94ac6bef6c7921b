// Makes the commits of an agent available to later tasks, on a branch under `muster/`.
import { hash } from 'node:crypto';
import { mkdir, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { z } from 'zod';
import { assertSafeRef, changedFiles, git, type SourceRepository } from './repository.js';

/** The schema of an optional branch name, for branchName(). */
export const branchField = z.string().min(1).max(200).optional();

/** The schema of the result of diffstatOf(). */
export const diffstatSchema = z.object({
  /** The lines that were added and deleted in each file. */
  files: z.array(z.object({ file: z.string(), added: z.int(), deleted: z.int() })),
  /** The added lines of all files. */
  added: z.int(),
  /** The deleted lines of all files. */
  deleted: z.int(),
});
export type Diffstat = z.infer<typeof diffstatSchema>;

/** `wanted`, or else a name made of the first line of `message` and a digest of `identity`. Throws `UNSAFE_REF`. */
export function branchName(wanted: string | undefined, message: string, identity: unknown): string {
  const slug = message
    .split('\n')[0]!
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .replace(/^-|-$/g, '');
  const mark = hash('sha256', JSON.stringify(identity)).slice(0, 8);
  const name = wanted?.replace(/^muster\//, '') ?? `${slug.slice(0, 40) || 'change'}-${mark}`;
  assertSafeRef(name);
  return `muster/${name}`;
}

/** The environment in which git attributes a commit to an agent. */
export const authoredBy = (agent: string): Record<string, string> => ({
  GIT_AUTHOR_NAME: `Muster ${agent}`,
  GIT_AUTHOR_EMAIL: `${agent}@muster.invalid`,
  GIT_COMMITTER_NAME: `Muster ${agent}`,
  GIT_COMMITTER_EMAIL: `${agent}@muster.invalid`,
});

/** Counts the lines that differ between two commits of a checkout. */
export async function diffstatOf(
  directory: string,
  base: string,
  head: string,
  signal: AbortSignal,
): Promise<Diffstat> {
  const changed = await changedFiles(directory, base, head, signal);
  return {
    files: changed.map(({ file, added, deleted }) => ({ file, added, deleted })),
    added: changed.reduce((sum, each) => sum + each.added, 0),
    deleted: changed.reduce((sum, each) => sum + each.deleted, 0),
  };
}

export interface Publication {
  /** The repository that gets the branch. */
  readonly source: SourceRepository;
  /** The repository that has the commit. */
  readonly directory: string;
  /** The name of the new branch. */
  readonly branch: string;
  /** Full commit id. */
  readonly commit: string;
  /** Aborts the git commands. */
  readonly signal: AbortSignal;
}

/** Makes a bare clone of the source with the new branch, so that later tasks can read the commit and its history. */
export async function keepCommit(publication: Publication, bare: string): Promise<string> {
  const { source, directory, branch, commit, signal } = publication;
  await rm(bare, { recursive: true, force: true });
  await mkdir(dirname(bare), { recursive: true });
  await git(directory, ['clone', '--quiet', '--bare', '--', source.path, bare], signal);
  await git(directory, ['push', '--quiet', '--force', '--', bare, `${commit}:refs/heads/${branch}`], signal);
  return bare;
}
