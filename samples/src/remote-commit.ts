// Finds the commit that an input names by `repo_url`, for the actions and the workflows.

import type { Context } from 'muster';
import {
  git,
  type Mirror,
  mirrorOf,
  pullRequestCommit,
  remoteCommit,
  requireIsolation,
  settingsOf,
} from 'muster/repositories';
import { z } from 'zod';

export const repoUrlField = z
  .string()
  .min(1)
  .max(2000)
  .describe('Clone URL of a git repository on a host in MUSTER_GIT_HOSTS');
export const prNumberField = z
  .union([
    z.int().min(1),
    z
      .string()
      .regex(/^[1-9]\d{0,14}$/)
      .transform(Number),
  ])
  .describe('Number of a pull request or merge request');

export interface WantedCommit {
  readonly repo_url: string;
  /** A branch, tag or commit. It takes precedence over `pr_number`, whose head may have moved since. */
  readonly ref?: string | null | undefined;
  readonly pr_number?: number | null | undefined;
}

interface Fetched {
  readonly source: Mirror;
  readonly commit: string;
}

/** Fetches the commit, by default that of the default branch, and marks the work with markIfUnnamed(). */
export async function fetchWanted(wanted: WantedCommit, context: Context): Promise<Fetched> {
  const { source, commit } = await fetchCommit(wanted, context);
  await markIfUnnamed(source, commit, context);
  return { source, commit };
}

/** For a guarded capability, whose caller has chosen the commit: a mark would only ask that caller again. */
export async function fetchChosen(wanted: WantedCommit, context: Context): Promise<Fetched> {
  const { source, commit } = await fetchCommit(wanted, context);
  if (await isUnnamed(source, commit, context))
    requireIsolation(settingsOf(context.client), 'A commit that is on no branch or tag');
  return { source, commit };
}

async function fetchCommit({ repo_url, ref, pr_number }: WantedCommit, context: Context): Promise<Fetched> {
  const { workspace, signal, client } = context;
  const source = await mirrorOf(repo_url, { workspace, signal, rules: settingsOf(client) });
  const commit =
    ref == null && pr_number != null
      ? await pullRequestCommit(source, pr_number, signal)
      : await remoteCommit(source, ref ?? 'HEAD', signal);
  return { source, commit };
}

/** Anyone who can fork the repository may have written a commit that no branch or tag contains. */
const isUnnamed = async ({ path }: Mirror, commit: string, { signal }: Context): Promise<boolean> =>
  (await git(path, ['rev-list', '-1', commit, '--not', '--all', '--'], signal)) !== '';

/** Marks the work as untrusted if no branch or tag of the mirror contains the commit. */
export async function markIfUnnamed(source: Mirror, commit: string, context: Context): Promise<void> {
  if (await isUnnamed(source, commit, context)) await context.markUntrusted(`git:${source.url}`);
}
