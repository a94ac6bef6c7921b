// Names the agents whose level of defaults differs from the setting that `muster doctor` sees.
import { BASE_LEVEL, type DefaultsLevel, defaultsLevel } from '../../../../base/defaults.js';
import type { AgentRecord } from '../../../../core/queue/registry/contract.js';
import type { Finding } from './findings.js';

const MAX_NAMED = 5;

export function defaultsFindings(agents: readonly AgentRecord[], own: DefaultsLevel): Finding[] {
  const online = agents.filter(({ status, kind }) => status !== 'offline' && kind !== 'bus');
  return defaultsLevel.options.flatMap((level): Finding[] => {
    const ids = online.filter(({ defaults = BASE_LEVEL }) => defaults === level).map(({ agent_id }) => agent_id);
    if (level === own || ids.length === 0) return [];
    const names = ids.sort().slice(0, MAX_NAMED).join(', ') + (ids.length > MAX_NAMED ? ' and others' : '');
    return [
      { check: 'defaults', level: 'note', cause: `${level} on ${ids.length} of ${online.length} agents: ${names}` },
    ];
  });
}
