// The messages that a turn's code receives. A turn reaches a model as it happened or not at all, apart from the files
// and tool results that the model has refused (refusals.ts).

import { isCall, withoutOpenCalls } from './calls.js';
import type { ChatMessage, Cut, MessagePart, Turn } from './conversations/contract.js';
import { answerForModel, withError } from './conversations/memory.js';
import { keptOf, memoryOf, submissionOf } from './conversations/turns.js';
import { isRefused, isSent } from './refusals.js';

/** These parts are for the page. A sub-agent's result is that of its tool call. */
const FOR_THE_PAGE = ['data-approval', 'data-agent', 'data-budget'];
const REFUSED_RESULT = 'The tool has run, but its result is omitted, because the model refused the request with it.';
const REFUSED_ERROR =
  'The tool failed, and may have taken effect. Its error is omitted, because the model refused the request with it.';

/** `earlier`: the turns of the window, without those before `cut.from`. */
export function historyOf(earlier: readonly Turn[], turn: Turn, cut: Cut): ChatMessage[] {
  const past = earlier.filter(isSent).flatMap((each) => {
    const messages = [each.question, ...answerOf(each, withoutOpenCalls(each.answer), isRefused(each))];
    return each.number < cut.filesFrom ? messages.map(withoutFiles) : messages;
  });
  return [...past, turn.question, ...answerOf(turn, keptOf(turn), false)];
}

/** Empty if the answer has nothing for a model. */
function answerOf(turn: Turn, shown: ChatMessage, isRefusedNow: boolean): ChatMessage[] {
  const { kept, isRefused: wasRefused } = submissionOf(turn);
  const refused = new Set([
    ...(wasRefused ? lastCalls(shown.parts.slice(0, kept)) : []),
    ...(isRefusedNow ? lastCalls(shown.parts) : []),
  ]);
  const answer = answerForModel(shown, memoryOf(turn));
  const parts = (isRefusedNow ? upToLastCall(answer.parts) : answer.parts).flatMap((part) => {
    if (part.type === 'data-omitted') return note('A part of this answer is missing.');
    if (part.state === 'output-available' && refused.has(part.toolCallId)) return withError(part, REFUSED_RESULT);
    if (part.state === 'output-error' && refused.has(part.toolCallId)) return withError(part, REFUSED_ERROR);
    return FOR_THE_PAGE.includes(part.type) ? [] : part;
  });
  return parts.some(isContent) ? [{ ...answer, parts }] : [];
}

const upToLastCall = (parts: readonly MessagePart[]) => parts.slice(0, parts.findLastIndex(isCall) + 1);

/** The calls whose results no request has had before the last one. */
function lastCalls(parts: readonly MessagePart[]): unknown[] {
  const upToLast = upToLastCall(parts);
  return upToLast
    .slice(upToLast.findLastIndex(({ type }) => type === 'step-start') + 1)
    .flatMap((part) => (isCall(part) && !part.providerExecuted ? [part.toolCallId] : []));
}

const withoutFiles = (message: ChatMessage): ChatMessage => ({
  ...message,
  parts: message.parts.map((part) =>
    part.type === 'file' ? note(`The file ${part.filename ?? `of the type ${part.mediaType}`} is omitted.`) : part,
  ),
});

const note = (text: string): MessagePart => ({ type: 'text', text: `[${text}]` });

const isContent = (part: MessagePart): boolean =>
  isCall(part) || part.type === 'file' || (part.type === 'text' && String(part.text).trim() !== '');
