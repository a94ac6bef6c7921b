// The messages that a turn's code receives.
//
// Invariant: whatever the earlier turns did and however they ended, a model accepts these messages.
import { clip } from '../base/clip.js';
import type { ChatMessage, MessagePart, Turn } from '../features/conversations/contract.js';
import { keptOf } from '../features/conversations/turns.js';
import { closedParts } from '../features/output/web/parts.js';

/** These parts are for the page. A sub-agent's result is that of its tool call. */
const FOR_THE_PAGE = ['data-approval', 'data-agent'];
/** How much text remains of a message that a model may have refused. */
const MAX_UNANSWERED_CHARS = 4000;
const NO_RESULT = 'The user wrote again without giving this call a result.';

export function historyOf(earlier: readonly Turn[], turn: Turn): ChatMessage[] {
  return [...earlier.flatMap(messagesOf), turn.question, ...answerOf(keptOf(turn))];
}

function messagesOf({ state, question, answer }: Turn): ChatMessage[] {
  const answered = answerOf(answer);
  // The message itself may have caused the failure, which would then recur in every later turn.
  const isSuspect = state === 'failed' && answered.length === 0;
  return [isSuspect ? { ...question, parts: question.parts.map(harmless) } : question, ...answered];
}

function harmless(part: MessagePart): MessagePart {
  if (part.type === 'file') return note(`The file ${part.filename ?? `of the type ${part.mediaType}`} is omitted.`);
  return part.type === 'text' ? { ...part, text: clip(String(part.text), MAX_UNANSWERED_CHARS) } : part;
}

const note = (text: string): MessagePart => ({ type: 'text', text: `[${text}]` });

/** Empty if the answer has nothing for a model. */
function answerOf(answer: ChatMessage): ChatMessage[] {
  const parts = closedParts(answer.parts, NO_RESULT)
    .filter(({ type }) => !FOR_THE_PAGE.includes(type))
    .map((part) => (part.type === 'data-omitted' ? note('A part of this answer is missing.') : part));
  return parts.some(isContent) ? [{ ...answer, parts }] : [];
}

export const isCall = ({ type }: MessagePart): boolean => type === 'dynamic-tool' || type.startsWith('tool-');

const isContent = (part: MessagePart): boolean =>
  isCall(part) || part.type === 'file' || (part.type === 'text' && String(part.text).trim() !== '');
