// Groups the running processes by their version of Muster.
import { agentOf } from '../../base/instances.js';
import type { AgentRecord } from '../registry/contract.js';
import type { Reader } from './store.js';

export const UNRECORDED = '0.7.0 or earlier';
const MAX_NAMES = 20;

export interface VersionUse {
  readonly version: string;
  readonly processes: number;
  /** The first of them, by name. */
  readonly names: string[];
}

/** `readers`: undefined if the login may not list them. Commands, and agents without a package of Muster, are omitted. */
export function versionsOf(readers: readonly Reader[] | undefined, agents: readonly AgentRecord[]): VersionUse[] {
  const onRedis = (readers ?? [])
    .filter(({ name }) => agentOf(name) !== 'cli')
    .map(({ name, version = UNRECORDED }) => ({ name, version }));
  const overHttp = agents.flatMap(({ instance: name, muster_version: version, status }) =>
    version === undefined || status === 'offline' ? [] : [{ name, version: `${version} (Python)` }],
  );
  const groups = Map.groupBy([...onRedis, ...overHttp], ({ version }) => version);
  return Array.from(groups, ([version, group]) => ({
    version,
    processes: group.length,
    names: group.slice(0, MAX_NAMES).map(({ name }) => name),
  })).sort((a, b) => a.version.localeCompare(b.version, 'en', { numeric: true }));
}
