// Finds the live commit of a site, and compares a change with it.
import type { Flow } from 'muster';
import {
  changedFiles,
  git,
  mergeBase,
  openRepository,
  ReferenceFailure,
  resolveCommit,
  type SourceRepository,
} from 'muster/repositories';
import { checkSiteContract } from '../capabilities.js';
import { lastConfirmed } from '../site-store.js';
import { siteNamesOf } from '../site-targets.js';
import type { SiteState } from '../sites.js';
import { fileList } from '../source-files.js';
import type { Change } from './change.js';
import { pastReleases } from './past-releases.js';

export interface Target {
  readonly site: string | undefined;
  readonly environment: string | undefined;
  readonly repo: string;
}

export interface LiveCommit {
  /** Null if Muster knows no release. */
  readonly commit: string | null;
  /** Whether the infrastructure agent has a record of it. If not, only a finished task names the commit. */
  readonly isStored: boolean;
  /** The repository from which a stored release was deployed. */
  readonly repo?: string;
  /** Whether the project's own commands deployed a stored release, so that they can deploy it again. */
  readonly isRestorable?: boolean;
  /** The commits whose deployment or rollback failed or was interrupted. Each may be live instead. */
  readonly doubtful: readonly string[];
}

const namesOf = ({ site, environment, repo }: Target): string[] =>
  site === undefined ? siteNamesOf(repo, environment) : [site];

/** Undefined if the infrastructure agent has no release of the target. */
async function storedSite(
  flow: Flow,
  step: string,
  target: Target,
  releasesOnly = false,
): Promise<SiteState | undefined> {
  const wanted = { allowMissing: true, releasesOnly, ...(target.site === undefined && { repo: target.repo }) };
  const asked = namesOf(target).map((site) => [checkSiteContract, { site, ...wanted }] as const);
  return (await flow.all(step, asked)).find(
    ({ releases }) => releases.length > 0 && (target.site !== undefined || releases.at(-1)!.repo === target.repo),
  );
}

export const isLiveHealthy = async (flow: Flow, step: string, target: Target): Promise<boolean> =>
  (await storedSite(flow, step, target))?.isHealthy === true;

/** `earlier`: what this workflow found before. Tasks expire, so they are not searched again. */
export async function liveCommit(flow: Flow, step: string, target: Target, earlier?: LiveCommit): Promise<LiveCommit> {
  const { site, repo } = target;
  const { releases = [], external = false } = (await storedSite(flow, step, target, true)) ?? {};
  const stored = lastConfirmed(releases);
  const doubtful = [...new Set(releases.flatMap(({ commit, unconfirmed }) => (unconfirmed ? [commit] : [])))];
  if (stored !== undefined)
    return { commit: stored.commit, isStored: true, repo: stored.repo, isRestorable: external, doubtful };
  if (earlier?.isStored === false) return { commit: earlier.commit, isStored: false, doubtful };
  if (!flow.patched('search the tasks')) return { commit: null, isStored: false, doubtful };
  const commit = await flow.step(`${step}, in past tasks`, async () => {
    const { signal } = flow.context;
    const source = await openRepository(repo, signal);
    for (const past of await pastReleases(namesOf(target), flow.context)) {
      const isOurs = past.repo === undefined ? await hasCommit(source, past.commit, signal) : past.repo === repo;
      if (site !== undefined || isOurs) return past.commit;
    }
    return null;
  });
  return { commit, isStored: false, doubtful };
}

export const hasCommit = (source: SourceRepository, commit: string, signal: AbortSignal): Promise<boolean> =>
  resolveCommit(source, commit, signal).then(() => true, unlessUnknown);

/** Rethrows every error except that of a missing commit. */
export function unlessUnknown(error: unknown): false {
  if (error instanceof ReferenceFailure && error.code === 'UNKNOWN_COMMIT') return false;
  throw error;
}

/** The newest common ancestor. Null if there is none, or if the repository lacks the live commit. */
export async function forkOf(
  source: SourceRepository,
  head: string,
  live: string,
  signal: AbortSignal,
): Promise<string | null> {
  return (await hasCommit(source, live, signal)) ? mergeBase(source, live, head, signal) : null;
}

export interface Difference {
  /** The files that the deployment changes. */
  readonly files: string;
  /** Those that have changes from before the review's base. Empty if there are none. */
  readonly unreviewed: string;
}

const MAX_LISTED = 20;

/** Null if the live commit is unrelated to the change. */
export async function differenceFrom(
  { repo, base, head }: Change,
  live: string,
  signal: AbortSignal,
): Promise<Difference | null> {
  const source = await openRepository(repo, signal);
  const start = (await mergeBase(source, base, head, signal)) ?? base;
  const fork = await forkOf(source, start, live, signal);
  if (fork === null) return null;
  const changed = await changedFiles(repo, live, head, signal);
  const earlier = new Set((await changedFiles(repo, fork, start, signal)).map(({ file }) => file));
  const names = changed.map(({ file, status }) => `${file.slice(-60)}${status === 'D' ? ' (removed)' : ''}`);
  return {
    files: fileList(names, MAX_LISTED),
    unreviewed: fileList(changed.map(({ file }) => file).filter((file) => earlier.has(file))),
  };
}

/** The branches of other requests that `head` lacks, newest first. Without a known release, one may be live. */
export async function lackedBranches({ repo, head }: Change, signal: AbortSignal): Promise<string[]> {
  const options = ['--format=%(refname:lstrip=2)', '--sort=-committerdate', `--no-merged=${head}`];
  const listing = await git(repo, ['for-each-ref', ...options, 'refs/heads/muster/', 'refs/remotes/muster/'], signal);
  return [...new Set(listing.split('\n'))].filter((name) => name !== '');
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
  if (fork === null) {
    const why = (await hasCommit(source, live, signal)) ? 'has no common history with it' : 'is not in the repository';
    return `It replaces the live commit ${live.slice(0, 12)}, which ${why}, so it may take back any live change.`;
  }
  const filesOf = async (from: string, to: string) =>
    (await changedFiles(source.path, from, to, signal)).map(({ file }) => file);
  const differing = new Set(await filesOf(head, live));
  const lacked = (await filesOf(fork, live)).filter((file) => differing.has(file));
  if (lacked.length === 0) return null;
  return `It does not build on the live commit ${live.slice(0, 12)}, and may take back its changes to ${fileList(lacked)}.`;
}
