// Finds the agents that fit a task from their records, for explanations. routes.lua has the rules that the stores enforce.

import { type Needs, readTags } from '../../queue/routing/names.js';
import { type AgentRecord, offers } from '../../registry/contract.js';
import {
  couldRun,
  type Ranked,
  rankedAs,
  releaseOf,
  standingAmong,
  standingOf,
  takersOf,
  takesNewWork,
} from './rules.js';
import type { ReleaseRecord } from './store.js';

export interface Requirements {
  readonly capability: string;
  readonly requires?: readonly string[] | undefined;
  /** The release that the task is pinned to. */
  readonly pinnedTo?: string | undefined;
}

export const hasRejected = (release: string | undefined, { rejectedBy }: Pick<Needs, 'rejectedBy'>): boolean =>
  release !== undefined && rejectedBy?.includes(`,${release},`) === true;

/** The agents that offer the capability, and that the task may go to. They need not be ready. */
export function fittingAgents(
  { capability, requires = [], pinnedTo }: Requirements,
  agents: readonly AgentRecord[],
  releases: readonly Ranked[],
): AgentRecord[] {
  const tagged = agents.filter(
    (agent) => offers(agent, capability) && requires.every((tag) => agent.tags.includes(tag)),
  );
  if (pinnedTo !== undefined) return tagged.filter((agent) => releaseOf(agent) === pinnedTo);
  const { current, canary } = standingOf(capability, tagged, releases);
  const isHeld = (name: string | undefined) =>
    name !== undefined && !takesNewWork(rankedAs(releases, name, capability), capability);
  if (current === undefined && canary === undefined) return tagged.filter((agent) => !isHeld(releaseOf(agent)));
  return tagged.filter((agent) => [undefined, current].includes(releaseOf(agent)));
}

/**
 * The percentage of new work that each release gets. The key undefined stands for agents without a release. If no agent
 * is ready for the work, the result names those of `dormant` whose agents should be started, or else no release.
 */
export function sharesOfNewWork(
  needs: Needs,
  agents: readonly AgentRecord[],
  releases: readonly Ranked[],
  dormant: readonly ReleaseRecord[] = [],
): Map<string | undefined, number> {
  const { capability, tags = '' } = needs;
  const requires = readTags(tags);
  const candidates = agents.filter(
    (agent) => requires.every((tag) => agent.tags.includes(tag)) && !hasRejected(releaseOf(agent), needs),
  );
  const ready = takersOf(capability, candidates, releases);
  const able = dormant.filter((each) => couldRun(each, capability, tags) && takesNewWork(each, capability));
  const { current, canary } = standingAmong(ready.length > 0 ? ready : able);
  const shares = new Map([[current, 100 - (canary?.percent ?? 0)]]);
  return canary === undefined ? shares : shares.set(canary.name, canary.percent);
}

/** The tags that no agent of the capability has. Empty if each is on some agent, although none may have all. */
export const missingTags = (
  { capability, requires = [], pinnedTo }: Requirements,
  agents: readonly AgentRecord[],
): string[] =>
  requires.filter(
    (tag) =>
      !agents.some(
        (agent) =>
          offers(agent, capability) && (pinnedTo ?? agent.release) === agent.release && agent.tags.includes(tag),
      ),
  );

export const requirementsOf = ({
  capability,
  requires,
  release,
  pinned,
}: Omit<Requirements, 'pinnedTo'> & {
  readonly release?: string | undefined;
  readonly pinned?: boolean | undefined;
}): Requirements => ({
  capability,
  requires,
  pinnedTo: pinned ? release : undefined,
});
