// Decides which release gets the new work of a capability (docs/internals/adr/0027). routes.lua has the same rules.
import type { AgentRecord } from '../registry/contract.js';
import type { ReleaseRecord } from './store.js';

export type Ranked = Pick<ReleaseRecord, 'name' | 'rank' | 'percent'>;

export interface Standing {
  /** Gets new work, as do agents without a release. */
  readonly current: string | undefined;
  /** Gets its percentage of new work, which may be 0. */
  readonly canary: Ranked | undefined;
}

const newest = (releases: readonly Ranked[]): Ranked | undefined =>
  releases.reduce<Ranked | undefined>(
    (best, one) => (best !== undefined && best.rank > one.rank ? best : one),
    undefined,
  );

/**
 * `ready`: the release of each agent that is ready for the work, or undefined for an agent without one. A canary or a
 * release that was rolled back gets all work only if no other agent could run it.
 */
export function standingAmong(ready: readonly (Ranked | undefined)[]): Standing {
  const releases = ready.filter((release) => release !== undefined);
  const full = newest(releases.filter(({ percent }) => percent === 100));
  const partial = newest(releases.filter(({ percent }) => percent < 100));
  if (full === undefined && releases.length === ready.length) return { current: partial?.name, canary: undefined };
  return {
    current: full?.name,
    canary: partial !== undefined && partial.rank > (full?.rank ?? 0) ? partial : undefined,
  };
}

/** A release whose record was lost counts as the oldest. */
export const unrecorded = (name: string): Ranked => ({ name, rank: 0, percent: 100 });

export const isReady = ({ status, draining }: AgentRecord): boolean => status !== 'offline' && !draining;

/** A bus-only agent reads its queues whatever the store decides, so it counts as an agent without a release. */
export const releaseOf = ({ kind, release }: Pick<AgentRecord, 'kind' | 'release'>): string | undefined =>
  kind === 'bus' ? undefined : release;

/** The standing of a capability among these agents. */
export function standingOf(capability: string, agents: readonly AgentRecord[], releases: readonly Ranked[]): Standing {
  const ready = agents.filter((agent) => isReady(agent) && agent.capabilities.some(({ name }) => name === capability));
  const recordOf = (name: string): Ranked => releases.find((release) => release.name === name) ?? unrecorded(name);
  return standingAmong(ready.map(releaseOf).map((name) => (name === undefined ? undefined : recordOf(name))));
}
