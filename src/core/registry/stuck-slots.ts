// Describes the slots that agents cannot free, for `muster task why` and `muster agent list`.
import type { AgentRecord } from './contract.js';

const MAX_NAMED = 3;

/** Two sentences without the last full stop, or undefined if no online agent has a stuck slot. */
export function stuckText(agents: readonly AgentRecord[]): string | undefined {
  const stuck = agents.filter(({ stuck_slots = 0, status }) => stuck_slots > 0 && status !== 'offline');
  if (stuck.length === 0) return undefined;
  const named = stuck
    .slice(0, MAX_NAMED)
    .map((one) => `${one.stuck_slots} of ${one.capacity} slots of ${one.agent_id}`);
  const more = stuck.length > MAX_NAMED ? ` and slots of ${stuck.length - MAX_NAMED} more` : '';
  return (
    `Handlers that did not stop after a timeout or cancellation occupy ${named.join(', ')}${more}. ` +
    'Restart the agent; in Python, executor="process" stops such handlers'
  );
}
