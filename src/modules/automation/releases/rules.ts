// Derives the state of each release from its record, the agents and its pinned tasks. Pure functions.
import { isoTime } from '../../../base/time/clock.js';
import {
  apartSince,
  releaseOf,
  type Standing,
  standingAmong,
  standingOf,
} from '../../../core/policies/releases/rules.js';
import type { ReleaseRecord } from '../../../core/policies/releases/store.js';
import type { AgentRecord } from '../../../core/registry/contract.js';
import type { Release, ServiceRelease } from './contract.js';
import { noteOf } from './note.js';
import type { Work } from './work.js';

/** For each record. `awaited`: those that waiting tasks need without being pinned. */
export function statesOf(
  records: readonly ReleaseRecord[],
  agents: readonly AgentRecord[],
  work: ReadonlyMap<ReleaseRecord, Work>,
  awaited: ReadonlySet<ReleaseRecord>,
): ServiceRelease[] {
  const offered = [...new Set(records.flatMap(({ capabilities }) => capabilities))];
  const now = new Map(offered.map((name) => [name, standingOf(name, agents, records)]));
  /** As if every release had a ready agent. */
  const intended = new Map(
    offered.map((name) => [name, standingAmong(records.filter(({ capabilities }) => capabilities.includes(name)))]),
  );
  const onlineOf = ({ name, capabilities }: ReleaseRecord): AgentRecord[] =>
    agents.filter(
      (agent) =>
        agent.status !== 'offline' &&
        releaseOf(agent) === name &&
        (agent.capabilities.length === 0 || agent.capabilities.some((each) => capabilities.includes(each.name))),
    );
  const isBusy = (record: ReleaseRecord): boolean => {
    const { pinned, hasRuns, isUncertain } = work.get(record)!;
    return pinned > 0 || hasRuns || isUncertain || onlineOf(record).some(({ in_flight }) => in_flight > 0);
  };
  return records.map((record) => {
    const { name, percent, capabilities } = record;
    const { pinned, hasRuns } = work.get(record)!;
    const { rollbackIf, rolledBack } = noteOf(record);
    const online = onlineOf(record);
    const mayCall = (other: ReleaseRecord): boolean =>
      other.name === name && apartSince(records, name, other.capabilities[0]!, capabilities[0]!) === undefined;
    const currentFor = capabilities.filter((each) => now.get(each)!.current === name);
    const tags = currentFor.length > 0 ? [] : tagsOfOwnPools(name, online, agents, records);
    const isCanaryIn = ({ canary }: Standing): boolean => canary?.name === name && percent > 0;
    const isIntended = (standing: Standing): boolean => standing.current === name || isCanaryIn(standing);
    const statusOf = (): Release['status'] => {
      if (capabilities.some((each) => isCanaryIn(now.get(each)!))) return 'canary';
      if (currentFor.length + tags.length > 0) return 'current';
      if (pinned > 0 && online.length === 0) return 'stranded';
      // Every one, or a capability that later releases have dropped would keep the release forever.
      if (percent > 0 && capabilities.every((each) => isIntended(intended.get(each)!))) return 'standby';
      if (awaited.has(record)) return online.length === 0 ? 'standby' : 'draining';
      if (records.filter(mayCall).some(isBusy)) return 'draining';
      const isHeld = percent === 0 && rolledBack === undefined;
      return isHeld && successorsOf(record, records).length === 0 ? 'standby' : 'retired';
    };
    const status = statusOf();
    return {
      name,
      status,
      can_shut_down: status === 'retired',
      percent,
      rank: record.rank,
      agents: online.length,
      pinned,
      ...(hasRuns && { has_runs: true }),
      capabilities: [...capabilities],
      current_for: currentFor,
      ...(tags.length > 0 && { current_for_tags: tags }),
      first_seen_at: isoTime(record.firstSeenAt),
      ...(rollbackIf && { rollback_if: rollbackIf }),
      ...(rolledBack && { rolled_back: rolledBack }),
    };
  });
}

const PRECEDENCE: readonly Release['status'][] = ['canary', 'current', 'stranded', 'standby', 'draining', 'retired'];

/** A release has the state of its most needed service. */
export function summaryOf(services: ServiceRelease[], pinned: number, agents: readonly AgentRecord[]): Release {
  if (services.length === 1) return services[0]!;
  const [first] = services.toSorted((a, b) => PRECEDENCE.indexOf(a.status) - PRECEDENCE.indexOf(b.status));
  return {
    ...first!,
    agents: agents.filter((agent) => agent.status !== 'offline' && releaseOf(agent) === first!.name).length,
    pinned,
    ...(services.some(({ has_runs }) => has_runs) && { has_runs: true }),
    capabilities: services.flatMap(({ capabilities }) => capabilities).sort(),
    current_for: services.flatMap(({ current_for }) => current_for).sort(),
    first_seen_at: services.map(({ first_seen_at }) => first_seen_at).sort()[0]!,
    services,
  };
}

/** The tags of the release's agents whose work no newer release could run: a pool may be deployed later than the rest. */
function tagsOfOwnPools(
  release: string,
  own: readonly AgentRecord[],
  agents: readonly AgentRecord[],
  records: readonly ReleaseRecord[],
): string[] {
  const pools = new Map(
    own.map((agent) => [JSON.stringify([agent.tags, agent.capabilities.map(({ name }) => name)]), agent]),
  );
  const needed = [...pools.values()].filter(({ tags, capabilities }) => {
    const tagged = agents.filter((agent) => tags.every((tag) => agent.tags.includes(tag)));
    return tags.length > 0 && capabilities.some(({ name }) => standingOf(name, tagged, records).current === release);
  });
  return [...new Set(needed.flatMap(({ tags }) => tags))].sort();
}

const successorsOf = (record: ReleaseRecord, records: readonly ReleaseRecord[]): ReleaseRecord[] =>
  records.filter(
    ({ rank, percent, capabilities }) =>
      rank > record.rank && percent === 100 && capabilities.some((name) => record.capabilities.includes(name)),
  );

const changedAt = (record: ReleaseRecord): number => noteOf(record).since ?? record.firstSeenAt;

/** When a release stopped receiving new work, at the latest: it was rolled back, or its first successor arrived. */
export function supersededAt(record: ReleaseRecord, records: readonly ReleaseRecord[]): number {
  const successors = successorsOf(record, records);
  return Math.max(changedAt(record), successors.length === 0 ? 0 : Math.min(...successors.map(changedAt)));
}
