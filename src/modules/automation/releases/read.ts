// Reads the state of releases.

import { standingAmong, takersOf } from '../../../core/policies/releases/rules.js';
import type { ReleaseRecord } from '../../../core/policies/releases/store.js';
import type { AgentRecord } from '../../../core/registry/contract.js';
import type { CoreStores } from '../../../core/stores.js';
import { compareCanary } from './compare.js';
import type { Comparison, Release, ReleaseDetails, ServiceRelease } from './contract.js';
import { ReleaseNotFound } from './errors.js';
import { noteOf } from './note.js';
import { statesOf, summaryOf } from './rules.js';
import { awaitedServices } from './waiting.js';
import { readWork } from './work.js';

type Source = Pick<CoreStores, 'releases' | 'agents' | 'tasks' | 'costs' | 'breakers' | 'schedules'>;

export interface Snapshot {
  readonly records: readonly ReleaseRecord[];
  readonly agents: readonly AgentRecord[];
  /** For each record. */
  readonly services: ServiceRelease[];
  /** Newest first. */
  readonly releases: Release[];
}

/** `known`: the agents, if the caller has read them. */
export async function readSnapshot(stores: Source, known?: readonly AgentRecord[]): Promise<Snapshot> {
  const records = await stores.releases.all();
  if (records.length === 0) return { records, agents: [], services: [], releases: [] };
  const [agents, work] = await Promise.all([known ?? stores.agents.all(), readWork(stores, records)]);
  const services = statesOf(records, agents, work, await awaitedServices(stores, { records, agents }));
  const pinned = new Map(records.map((record) => [record.name, work.get(record)!.allPinned]));
  const releases = [...pinned].map(([name, count]) =>
    summaryOf(
      services.filter((each) => each.name === name),
      count,
      agents,
    ),
  );
  return { records, agents, services, releases };
}

export const readReleases = async (stores: Source, known?: readonly AgentRecord[]): Promise<Release[]> =>
  (await readSnapshot(stores, known)).releases;

/** Rejects with RELEASE_NOT_FOUND. */
export async function readRelease(stores: Source, name: string): Promise<ReleaseDetails> {
  const snapshot = await readSnapshot(stores);
  const release = snapshot.releases.find((each) => each.name === name);
  if (release === undefined) throw ReleaseNotFound(name);
  const own = snapshot.records.filter((each) => each.name === name);
  const comparisons = await Promise.all(own.map((record) => readComparisons(stores, snapshot, record)));
  return { ...release, comparisons: comparisons.flat() };
}

/** Empty unless the release is a canary. It needs no agent, since its agents may have crashed. */
export async function readComparisons(
  stores: Source,
  { records, agents }: Snapshot,
  record: ReleaseRecord,
): Promise<Comparison[]> {
  const against = new Map(
    record.capabilities.flatMap((capability) => {
      const { current, canary } = standingAmong([...takersOf(capability, agents, records), record]);
      return canary === record ? [[capability, current] as const] : [];
    }),
  );
  return against.size === 0 ? [] : compareCanary(stores, record, against, noteOf(record).since ?? record.firstSeenAt);
}
