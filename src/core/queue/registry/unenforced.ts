// Reports the parts of an agent's input schemas that cannot be enforced.
import { enforceable } from '../../../base/json/enforceable-schema.js';
import type { Emitter } from '../../emitter.js';
import type { AgentRecord } from './contract.js';

const MAX_REPORTED = 10;

export function reportUnenforced(emitter: Emitter, { agent_id: agent, capabilities }: AgentRecord): void {
  for (const { name: capability, parameters } of capabilities) {
    const keywords = enforceable(parameters).unenforced.slice(0, MAX_REPORTED);
    if (keywords.length > 0) emitter.emit('agent.schema_unenforced', { agent, capability, keywords });
  }
}
