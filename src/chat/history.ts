// The messages that a turn's code receives.
//
// Invariant: no turn, however it ended, keeps a model from accepting these messages more than once.
import { clip } from '../base/clip.js';
import { failedResponseIn } from '../base/errors/failed-response.js';
import { propertyOf } from '../base/errors/record.js';
import { causesOf } from '../base/errors/retry-advice.js';
import type { ChatMessage, MessagePart, Turn } from '../features/conversations/contract.js';
import { MessagesRefused } from '../features/conversations/errors.js';
import { keptOf, submissionOf } from '../features/conversations/turns.js';
import { isCall, withoutOpenCalls } from './calls.js';

/** These parts are for the page. A sub-agent's result is that of its tool call. */
const FOR_THE_PAGE = ['data-approval', 'data-agent', 'data-budget'];
/** How much remains of each text and tool result that a model has refused. */
const MAX_REFUSED_CHARS = 4000;
/** The SDK's own errors about files. */
const UNUSABLE = /^AI_(Download|InvalidDataContent|UnsupportedFunctionality)Error$/;

/** Whether the messages may be the cause of this error. */
export function isRefusal(error: unknown, nowMs: number): boolean {
  const chain = causesOf(error);
  if (chain.some((cause) => UNUSABLE.test(String(propertyOf(cause, 'name'))))) return true;
  if (!chain.some((cause) => propertyOf(cause, 'code') === 'MODEL_CALL_FAILED')) return false;
  const { meaning, status } = failedResponseIn(chain, nowMs) ?? {};
  return meaning === 'too_large' || (meaning === 'bad_request' && status !== 404);
}

/** Whether a model has refused the messages of this turn, or of the turn that it repeats. */
export const isRefused = (turn: Turn): boolean =>
  turn.error?.code === MessagesRefused.code || submissionOf(turn).isRefused === true;

export function historyOf(earlier: readonly Turn[], turn: Turn): ChatMessage[] {
  // Providers do not say which message they refuse.
  const refused = [...earlier, turn].findLastIndex(isRefused);
  const turns = earlier.map(({ question, answer }) => [question, ...answerOf(withoutOpenCalls(answer))]);
  const own = [turn.question, ...answerOf(keptOf(turn))];
  return [
    ...turns.flatMap((messages, index) => (index > refused ? messages : messages.map(asText))),
    // Providers expect a user's message or tool results last.
    ...(refused < turns.length ? own : [asText({ ...turn.question, parts: own.flatMap(({ parts }) => parts) })]),
  ];
}

/** Short text is the one form that every model accepts. */
function asText(message: ChatMessage): ChatMessage {
  const parts = message.parts.flatMap((part): MessagePart | [] => {
    const { type, text, filename, mediaType, toolName, input, output, errorText } = part;
    if (type === 'text') return { type, text: shortened(String(text)) };
    if (type === 'file') return note(`The file ${filename ?? `of the type ${mediaType}`} is omitted.`);
    if (!isCall(part)) return type.startsWith('data-') ? part : [];
    const result = errorText === undefined ? `Result: ${jsonOf(output)}` : `Error: ${jsonOf(errorText)}`;
    return note(`The tool ${toolName ?? type.slice('tool-'.length)} was called with ${jsonOf(input)}. ${result}`);
  });
  return { ...message, parts };
}

const jsonOf = (value: unknown): string => shortened(JSON.stringify(value ?? null));

const shortened = (text: string): string =>
  text.length <= MAX_REFUSED_CHARS ? text : `${clip(text, MAX_REFUSED_CHARS)} [The rest is omitted.]`;

const note = (text: string): MessagePart => ({ type: 'text', text: `[${text}]` });

/** Empty if the answer has nothing for a model. */
function answerOf(answer: ChatMessage): ChatMessage[] {
  const parts = answer.parts
    .filter(({ type }) => !FOR_THE_PAGE.includes(type))
    .map((part) => (part.type === 'data-omitted' ? note('A part of this answer is missing.') : part));
  return parts.some(isContent) ? [{ ...answer, parts }] : [];
}

const isContent = (part: MessagePart): boolean =>
  isCall(part) || part.type === 'file' || (part.type === 'text' && String(part.text).trim() !== '');
