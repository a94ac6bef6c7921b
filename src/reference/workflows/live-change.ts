// Finds the live commit of a site, and compares a change with it.
import type { Flow } from '../../agent/workflow/flow.js';
import { ReferenceFailure } from '../../repositories/errors.js';
import {
  changedFiles,
  mergeBase,
  openRepository,
  resolveCommit,
  type SourceRepository,
} from '../../repositories/repository.js';
import { checkSiteContract } from '../capabilities.js';
import { siteNamesOf } from '../infrastructure.js';
import { fileList } from '../source-files.js';
import type { Change } from './change.js';

export interface Target {
  readonly site: string | undefined;
  readonly environment: string | undefined;
  readonly repo: string;
}

/** Null if the infrastructure agent knows no release. */
export async function liveCommit(
  flow: Flow,
  step: string,
  { site, environment, repo }: Target,
): Promise<string | null> {
  const names = site === undefined ? siteNamesOf(repo, environment) : [site];
  const asked = names.map((name) => [checkSiteContract, { site: name, allowMissing: true }] as const);
  const served = (await flow.all(step, asked)).flatMap(({ releases }) => releases.slice(-1));
  return served.find((release) => site !== undefined || release.repo === repo)?.commit ?? null;
}

/** The newest common ancestor. Null if there is none, or if the repository lacks the live commit. */
export async function forkOf(
  source: SourceRepository,
  head: string,
  live: string,
  signal: AbortSignal,
): Promise<string | null> {
  const known = await resolveCommit(source, live, signal).catch((error) => {
    if (!(error instanceof ReferenceFailure) || error.code !== 'UNKNOWN_COMMIT') throw error;
  });
  return known === undefined ? null : mergeBase(source, live, head, signal);
}

export async function isOlderThan({ repo, head }: Change, live: string, signal: AbortSignal): Promise<boolean> {
  return head !== live && (await forkOf(await openRepository(repo, signal), head, live, signal)) === head;
}

/**
 * A sentence about what `head` may lack of the live commit, or null. Compares files rather than history, since a merge
 * may have squashed the live commit.
 */
export async function lackedChanges(
  { repo, head }: Omit<Change, 'base'>,
  live: string,
  signal: AbortSignal,
): Promise<string | null> {
  const source = await openRepository(repo, signal);
  const fork = await forkOf(source, head, live, signal);
  if (fork === null) return `It replaces the live commit ${live.slice(0, 12)}, which has no common history with it.`;
  const filesOf = async (from: string, to: string) =>
    (await changedFiles(source.path, from, to, signal)).map(({ file }) => file);
  const differing = new Set(await filesOf(head, live));
  const lacked = (await filesOf(fork, live)).filter((file) => differing.has(file));
  if (lacked.length === 0) return null;
  return `It does not build on the live commit ${live.slice(0, 12)}, and may take back its changes to ${fileList(lacked)}.`;
}
