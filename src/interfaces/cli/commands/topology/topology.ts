// `muster topology apply`: declares all exchanges and queues, for example before a deployment. Only this command then
// needs RabbitMQ's configure permission.

import type { Client } from '../../../../app/client/client.js';
import { isBrokerDenial } from '../../../../base/bus/amqp-errors.js';
import type { Bus, Topology } from '../../../../base/bus/port.js';
import {
  addressTopology,
  agentAddress,
  capabilityTopology,
  feedTopology,
  inboxReturns,
  inboxTopology,
  ladderTopology,
} from '../../../../base/bus/topology.js';
import { RoleRequired } from '../../../../base/errors/http-errors.js';
import { propertyOf } from '../../../../base/errors/record.js';
import { name } from '../../../../base/names.js';
import { validate } from '../../../../base/validation/validate.js';
import { count } from '../../../../base/wording.js';
import { currentActor } from '../../../../core/journal/actor.js';
import { namedCapabilities } from '../../../../modules/tenancy/server-users/roster.js';
import { journaled } from '../../../operations/journaled.js';
import { readRosterFile } from '../../input/roster-file.js';
import { text } from '../../program/command.js';
import { liveConfig, withClient } from '../../runtime/connections.js';
import { setupStep } from '../../runtime/retry-while-unreachable.js';

/** Rejects if a queue or exchange exists with different settings, and leaves it unchanged. */
export const topologyApply = setupStep(async (output, _words, options) => {
  const given = Array.isArray(options.capability) ? options.capability : [];
  for (const capability of given) validate(name, capability, '--capability');
  const file = text(options, 'agents');
  const expected = file === undefined ? [] : readRosterFile(file).content.agents;
  // Connecting the client declares the shared exchanges and queues.
  await asDeclarer(async ({ instance }) => {
    const { bus } = instance.ports;
    const { MUSTER_PREFIX: prefix } = instance.config;
    const offered = (await instance.agents()).all().flatMap((agent) => agent.capabilities.map((one) => one.name));
    const capabilities = [...new Set([...offered, ...namedCapabilities(expected), ...given])].sort();
    // The ids of pooled agents are unknown until they join, when a manager declares their inboxes.
    const agents = expected.filter(({ pool }) => !pool).map(({ id }) => id);
    const topologies = [
      ladderTopology(prefix),
      feedTopology(prefix),
      addressTopology(prefix),
      ...capabilities.map((one) => capabilityTopology(prefix, one)),
      ...agents.flatMap((id) => [inboxTopology(prefix, id), inboxReturns(prefix, id), agentAddress(prefix, id)]),
    ];
    const created = await missingQueues(bus, topologies);
    const declare = async (): Promise<void> => {
      for (const topology of topologies) await bus.declare(topology);
    };
    // Journal only if something was created, because every deployment may run this command.
    if (created.length === 0) await declare();
    else {
      const act = { actor: currentActor(instance.config), action: 'topology.apply', object: prefix };
      await journaled(instance, act, declare, () => ({ made: created }));
    }
    output.result({ prefix, capabilities, agents, made: created }, () => {
      const queues = capabilities.length === 0 ? '' : `, and the queues of ${capabilities.join(', ')}`;
      const inboxes = agents.length === 0 ? '' : `, and the inboxes of ${agents.join(', ')}`;
      return [
        `The exchanges, queues, delay ladder and feed of '${prefix}'${queues}${inboxes} are declared.`,
        created.length === 0
          ? 'No queue of a capability or an agent was missing.'
          : `${count(created.length, 'queue')} ${created.length === 1 ? 'is' : 'are'} new.`,
      ];
    });
  });
});

/**
 * Declares whatever MUSTER_TOPOLOGY says, since the command may inherit that setting from an agent. With that setting, a
 * login that may not declare can still confirm that nothing is missing.
 */
async function asDeclarer(work: (client: Client) => Promise<void>): Promise<void> {
  try {
    await withClient(work, { settings: { MUSTER_TOPOLOGY: 'create' } });
  } catch (cause) {
    if (!isBrokerDenial(cause) || liveConfig().MUSTER_TOPOLOGY === 'create') throw cause;
    await withClient(work).catch((error) => {
      if (propertyOf(error, 'code') !== 'TOPOLOGY_MISSING') throw error;
      const next = 'use a login with the role provisioner or manager';
      throw RoleRequired('Declaring the missing queues', 'the topology', next, { cause });
    });
  }
}

async function missingQueues(bus: Bus, topologies: readonly Topology[]): Promise<string[]> {
  const missing: string[] = [];
  for (const { name: queue } of topologies.flatMap(({ queues }) => queues))
    if ((await bus.inspect(queue)) === undefined) missing.push(queue);
  return missing;
}
