// What a fleet needs of RabbitMQ, derived from the topology. Pure functions.
import type { Topology } from '../../../../base/bus/port.js';
import {
  addressTopology,
  baseTopology,
  capabilityTopology,
  deadLetterTopology,
  exchangesOf,
  feedTopology,
  inboxTopology,
  instanceTopology,
  ladderTopology,
  pushedRequestsTopology,
} from '../../../../base/bus/topology.js';
import type { Config } from '../../../../base/process/config.js';

export interface Fleet {
  /** The agents that connect to RabbitMQ. */
  readonly agents: readonly { readonly id: string; readonly capabilities: readonly string[] }[];
  /** Including those of agents over HTTP. */
  readonly capabilities: readonly string[];
  /** Those with MUSTER_QUEUES=on-demand. Their queues and exchanges are counted for one priority class. */
  readonly lazy?: readonly string[];
  readonly managers: number;
}

export interface Needs {
  /** The shared queues, and those of the capabilities and agents. */
  readonly planned: Topology['queues'];
  /** These counts assume one process for each agent and manager, and no API server or client. */
  readonly queues: number;
  readonly exchanges: number;
  readonly connections: number;
  readonly channels: number;
  /** The channels on which the smallest and the largest agent read. */
  readonly smallestAgent: number;
  readonly largestAgent: number;
}

export const CONNECTIONS_PER_PROCESS = 2;
const PUBLISHING_CHANNELS = 3;
/** For a process's own queue, an inbox, declarations and the reserve. */
const FIXED_READING_CHANNELS = 7;

/** The tap itself, and its bridge. */
const EXCHANGES_PER_TAP = 2;

/** An installation without agents is treated as having one, with one capability. */
export function needsOf(config: Pick<Config, 'MUSTER_PREFIX'>, fleet: Fleet): Needs {
  const { MUSTER_PREFIX: prefix } = config;
  const capabilities = fleet.capabilities.length > 0 ? fleet.capabilities : ['example'];
  const agents = fleet.agents.length > 0 ? fleet.agents : [{ id: 'example', capabilities: capabilities.slice(0, 1) }];
  const managers = Math.max(1, fleet.managers);
  const topologies = [
    baseTopology(prefix),
    ladderTopology(prefix),
    addressTopology(prefix),
    feedTopology(prefix),
    pushedRequestsTopology(prefix),
    ...capabilities.map((name) => capabilityTopology(prefix, name)),
    ...agents.map(({ id }) => inboxTopology(prefix, id)),
  ];
  const planned = topologies.flatMap(({ queues }) => queues);
  const exchanges = [...exchangesOf(prefix), ...topologies.flatMap((one) => one.exchanges)];
  const taps = topologies.flatMap((one) => one.taps ?? []);
  const perCapability =
    capabilityTopology(prefix, 'any').queues.length - deadLetterTopology(prefix, 'any').queues.length;
  const reading = agents.map((agent) => FIXED_READING_CHANNELS + perCapability * agent.capabilities.length);
  const ofManagers = managers * (FIXED_READING_CHANNELS + baseTopology(prefix).queues.length);
  // Each class has one queue and one tap.
  const unusedClasses = (fleet.lazy?.length ?? 0) * (perCapability - 1);
  const processes = agents.length + managers;
  return {
    planned,
    queues: planned.length - unusedClasses + processes * instanceTopology(prefix, 'any').queues.length,
    exchanges: new Set(exchanges.map(({ name }) => name)).size + EXCHANGES_PER_TAP * (taps.length - unusedClasses),
    connections: processes * CONNECTIONS_PER_PROCESS,
    channels: reading.reduce((sum, one) => sum + one, ofManagers + processes * PUBLISHING_CHANNELS),
    smallestAgent: reading.reduce((least, one) => Math.min(least, one)),
    largestAgent: reading.reduce((most, one) => Math.max(most, one)),
  };
}
