// Decides how much of the history a turn sends after a model has refused a request. Pure functions.
//
// Providers do not say which message they refuse, and the cause may be none of them. So the refused message is left out
// first. While refusals continue, each turn leaves out more: earlier files, the older half, and then all earlier turns.
//
// Invariant: earlier turns stay omitted only if the request was too long. Any other refusal may be that of the new
// message, so the whole history is tried again, though less often each time that it is refused.

import { failedResponseIn } from '../../base/errors/failed-response.js';
import { propertyOf } from '../../base/errors/record.js';
import { causesOf } from '../../base/errors/retry-advice.js';
import { digestOf } from '../../base/json/digest.js';
import { isCall } from './calls.js';
import type { Cut, CutSearch, MessagePart, Turn } from './conversations/contract.js';
import { MessagesRefused } from './conversations/errors.js';
import { answerForModel } from './conversations/memory.js';
import { memoryOf } from './conversations/turns.js';

/** The SDK's own errors about files. */
const UNUSABLE = /^AI_(Download|InvalidDataContent|UnsupportedFunctionality)Error$/;
const SPAN_FACTOR = 4;
export const WHOLE: Cut = { from: 1, filesFrom: 1 };

/** Undefined if the messages cannot be the cause of this error. */
export function refusalIn(error: unknown, nowMs: number): 'too long' | 'invalid' | undefined {
  const chain = causesOf(error);
  if (chain.some((cause) => UNUSABLE.test(String(propertyOf(cause, 'name'))))) return 'invalid';
  if (!chain.some((cause) => propertyOf(cause, 'code') === 'MODEL_CALL_FAILED')) return undefined;
  const { meaning, status } = failedResponseIn(chain, nowMs) ?? {};
  if (meaning === 'too_large') return 'too long';
  return meaning === 'bad_request' && status !== 404 ? 'invalid' : undefined;
}

export const isRefused = (turn: Turn): boolean => turn.error?.code === MessagesRefused.code;

export const cutOf = (search: CutSearch | undefined): Cut => search?.trial ?? search?.settled ?? WHOLE;

/**
 * `earlier`: the turns of the window. `previous`: the latest turns in order, including one that was replaced. Undefined
 * if no request has been refused.
 */
export function nextSearch(earlier: readonly Turn[], previous: readonly Turn[], next: Turn): CutSearch | undefined {
  const last = previous.findLast((turn) => isRefused(turn) || memoryOf(turn).search !== undefined);
  if (last === undefined) return undefined;
  const { search = { settled: WHOLE }, isTooLong } = memoryOf(last);
  if (!isRefused(last)) return last.state === 'completed' ? afterAnswer(search) : search;
  const { settled, accepted, span, left, firstRefused = messageDigest(last) } = search;
  const followsRefusal = search.firstRefused !== undefined;
  const cut = cutOf(search);
  const sent = earlier.filter((turn) => turn.number >= cut.from && turn.number < last.number && isSent(turn));
  if (isTooLong) {
    const isOwnFault = sizeOf([last]) > sizeOf(sent) && !followsRefusal;
    return { settled: isOwnFault || sent.length === 0 ? settled : halved(cut, sent), firstRefused };
  }
  if (accepted !== undefined) {
    const longer = span === undefined ? 1 : span * SPAN_FACTOR;
    return { settled, trial: accepted, span: longer, left: longer, firstRefused };
  }
  if (!followsRefusal) return { ...search, firstRefused };
  // Tries of one message say nothing about the history, once the user has given that message up.
  const isGivenUp = firstRefused === messageDigest(last) && firstRefused !== messageDigest(next);
  // A request without any earlier turn shows that they are not the cause.
  if (isGivenUp || sent.length === 0) return { settled, firstRefused };
  return { settled, trial: narrowed(search, sent, last), span, left, firstRefused };
}

function afterAnswer({ settled, trial, span, left = 1 }: CutSearch): CutSearch {
  if (trial === undefined) return { settled };
  return left > 1 ? { settled, trial, span, left: left - 1 } : { settled, accepted: trial, span };
}

function narrowed(search: CutSearch, sent: readonly Turn[], last: Turn): Cut {
  const cut = cutOf(search);
  const hasFiles = sent.some(
    ({ number, question, answer }) =>
      number >= cut.filesFrom && [...question.parts, ...answer.parts].some(({ type }) => type === 'file'),
  );
  if (hasFiles) return { ...cut, filesFrom: last.number };
  return cut.from > search.settled.from ? { ...cut, from: last.number } : halved(cut, sent);
}

const messageDigest = ({ question }: Turn): string => digestOf(question.parts);

/** A refused turn stays in the history only if a tool has run. A filter may stop an answer within its text or a call. */
export function isSent(turn: Turn): boolean {
  if (!isRefused(turn)) return true;
  const memory = memoryOf(turn);
  const hasRun = (call: MessagePart): boolean =>
    call.state === 'output-available' || !memory.unstarted?.includes(String(call.toolCallId));
  return answerForModel(turn.answer, memory).parts.filter(isCall).some(hasRun);
}

const sizeOf = (turns: readonly Turn[]): number =>
  turns.reduce((sum, { question, answer }) => sum + JSON.stringify([question, answer]).length, 0);

/** Omits the oldest turns that make up at least half of the size. */
function halved(cut: Cut, sent: readonly Turn[]): Cut {
  let left = sizeOf(sent) / 2;
  const last = sent.find((turn) => {
    left -= sizeOf([turn]);
    return left <= 0;
  });
  return { ...cut, from: last!.number + 1 };
}
