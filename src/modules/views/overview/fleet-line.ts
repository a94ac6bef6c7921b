// The sentences about the fleet's activity and versions, for the CLI and the dashboard.
import { count, list } from '../../../base/wording.js';
import type { Overview } from './contract.js';

/** Names the processes only if their versions differ. Empty if none is known. */
export function versionsLine({ versions = [] }: Overview): string {
  if (versions.length < 2) return versions.map(({ version }) => `All processes run Muster ${version}.`).join('');
  const uses = versions.map(({ version, processes, names }) => {
    const who = processes > 3 ? `${processes} processes` : list(names);
    return `${version} on ${who}`;
  });
  return `Versions of Muster: ${uses.join('; ')}.`;
}

export function fleetLine({ agents, slots, finished_last_minute: finished }: Overview): string {
  const draining = agents.draining === 0 ? '' : ` (${agents.draining} draining)`;
  const online = `${count(agents.online, 'agent')} online${draining}`;
  const done = finished === undefined ? '' : `, ${count(finished, 'task')} finished in the last full minute`;
  return `${online}, ${slots.busy} of ${count(slots.total, 'slot')} busy${done}.`;
}
