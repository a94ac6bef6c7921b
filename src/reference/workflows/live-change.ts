// Finds out whether deploying a commit would take back changes that are live.
import type { Flow } from '../../agent/workflow/flow.js';
import { ReferenceFailure } from '../../repositories/errors.js';
import { changedFiles, mergeBase, openRepository, resolveCommit } from '../../repositories/repository.js';
import { checkSiteContract } from '../capabilities.js';
import { siteNamesOf } from '../infrastructure.js';
import { fileList } from '../source-files.js';
import type { Change } from './change.js';

export interface Target {
  readonly site: string | undefined;
  readonly environment: string | undefined;
  /** The project's own command deploys it, so it may be live although the agent does not know it. */
  readonly isExternal: boolean;
}

/** A sentence about what `head` may lack of the live release, or null. `when` makes the names of the steps unique. */
export async function lackedLiveChanges(
  flow: Flow,
  when: string,
  target: Target,
  change: Change,
): Promise<string | null> {
  const names = target.site === undefined ? siteNamesOf(change.repo, target.environment) : [target.site];
  const asked = names.map((site) => [checkSiteContract, { site, allowMissing: true }] as const);
  const served = (await flow.all(`find the live commit ${when}`, asked)).flatMap(({ releases }) => releases.slice(-1));
  const live = served.find(({ repo }) => target.site !== undefined || repo === change.repo)?.commit;
  if (live === undefined) return target.isExternal ? 'Muster does not know which commit is live.' : null;
  return flow.step(`compare with the live commit ${when}`, () => compare(change, live, flow.context.signal));
}

/** Compares files rather than history, since a merge may have squashed the live commit. */
async function compare({ repo, head }: Change, live: string, signal: AbortSignal): Promise<string | null> {
  const source = await openRepository(repo, signal);
  const known = await resolveCommit(source, live, signal).catch((error) => {
    if (!(error instanceof ReferenceFailure) || error.code !== 'UNKNOWN_COMMIT') throw error;
  });
  const fork = known === undefined ? null : await mergeBase(source, live, head, signal);
  if (fork === null) return `It replaces the live commit ${live.slice(0, 12)}, which has no common history with it.`;
  const filesOf = async (from: string, to: string) =>
    (await changedFiles(source.path, from, to, signal)).map(({ file }) => file);
  const differing = new Set(await filesOf(head, live));
  const lacked = (await filesOf(fork, live)).filter((file) => differing.has(file));
  if (lacked.length === 0) return null;
  return `It does not build on the live commit ${live.slice(0, 12)}, and may take back its changes to ${fileList(lacked)}.`;
}
