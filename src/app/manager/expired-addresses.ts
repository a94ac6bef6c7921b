// Removes the addresses of agents that left long ago. RabbitMQ then returns the tasks that are published for them.

import { repeat, type Service } from '../../base/async/service.js';
import { addressLink } from '../../base/bus/topology.js';
import { inboxName } from '../../core/queue/deliver/agent-queues.js';
import type { Instance } from '../instance.js';

const MIN_CHECK_MS = 1000;
const MAX_CHECK_MS = 60_000;
const BATCH_SIZE = 1000;

export function expiredAddresses({ ports, config, emitter }: Instance): Service {
  const { agents, bus, clock } = ports;
  const { MUSTER_PREFIX: prefix, MUSTER_ADDRESS_TTL_MS: ttlMs } = config;
  const removeExpired = async (): Promise<void> => {
    const expired = await agents.popExpiredAddresses(ttlMs, BATCH_SIZE);
    try {
      for (const agent of expired) await bus.unlink(addressLink(prefix, agent));
    } catch (error) {
      // These agents then count as having just left, so their addresses expire again.
      await agents.needQueues(expired.map(inboxName));
      throw error;
    }
  };
  const everyMs = Math.min(Math.max(ttlMs, MIN_CHECK_MS), MAX_CHECK_MS);
  return repeat('expired addresses', removeExpired, { clock, emitter, everyMs, startsWithWait: true });
}
