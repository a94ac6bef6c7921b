// Declares the RabbitMQ queues that an agent consumes: those of its capabilities, and its inbox. Agents normally
// declare them. Managers do it for bus-only agents and for agents whose RabbitMQ user lacks the permission. Every
// manager checks each agent that joins; declarations are idempotent.

import { inBackground, listener, type Service } from '../../../base/async/service.js';
import type { Bus, Topology } from '../../../base/bus/port.js';
import {
  addressTopology,
  agentAddress,
  capabilityTaps,
  capabilityTopology,
  deadLetterTopology,
  inboxQueue,
  inboxReturns,
  inboxTopology,
} from '../../../base/bus/topology.js';
import { type Cancel, type Clock, sleep } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';
import type { CoreInstance } from '../../instance.js';
import { type AgentRecord, hasLazyQueues } from '../../registry/contract.js';
import type { AgentStore } from '../../registry/store.js';

export interface QueuePorts {
  readonly bus: Bus;
  readonly agents: AgentStore;
  readonly clock: Clock;
  readonly prefix: string;
  /** Whether the agent has MUSTER_QUEUES=on-demand. Its task queues are then left to parked-tasks.ts. */
  readonly onDemand?: boolean;
}

export interface AgentQueuesDeps extends QueuePorts {
  readonly emitter: Emitter;
}

/** The name of an agent's inbox in capability lists. Capability names cannot contain a colon. */
export const inboxName = (agentId: string): string => `inbox:${agentId}`;

/** The agent whose inbox has this name, or undefined for a capability name. */
export const agentOfInbox = (name: string): string | undefined => /^inbox:(.*)$/.exec(name)?.[1];

/** The queues of a capability or of an inbox, with their bindings. */
export function topologiesOf(prefix: string, name: string): Topology[] {
  const agentId = agentOfInbox(name);
  return agentId === undefined
    ? [capabilityTopology(prefix, name)]
    : [inboxTopology(prefix, agentId), inboxReturns(prefix, agentId)];
}

/**
 * The queues of a capability that must exist when an agent joins. The dead-letter queue is always among them, because
 * RabbitMQ itself dead-letters messages.
 */
const neededAtJoin = ({ prefix, onDemand }: QueuePorts, capability: string): Topology =>
  onDemand === true ? deadLetterTopology(prefix, capability) : capabilityTopology(prefix, capability);

/** The poll interval while a manager removes a capability's queues, which takes about a second. */
const REMOVAL_POLL_MS = 100;
/** Well below the minimum of MUSTER_QUEUE_IDLE_MS. The value that counts is a manager's, which an agent cannot see. */
const RENEW_MS = 300;
/** Concurrent declarations take turns on one channel, so they all end at about the same time. */
const DECLARED_TOGETHER = 10;
/** How long a declared tap is assumed to exist. */
const TAPPED_MS = 10_000;

/**
 * Marks the queues of these capabilities as needed. Call it before declaring them. Resolves once no manager is removing
 * them (manager/unused-queues.ts). Resolves to false if a capability has no queues yet and `max` other capabilities
 * do.
 */
export async function needQueues(
  { agents, clock }: QueuePorts,
  capabilities: readonly string[],
  max?: number,
): Promise<boolean> {
  for (let left = capabilities; left.length > 0;) {
    // While Redis is unavailable, managers remove no queues.
    const refused = await agents.needQueues(left, max).catch(() => []);
    if (refused.some(({ why }) => why === 'too_many')) return false;
    left = refused.map(({ capability }) => capability);
    if (left.length > 0) await sleep(clock, REMOVAL_POLL_MS);
  }
  return true;
}

/**
 * Runs `join`, which declares an agent's queues and registers the agent. Until then only the mark of needQueues() keeps
 * managers from deleting the queues, so it is renewed for as long as `join` takes.
 */
export async function whileJoining<T>(
  { agents, clock }: Pick<QueuePorts, 'agents' | 'clock'>,
  agentId: string,
  capabilities: readonly string[],
  join: () => Promise<T>,
): Promise<T> {
  let isJoining = true;
  const renew = async (): Promise<void> => {
    // While Redis is unavailable, managers remove no queues.
    await agents.needQueues([...capabilities, inboxName(agentId)]).catch(() => []);
    if (isJoining) cancel = clock.after(RENEW_MS, renew);
  };
  let cancel = clock.after(RENEW_MS, renew);
  try {
    return await join();
  } finally {
    isJoining = false;
    cancel();
  }
}

/**
 * Declares the queues of an agent's capabilities and its inbox. By default this process redeclares them after a
 * reconnect; pass 'once' if another process does. `onProgress` receives the number of capabilities declared so far.
 */
export async function declareQueues(
  where: QueuePorts,
  agentId: string,
  names: readonly string[],
  how?: 'once',
  onProgress?: (declared: number) => void,
): Promise<void> {
  const { bus, prefix } = where;
  await needQueues(where, [...names, inboxName(agentId)]);
  const queues = names.map((name) => neededAtJoin(where, name));
  for (let done = 0; done < queues.length; done += DECLARED_TOGETHER) {
    if (done > 0) onProgress?.(done);
    await Promise.all(queues.slice(done, done + DECLARED_TOGETHER).map((topology) => bus.declare(topology, how)));
  }
  // Last, because an agent that waits for a manager sees queues, but not whether their bindings and taps exist yet.
  await bus.declare(inboxTopology(prefix, agentId), how);
}

/** Declares the binding that returns deferred messages to an agent's inbox. */
export async function declareReturns(
  { bus, prefix }: Pick<QueuePorts, 'bus' | 'prefix'>,
  agentId: string,
  how?: 'once',
): Promise<void> {
  await bus.declare(inboxReturns(prefix, agentId), how);
}

/** Declares all queues and bindings for an agent in another process. */
export async function openAgentQueues(
  where: QueuePorts,
  agentId: string,
  capabilities: readonly string[],
): Promise<void> {
  await declareQueues(where, agentId, capabilities, 'once');
  await declareReturns(where, agentId, 'once');
}

/** Adds taps to the queues of a capability, or to `only` these. Queues of formats 1 and 2 lack them. */
export async function tapQueues(
  { bus, prefix }: Pick<QueuePorts, 'bus' | 'prefix'>,
  capability: string,
  only?: readonly string[],
): Promise<void> {
  const taps = capabilityTaps(prefix, capability).filter(({ queue }) => only?.includes(queue) ?? true);
  await bus.declare({ exchanges: [], queues: [], bindings: [], taps }, 'once');
}

/** Declares the address of an agent whose inbox exists. An inbox of formats 1 to 3 may have only one binding. */
function openAddress({ bus, prefix }: QueuePorts, agentId: string): Promise<void> {
  return bus.declare({ ...agentAddress(prefix, agentId), bindings: inboxTopology(prefix, agentId).bindings }, 'once');
}

/** The manager's service that declares missing queues of agents. */
export function agentQueues({ ports, emitter, config }: CoreInstance): Service {
  return listener(() => keepAgentQueues({ ...ports, emitter, prefix: config.MUSTER_PREFIX }));
}

/**
 * Declares the missing queues of registered agents: at startup, whenever an agent joins or changes, and after a
 * reconnect, because RabbitMQ may have lost them. Resolves once it has subscribed to the registry.
 */
async function keepAgentQueues(deps: AgentQueuesDeps): Promise<Cancel> {
  const { agents, bus, clock, emitter } = deps;
  /** Capabilities whose taps were declared since `tappedAt`. Many agents with the same ones may join together. */
  const tapped = new Set<string>();
  let tappedAt = clock.monotonic();
  const open = async (agent: AgentRecord, hasAddress: boolean): Promise<void> => {
    const names = agent.capabilities.map(({ name }) => name);
    const onDemand = hasLazyQueues(agent);
    await openWhereMissing({ ...deps, onDemand }, agent.agent_id, names);
    if (!hasAddress) await openAddress(deps, agent.agent_id);
    // Its task queues get their taps when they are declared.
    if (onDemand) return;
    if (clock.monotonic() - tappedAt > TAPPED_MS) {
      tapped.clear();
      tappedAt = clock.monotonic();
    }
    for (const name of names) {
      if (tapped.has(name)) continue;
      tapped.add(name);
      await tapQueues(deps, name);
    }
  };
  const keep = (agent: AgentRecord, hasAddress = false): void =>
    inBackground(emitter, 'places', open(agent, hasAddress));
  const keepAll = async (): Promise<void> => {
    for (const agent of await agents.all()) if (agent.status !== 'offline') keep(agent);
  };
  const off = await agents.onChange((change) => {
    if (change.kind === 'joined' || change.kind === 'changed') keep(change.agent, change.kind === 'changed');
  });
  let wasDisconnected = false;
  const offState = bus.onState((state) => {
    if (state === 'connecting') wasDisconnected = true;
    if (state !== 'ready' || !wasDisconnected) return;
    wasDisconnected = false;
    inBackground(emitter, 'places', keepAll());
  });
  const stop = (): void => {
    off();
    offState();
  };
  try {
    // A policy may route unknown ids to these exchanges before any agent has joined.
    await bus.declare(addressTopology(deps.prefix));
    // Agents may have joined while no manager was running.
    await keepAll();
  } catch (error) {
    stop();
    throw error;
  }
  return stop;
}

/** Most agents declare their queues before joining, so check first whether any queue is missing. */
async function openWhereMissing(
  deps: AgentQueuesDeps,
  agentId: string,
  capabilities: readonly string[],
): Promise<void> {
  const { bus, prefix } = deps;
  await needQueues(deps, [...capabilities, inboxName(agentId)]);
  const inbox = inboxQueue(prefix, agentId);
  const queues = [inbox, ...capabilities.flatMap((name) => neededAtJoin(deps, name).queues.map((queue) => queue.name))];
  for (const queue of queues) {
    if ((await bus.inspect(queue)) !== undefined) continue;
    // The agent starts as soon as it sees its inbox. Until that is bound, only the address accepts its tasks.
    if (queue === inbox) await bus.declare(agentAddress(prefix, agentId), 'once');
    await openAgentQueues(deps, agentId, capabilities);
    if (deps.onDemand !== true) await deps.agents.announceQueues(capabilities);
    return;
  }
}
