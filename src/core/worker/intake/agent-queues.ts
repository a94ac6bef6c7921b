// An agent's queues: one set for each capability, its inbox, and the bindings through which retries return. The agent
// declares them if its RabbitMQ user has the permission. Otherwise a manager declares them after the agent has joined,
// and the agent waits for them.

import { reportFailure } from '../../../base/async/service.js';
import type { Bus } from '../../../base/bus/port.js';
import { capabilityTopology, inboxReturns, inboxTopology } from '../../../base/bus/topology.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { sleep } from '../../../base/time/clock.js';
import type { CoreInstance } from '../../instance.js';
import { declareQueues, declareReturns } from '../../queue/deliver/agent-queues.js';

const POLL_MS = 250;
const TIMEOUT_MS = 15_000;
const PROGRESS_MS = 10_000;

/**
 * Declares the agent's queues if it has the permission, and resolves once they exist. Pass `how: 'once'` for HTTP
 * agents, which belong to no process: managers restore their queues after a reconnect.
 */
export async function declareAgentQueues(
  instance: CoreInstance,
  agentId: string,
  capabilities: readonly string[],
  how?: 'once',
): Promise<void> {
  if (how !== 'once') countUsers(instance, capabilities, 1);
  if (instance.config.MUSTER_TOPOLOGY === 'create')
    await declareQueues(
      queuePortsOf(instance, how),
      agentId,
      capabilities,
      how,
      progressOf(instance, agentId, capabilities.length),
    );
}

function progressOf(
  { ports: { clock }, emitter }: CoreInstance,
  agent: string,
  total: number,
): (declared: number) => void {
  let reportedAt = clock.monotonic();
  return (declared) => {
    if (clock.monotonic() - reportedAt < PROGRESS_MS) return;
    reportedAt = clock.monotonic();
    emitter.emit('agent.joining', { agent, declared, total });
  };
}

/**
 * For an agent that may not declare queues: resolves once a manager has declared them. Rejects with TOPOLOGY_MISSING
 * if the manager makes no progress.
 */
export async function waitForAgentQueues(
  instance: CoreInstance,
  agentId: string,
  capabilities: readonly string[],
  how?: 'once',
): Promise<void> {
  if (instance.config.MUSTER_TOPOLOGY !== 'check') return;
  const { clock } = instance.ports;
  const report = progressOf(instance, agentId, capabilities.length);
  let deadline = clock.monotonic() + TIMEOUT_MS;
  let found = 0;
  const onProgress = (declared: number): void => {
    if (declared <= found) return;
    found = declared;
    deadline = clock.monotonic() + TIMEOUT_MS;
    report(declared);
  };
  for (;;) {
    try {
      return await declareQueues(queuePortsOf(instance, how), agentId, capabilities, how, onProgress);
    } catch (error) {
      const isMissing = error instanceof MusterError && error.code === 'TOPOLOGY_MISSING';
      if (!isMissing || clock.monotonic() >= deadline) throw error;
    }
    await sleep(clock, POLL_MS);
  }
}

/**
 * Rejects with TOPOLOGY_MISSING if the agent lacks its inbox, and no manager runs that would declare it. An agent that
 * waits for a manager calls this first, or it would join and leave the fleet with each attempt.
 */
export async function requireInboxOrManager({ ports, config }: CoreInstance, agentId: string): Promise<void> {
  if (config.MUSTER_TOPOLOGY !== 'check' || (await ports.agents.managers()).length > 0) return;
  await ports.bus.declare(inboxTopology(config.MUSTER_PREFIX, agentId), 'once');
}

/** With 'once' the queues are those of an HTTP agent, which needs them all. */
const queuePortsOf = ({ ports: { bus, agents, clock }, config }: CoreInstance, how?: 'once') => ({
  bus,
  agents,
  clock,
  prefix: config.MUSTER_PREFIX,
  onDemand: how !== 'once' && config.MUSTER_QUEUES === 'on-demand',
});

/** By capability: how many agents in this process read its queues. */
const users = new WeakMap<Bus, Map<string, number>>();

function countUsers({ ports: { bus } }: CoreInstance, capabilities: readonly string[], change: 1 | -1): void {
  const counts = users.getOrInsertComputed(bus, () => new Map());
  for (const name of capabilities) {
    const count = (counts.get(name) ?? 0) + change;
    if (count > 0) counts.set(name, count);
    else counts.delete(name);
  }
}

/** Call it when an agent has left, so that a reconnect does not redeclare queues that no agent in this process uses. */
export function leaveAgentQueues(instance: CoreInstance, agentId: string, capabilities: readonly string[]): void {
  const { bus } = instance.ports;
  const prefix = instance.config.MUSTER_PREFIX;
  countUsers(instance, capabilities, -1);
  const unused = capabilities.filter((name) => users.get(bus)?.has(name) !== true);
  for (const topology of [
    inboxTopology(prefix, agentId),
    inboxReturns(prefix, agentId),
    ...unused.map((name) => capabilityTopology(prefix, name)),
  ])
    bus.forget(topology);
}

/** Redeclares deleted queues. Rejects with TOPOLOGY_MISSING if only a manager may declare them and none has yet. */
export async function restoreAgentQueues(
  instance: CoreInstance,
  agentId: string,
  capabilities: readonly string[],
): Promise<void> {
  await declareQueues(queuePortsOf(instance, 'once'), agentId, capabilities, 'once');
  bindReturns(instance, agentId, 'once');
}

/**
 * Creates the retry bindings in the background, so that the agent starts sooner. Until they exist, a manager forwards
 * retries.
 */
export function bindReturns(instance: CoreInstance, agentId: string, how?: 'once'): void {
  if (instance.config.MUSTER_TOPOLOGY !== 'create') return;
  declareReturns(queuePortsOf(instance, how), agentId, how).catch((error) => {
    // The agent stopped during the declaration.
    if (instance.closed) return;
    reportFailure(instance.emitter, 'returns', error);
  });
}
