// Decides which release gets the new work of a capability (docs/internals/adr/0027). routes.lua has the same rules.
import { type AgentRecord, offers } from '../../registry/contract.js';
import type { ReleaseRecord } from './store.js';

export type Ranked = Pick<ReleaseRecord, 'name' | 'rank' | 'percent' | 'capabilities' | 'standsInFor'>;

export interface Standing {
  /** Gets new work, as do agents without a release. */
  readonly current: string | undefined;
  /** Gets its percentage of new work. */
  readonly canary: Ranked | undefined;
}

const newest = (releases: readonly Ranked[]): Ranked | undefined =>
  releases.reduce<Ranked | undefined>(
    (best, one) => (best !== undefined && best.rank > one.rank ? best : one),
    undefined,
  );

/** The record of the service that has the capability. A release whose record was lost counts as the oldest. */
export const rankedAs = (releases: readonly Ranked[], name: string, capability: string): Ranked =>
  recordOf(releases, name, capability) ?? { name, rank: 0, percent: 100, capabilities: [capability], standsInFor: [] };

export const recordOf = <R extends Ranked>(releases: readonly R[], name: string, capability: string): R | undefined =>
  releases.find((release) => release.name === name && release.capabilities.includes(capability));

/** Whether an agent of the service has ever offered the capability with these tags, which writeTags() has encoded. */
export const couldRun = (record: ReleaseRecord | undefined, capability: string, tags?: string): boolean =>
  record?.capabilities.includes(capability) === true &&
  record.offers.has(capability) &&
  (!tags || tags.split(',').every((tag) => record.offers.has(`${capability}?${tag}`)));

export const takesNewWork = ({ percent, standsInFor }: Ranked, capability: string): boolean =>
  percent > 0 || standsInFor.includes(capability);

/**
 * `ready`: the release of each agent that is ready for the work and may take it, or undefined for an agent without one.
 * A canary, or else a release that stands in, gets all work only if no other agent could run it.
 */
export function standingAmong(ready: readonly (Ranked | undefined)[]): Standing {
  const releases = ready.filter((release) => release !== undefined);
  const full = newest(releases.filter(({ percent }) => percent === 100));
  const partial = newest(releases.filter(({ percent }) => percent > 0 && percent < 100));
  if (full === undefined && releases.length === ready.length)
    return { current: (partial ?? newest(releases))?.name, canary: undefined };
  return {
    current: full?.name,
    canary: partial !== undefined && partial.rank > (full?.rank ?? 0) ? partial : undefined,
  };
}

/**
 * Since when the service of `called` has been deployed without that of `caller`, in ms. undefined: the two belong
 * together in this release.
 */
export function apartSince(
  releases: readonly ReleaseRecord[],
  name: string,
  caller: string,
  called: string,
): number | undefined {
  const from = rankedAs(releases, name, caller);
  const to = rankedAs(releases, name, called);
  if (from === to) return undefined;
  if (to.percent === 0 && from.percent > 0) return 0;
  const succeeds = (other: ReleaseRecord, own: Ranked, capability: string): boolean =>
    couldRun(other, capability) && other.percent > 0 && other.rank > own.rank;
  const shared = releases.filter((other) => succeeds(other, from, caller)).map((other) => other.name);
  const alone = releases.filter((other) => succeeds(other, to, called) && !shared.includes(other.name));
  return alone.length === 0 ? undefined : Math.min(...alone.map(({ firstSeenAt }) => firstSeenAt));
}

export const isReady = ({ status, draining }: AgentRecord): boolean => status !== 'offline' && !draining;

/** A bus-only agent reads its queues whatever the store decides, so it counts as an agent without a release. */
export const releaseOf = ({ kind, release }: Pick<AgentRecord, 'kind' | 'release'>): string | undefined =>
  kind === 'bus' ? undefined : release;

/** The release of each of these agents that may take new work now. */
export function takersOf(
  capability: string,
  agents: readonly AgentRecord[],
  releases: readonly Ranked[],
): (Ranked | undefined)[] {
  return agents
    .filter((agent) => isReady(agent) && offers(agent, capability))
    .map(releaseOf)
    .map((name) => (name === undefined ? undefined : rankedAs(releases, name, capability)))
    .filter((release) => release === undefined || takesNewWork(release, capability));
}

/** The standing of a capability among these agents. */
export const standingOf = (capability: string, agents: readonly AgentRecord[], releases: readonly Ranked[]): Standing =>
  standingAmong(takersOf(capability, agents, releases));
