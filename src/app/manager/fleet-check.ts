// A manager does not start beside an agent whose tasks it cannot keep safe. In a rolling upgrade, the rollout then
// stops while the managers of 0.6.0 still serve that agent.
import { InvalidConfig } from '../../base/errors/errors.js';
import { HOW_TO_ASK } from '../../core/tasks/bus-only/reports.js';
import type { Instance } from '../instance.js';

/** Rejects with INVALID_CONFIG. */
export async function checkFleet({ ports }: Instance): Promise<void> {
  const unasking = (await ports.agents.all())
    .filter(({ kind, status, asks_to_start: asks }) => kind === 'bus' && status !== 'offline' && asks !== true)
    .map(({ agent_id: id }) => id);
  if (unasking.length > 0)
    throw InvalidConfig(
      `these AMQP agents are online and start their tasks without asking: ${unasking.join(', ')}. Stop each of them, or ${HOW_TO_ASK}`,
    );
}
