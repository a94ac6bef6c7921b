// The messages that the step of a model call records for people to read.
import type { Message, Part } from './protocol.js';

const MAX_MESSAGE_CHARACTERS = 4000;
const MAX_INSTRUCTION_CHARACTERS = 32_000;

export interface ShownMessage {
  readonly role: Message['role'];
  readonly text: string;
}

/** The messages since the last answer. `hasNewInstructions`: they differ from those that the last step has recorded. */
export function newMessages(prompt: readonly Message[], hasNewInstructions: boolean): ShownMessage[] {
  const start = prompt.findLastIndex(({ role }) => role === 'assistant') + 1;
  return prompt.flatMap(({ role, content }, i) => {
    const isNews = role === 'system' && hasNewInstructions;
    if (i < start && !isNews) return [];
    const text = typeof content === 'string' ? content : content.map(labelOf).join('\n');
    const limit = isNews ? MAX_INSTRUCTION_CHARACTERS : MAX_MESSAGE_CHARACTERS;
    return { role, text: text.length > limit ? `${text.slice(0, limit)}…` : text };
  });
}

const labelOf = ({ type, text, toolName, mediaType }: Part): unknown => text ?? `[${type} ${toolName ?? mediaType}]`;
