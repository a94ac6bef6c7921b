// The sentence about the fleet's activity, for the CLI and the dashboard.
import { count } from '../../../base/wording.js';
import type { Overview } from './contract.js';

export function fleetLine({ agents, slots, finished_last_minute: finished }: Overview): string {
  const draining = agents.draining === 0 ? '' : ` (${agents.draining} draining)`;
  const online = `${count(agents.online, 'agent')} online${draining}`;
  const done = finished === undefined ? '' : `, ${count(finished, 'task')} finished in the last full minute`;
  return `${online}, ${slots.busy} of ${count(slots.total, 'slot')} busy${done}.`;
}
