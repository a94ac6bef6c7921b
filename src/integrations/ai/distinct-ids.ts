// Some servers give all tool calls of a response the same id. A page would show them as one call, and its user would
// approve one input for another. So each call gets its own id before anything reads the response.
import { addCount } from '../../base/counts.js';
import type { Part } from './protocol.js';

/** Returns a function for the parts of one response, in their order. */
export function distinctIds(): (part: Part) => Part {
  const begun = new Map<unknown, number>();
  const completed = new Map<unknown, number>();
  return (part) => {
    const { type, id, toolCallId, providerExecuted } = part;
    // A provider's result refers to the provider's id.
    if (providerExecuted) return part;
    if (type === 'tool-input-start') begun.set(id, Math.max(begun.get(id) ?? 0, completed.get(id) ?? 0) + 1);
    if (type === 'tool-call') addCount(completed, toolCallId);
    if (type === 'tool-call') return numbered(part, 'toolCallId', completed.get(toolCallId));
    return type.startsWith('tool-input-') ? numbered(part, 'id', begun.get(id)) : part;
  };
}

const numbered = (part: Part, field: 'id' | 'toolCallId', count = 1): Part =>
  count === 1 ? part : { ...part, [field]: `${part[field]}_${count}` };
