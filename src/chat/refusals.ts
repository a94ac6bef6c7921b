// Decides how much of the history a turn sends after a model has refused a request. Pure functions.
//
// Providers do not say which message they refuse, and the cause may be none of them. So the refused message is left out
// first. While refusals continue, each turn leaves out more: earlier files, the older half, and then all earlier turns.
//
// Invariant: earlier turns stay omitted only if the request was too long, or if the model has accepted the request
// without them and then refused the next one with them.
import { failedResponseIn } from '../base/errors/failed-response.js';
import { propertyOf } from '../base/errors/record.js';
import { causesOf } from '../base/errors/retry-advice.js';
import type { Cut, CutSearch, Turn } from '../features/conversations/contract.js';
import { MessagesRefused } from '../features/conversations/errors.js';
import { memoryOf } from '../features/conversations/turns.js';

/** The SDK's own errors about files. */
const UNUSABLE = /^AI_(Download|InvalidDataContent|UnsupportedFunctionality)Error$/;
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
export function nextSearch(earlier: readonly Turn[], previous: readonly Turn[]): CutSearch | undefined {
  const last = previous.findLast((turn) => isRefused(turn) || memoryOf(turn).search !== undefined);
  if (last === undefined) return undefined;
  const { search = { settled: WHOLE }, isTooLong } = memoryOf(last);
  const { settled, trial, accepted, followsRefusal } = search;
  if (!isRefused(last)) return last.state === 'completed' ? { settled, accepted: trial } : search;
  const cut = cutOf(search);
  const sent = earlier.filter((turn) => turn.number >= cut.from && turn.number < last.number && !isRefused(turn));
  if (isTooLong) {
    const isOwnFault = sizeOf([last]) > sizeOf(sent) && !followsRefusal;
    return { settled: isOwnFault || sent.length === 0 ? settled : halved(cut, sent), followsRefusal: true };
  }
  if (accepted !== undefined) return { settled: accepted, followsRefusal: true };
  // A request without any earlier turn shows that they are not the cause.
  if (!followsRefusal || sent.length === 0) return { settled, followsRefusal: true };
  const hasFiles = sent.some(
    ({ number, question, answer }) =>
      number >= cut.filesFrom && [...question.parts, ...answer.parts].some(({ type }) => type === 'file'),
  );
  if (hasFiles) return { settled, trial: { ...cut, filesFrom: last.number }, followsRefusal };
  const isHalved = cut.from > settled.from;
  return { settled, trial: isHalved ? { ...cut, from: last.number } : halved(cut, sent), followsRefusal };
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
