// Decides which agents may run a task, and whether it can take its usual queue (docs/internals/adr/0027). The memory
// stores use these rules, and routes.lua has the same.
import { splitTaskId } from '../../../base/names.js';
import { type Standing, standingAmong, unrecorded } from '../releases/rules.js';
import type { ReleaseRecord } from '../releases/store.js';
import { draw } from './draw.js';
import { type Needs, writeRoute } from './names.js';

/** What an agent has, in the encodings of names.ts. */
export interface Traits {
  readonly release: string | undefined;
  readonly tags: readonly string[];
  /** By capability, the current version first. */
  readonly versions: ReadonlyMap<string, readonly string[]>;
}

export const NO_TRAITS: Traits = { release: undefined, tags: [], versions: new Map() };

export interface Fleet {
  readonly releases: ReadonlyMap<string, ReleaseRecord>;
  traitsOf(instance: string): Traits;
  /** Whether an agent of the release has ever offered the capability with this tag. */
  hasOfferedTag(release: string, capability: string, tag: string): boolean;
  /** The agents of a capability that have their lease and are not draining. */
  ready(capability: string): readonly Traits[];
  /** Whether the instance is this agent, or one of its replicas. */
  isProcessOf(instance: string, agent: string): boolean;
}

export const NO_FLEET: Fleet = {
  releases: new Map(),
  traitsOf: () => NO_TRAITS,
  hasOfferedTag: () => false,
  ready: () => [],
  isProcessOf: () => false,
};

/** The fields of a task that decide where it runs. */
export interface RoutedTask {
  readonly id: string;
  readonly capability: string;
  readonly requires?: string | undefined;
  readonly release?: string | undefined;
  readonly version?: string | undefined;
  readonly rejectedBy?: string | undefined;
  readonly assignedTo?: string | undefined;
  readonly orderKey?: string | undefined;
}

export const hasOffered = (fleet: Fleet, release: string, capability: string): boolean =>
  fleet.releases.get(release)?.capabilities.includes(capability) === true;

/** A pool with a tag may be on another release than the rest of the fleet. */
export const couldRun = (fleet: Fleet, release: string, { capability, requires }: RoutedTask): boolean =>
  hasOffered(fleet, release, capability) &&
  (requires?.split(',') ?? []).every((tag) => fleet.hasOfferedTag(release, capability, tag));

const hasTags = (traits: Traits, { tags }: Needs): boolean =>
  tags === undefined || tags.split(',').every((tag) => traits.tags.includes(tag));

const hasVersion = ({ versions }: Traits, { capability, version }: Needs): boolean =>
  versions.get(capability)?.includes(version!) === true;

const hasRejected = (release: string | undefined, { rejectedBy }: Pick<Needs, 'rejectedBy'>): boolean =>
  release !== undefined && rejectedBy?.includes(`,${release},`) === true;

/** If no agent has the version of a workflow, any may receive it, and reports that the version is unavailable. */
function isCandidate(fleet: Fleet, traits: Traits, needs: Needs): boolean {
  if (!hasTags(traits, needs) || hasRejected(traits.release, needs)) return false;
  if (needs.version === undefined || hasVersion(traits, needs)) return true;
  return !fleet.ready(needs.capability).some((other) => hasTags(other, needs) && hasVersion(other, needs));
}

/** Only the agents that could run the task count, so a pool with a tag may be deployed later than the others. */
export function standingFor(fleet: Fleet, needs: Needs): Standing & { readonly isServed: boolean } {
  const releases = fleet
    .ready(needs.capability)
    .filter((traits) => isCandidate(fleet, traits, needs))
    .map(({ release }) => (release === undefined ? undefined : (fleet.releases.get(release) ?? unrecorded(release))));
  return { ...standingAmong(releases), isServed: releases.length > 0 };
}

/** `root`: the root of the task's tree, or ''. */
export function needsOf(fleet: Fleet, task: RoutedTask, root: string): Needs {
  const { capability, requires: tags, assignedTo: agent, release, version, rejectedBy } = task;
  // A handoff or a replay may have moved the task to a capability of another service.
  if (release !== undefined && hasOffered(fleet, release, capability)) return { capability, tags, agent, release };
  if (agent !== undefined) return { capability, tags, agent };
  const needs = { capability, tags, version, rejectedBy };
  const canary = version === undefined && fleet.releases.size > 0 ? standingFor(fleet, needs).canary : undefined;
  const isDrawn = canary && draw(canary.name, task.orderKey ?? (root || splitTaskId(task.id).run)) < canary.percent;
  return isDrawn ? { capability, tags, release: canary.name, isDrawn } : needs;
}

function traitsFit(fleet: Fleet, traits: Traits, needs: Needs): boolean {
  if (needs.release !== undefined) return traits.release === needs.release && hasTags(traits, needs);
  if (!isCandidate(fleet, traits, needs)) return false;
  if (traits.release === undefined || needs.agent !== undefined) return true;
  const { current, isServed } = standingFor(fleet, needs);
  return traits.release === current || !isServed;
}

/** Otherwise the inbox alone ensures that an addressed task reaches its agent. */
const hasOwnRoute = ({ tags, release }: Needs): boolean => (tags ?? release) !== undefined;

export function fits(fleet: Fleet, instance: string, needs: Needs): boolean {
  if (needs.agent !== undefined && hasOwnRoute(needs) && !fleet.isProcessOf(instance, needs.agent)) return false;
  return traitsFit(fleet, fleet.traitsOf(instance), needs);
}

/** Whether another release gets the new work of a capability, so that this agent must not read its queues. */
export const isSuperseded = (fleet: Fleet, instance: string, capability: string): boolean =>
  !fits(fleet, instance, { capability });

/** Whether every agent that reads the task's usual queue fits. Programs that never register may read it too. */
function isShared(fleet: Fleet, needs: Needs): boolean {
  const { capability, tags, agent, release, version, rejectedBy } = needs;
  if ((tags ?? agent) !== undefined) return !hasOwnRoute(needs);
  if ((release ?? version ?? rejectedBy) === undefined) return true;
  const { current } = standingFor(fleet, { capability });
  const readers = fleet.ready(capability).filter((traits) => [undefined, current].includes(traits.release));
  return readers.every((traits) => traitsFit(fleet, traits, needs)) && (readers.length > 0 || release === undefined);
}

/** undefined: the task takes its usual queue. */
export const routeFor = (fleet: Fleet, needs: Needs, leastConnections = false): string | undefined =>
  (leastConnections && needs.agent === undefined) || !isShared(fleet, needs) ? writeRoute(needs) : undefined;

/** The newest release that could run a task when it was accepted, unless it has rejected the task or was rolled back. */
export function acceptingRelease(fleet: Fleet, task: RoutedTask, submittedAt: number): string | undefined {
  const [newest] = [...fleet.releases.values()]
    .filter(
      ({ name, firstSeenAt, percent }) => firstSeenAt <= submittedAt && percent > 0 && couldRun(fleet, name, task),
    )
    .sort((a, b) => b.rank - a.rank);
  return hasRejected(newest?.name, task) ? undefined : newest?.name;
}
