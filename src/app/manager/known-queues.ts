// Finds the capabilities that may have queues, including those of which Redis does not record when they were last needed.
// The names come from completed tasks, dead letters and registered agents, and from RabbitMQ's management API if
// MUSTER_MANAGEMENT_URL is set.

import { reportFailure } from '../../base/async/service.js';
import { deadLetterQueue, malformedQueue, taskQueue } from '../../base/bus/topology.js';
import { NAME_PATTERN } from '../../base/names.js';
import { openManagement, vhostOf } from '../../modules/tenancy/server-users/management.js';
import type { Instance } from '../instance.js';

export async function capabilitiesWithQueues(instance: Instance): Promise<string[]> {
  const { letters, agents } = instance.ports;
  const [successes, letterQueues, records, allQueues] = await Promise.all([
    letters.successes(),
    letters.queues(),
    agents.all(),
    queuesInBroker(instance),
  ]);
  const offered = records.flatMap(({ capabilities }) => capabilities.map(({ name }) => name));
  const named = [...letterQueues, ...allQueues].map((queue) => capabilityOf(queue, instance.config.MUSTER_PREFIX));
  const names = [...successes.keys(), ...offered, ...named];
  return [...new Set(names.filter((name) => name !== undefined && NAME_PATTERN.test(name)))] as string[];
}

async function queuesInBroker({ config, emitter }: Instance): Promise<string[]> {
  const { MUSTER_MANAGEMENT_URL: url, AMQP_URL } = config;
  if (url === undefined) return [];
  try {
    const found = await openManagement(url).get(`/queues/${encodeURIComponent(vhostOf(AMQP_URL))}?columns=name`);
    return ((found ?? []) as { name: string }[]).map(({ name }) => name);
  } catch (error) {
    reportFailure(emitter, 'unused queues', error);
    return [];
  }
}

function capabilityOf(queue: string, prefix: string): string | undefined {
  if (queue === malformedQueue(prefix)) return undefined;
  const letters = deadLetterQueue(prefix, '');
  if (queue.startsWith(letters)) return queue.slice(letters.length);
  const tasks = taskQueue(prefix, '', 0).replace(/\.p0$/, '');
  return queue.startsWith(tasks) ? queue.slice(tasks.length).replace(/\.p[0-3]$/, '') : undefined;
}
