// Prepares an agent's card for storage: expands short schemas, and removes fields that only the registry may set. Both
// stores use it, so that their records are identical.

import { InvalidInput } from '../../base/errors/errors.js';
import type { AgentCard } from './contract.js';
import { parametersSchema } from './short-schema.js';

/** Fields that the registry sets. A card is a loose object and may contain them; they are ignored. */
const SET_BY_REGISTRY = [
  'instance',
  'kind',
  'status',
  'health_status',
  'draining',
  'stalled_since',
  'in_flight',
  'last_heartbeat',
  'created_at',
  'updated_at',
] as const;

/**
 * Managers and clients name their instances with these prefixes, so an agent with such an id would be mistaken for one.
 */
const RESERVED_IDS: ReadonlySet<string> = new Set(['manager', 'client']);

/** Every client in the fleet keeps every card in memory. */
const MAX_BYTES = 262_144;

/** Throws INVALID_INPUT, listing every invalid field of the capabilities. */
export function storedCard(card: AgentCard): AgentCard {
  if (RESERVED_IDS.has(card.agent_id)) {
    throw InvalidInput('The agent card', `agent_id: '${card.agent_id}' is a reserved name; choose another`);
  }
  const problems: string[] = [];
  const capabilities = card.capabilities.map((capability, i) => {
    const schema = parametersSchema(capability.parameters, `capabilities[${i}].parameters`);
    if (schema.ok) return { ...capability, parameters: schema.schema };
    problems.push(...schema.problems);
    return capability;
  });
  const names = card.capabilities.map((capability) => capability.name);
  const twice = names.find((name, i) => names.indexOf(name) < i);
  if (twice !== undefined) problems.push(`capabilities: '${twice}' is listed twice`);
  if (problems.length > 0) throw InvalidInput('The agent card', problems.join('; '));

  const stored: Record<string, unknown> = { ...card, capabilities };
  for (const field of SET_BY_REGISTRY) delete stored[field];
  const bytes = Buffer.byteLength(JSON.stringify(stored));
  if (bytes > MAX_BYTES) {
    const why = `it is ${bytes} bytes with its schemas expanded, above the limit of ${MAX_BYTES}`;
    throw InvalidInput('The agent card', `${why}; shorten descriptions and schemas, or split it into two agents`);
  }
  return stored as AgentCard;
}
