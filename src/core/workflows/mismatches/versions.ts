// Decides whether the live agents lack a version of a workflow. Pure functions.
import type { AgentRecord } from '../../registry/contract.js';

/** By workflow type, sorted. */
export type OfferedVersions = ReadonlyMap<string, readonly string[]>;

/** Omits a type if one of its live agents publishes no versions, since that agent may have any. */
export function offeredVersions(agents: readonly Pick<AgentRecord, 'status' | 'capabilities'>[]): OfferedVersions {
  const offers = agents.flatMap(({ status, capabilities }) => (status === 'offline' ? [] : capabilities));
  const unknown = new Set(offers.filter((offer) => offer.workflow_versions === undefined).map(({ name }) => name));
  const offered = new Map<string, readonly string[]>();
  for (const { name, workflow_versions: versions = [] } of offers)
    if (!unknown.has(name)) offered.set(name, [...new Set([...(offered.get(name) ?? []), ...versions])].sort());
  return offered;
}

/** False for a type that no agent offers, which is a different problem. */
export const isMissing = (offered: OfferedVersions, type: string, version: string): boolean =>
  offered.get(type)?.includes(version) === false;
