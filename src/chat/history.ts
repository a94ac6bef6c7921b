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
const FOR_THE_PAGE = ['data-approval', 'data-agent'];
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
  const turns = [
    ...earlier.map(({ question, answer }) => [question, ...answerOf(withoutOpenCalls(answer))]),
    [turn.question, ...answerOf(keptOf(turn))],
  ];
  return turns.flatMap((messages, index) => (index > refused ? messages : messages.map(reduced)));
}

const reduced = (message: ChatMessage): ChatMessage => ({ ...message, parts: message.parts.flatMap(reducedPart) });

function reducedPart(part: MessagePart): MessagePart | [] {
  if (part.type === 'file') return note(`The file ${part.filename ?? `of the type ${part.mediaType}`} is omitted.`);
  if (part.type === 'text') return { ...part, text: shortened(String(part.text)) };
  const json = isCall(part) ? (JSON.stringify(part.output) ?? '') : '';
  if (json.length <= MAX_REFUSED_CHARS) return part;
  // A provider accepts the results of its own tools only whole.
  return part.providerExecuted ? [] : { ...part, output: shortened(json) };
}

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
