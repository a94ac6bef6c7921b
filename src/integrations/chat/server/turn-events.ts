// Streams one turn to a page: the answers that it waits for, and then its own.

import { sleep } from '../../../base/time/clock.js';
import { CHAT_USER } from '../../../core/data/output/projections.js';
import { hiddenParts } from '../../ai/web/hiding.js';
import { chunksOf, type UiChunk } from '../../ai/web/parts.js';
import { uiChunks } from '../../ai/web/read.js';
import { isResult } from '../../ai/web/ui-chunk.js';
import type { ChatMessage, Turn } from '../conversations/contract.js';
import { pageWaitsOf } from '../conversations/page-waits.js';
import { ANSWER, keptOf, settleConversation, submissionOf } from '../conversations/turns.js';
import type { TurnEvent } from '../protocol.js';
import { refuseWaiting, withRights } from './approvals.js';
import { Claims } from './claims.js';
import { afterCall, callsOf, untilPageWait, withoutRunning } from './page-stream.js';
import type { Sent } from './send.js';
import { endingOf, messagesOf, PAGE_TURNS, readPage, viewerOf } from './snapshot.js';
import { withStatus } from './status.js';
import type { Visit } from './visit.js';

/** useChat streams only the last message, so earlier answers are sent whole, at most this often. */
const UPDATE_MS = 200;

/** `isCurrent`: the page has all earlier messages. Ends without a last chunk if the page should connect again. */
export async function* turnEvents(
  visit: Visit,
  { turn: given, isFirst, after }: Sent,
  isCurrent: boolean,
  signal: AbortSignal,
): AsyncGenerator<TurnEvent> {
  const { deps, conversation, hide } = visit;
  const reread = () => deps.conversations.turnOf(conversation.id, given.task);
  if (!isCurrent) yield await messagesUpTo(visit, given, PAGE_TURNS);
  if (!isFirst) yield* earlierAnswers(visit, given, signal);
  const turn = isFirst ? given : await reread();
  if (turn === undefined || turn.replaced) return yield { type: 'reset' };
  const kept = keptOf(turn);
  yield { type: 'start', id: kept.id, kept: finishedChunks(visit, kept), viewer: viewerOf(visit) };
  // The task's stream lets a page that reconnects continue, but the stored answer outlives it.
  if (turn.state !== 'open' && (await deps.tasks.missing([turn.task])).length > 0) {
    if (after !== undefined) return yield { type: 'reset' };
    const rest = { ...turn.answer, parts: turn.answer.parts.slice(kept.parts.length) };
    return yield { type: 'chunks', chunks: [...finishedChunks(visit, rest), ...lastChunks(turn)] };
  }
  const claims = new Claims(visit, turn, isFirst);
  const waits = isFirst ? [] : await pageWaitsOf(deps, turn.task);
  const answered = callsOf(waits.filter(({ state }) => state === 'answered'));
  const whole = untilPageWait(
    deps,
    turn.task,
    uiChunks(deps.output, turn.task, { ...ANSWER, start: kept, hide, signal, projection: CHAT_USER }),
  );
  for await (const event of withStatus(deps, turn.task, after === undefined ? whole : afterCall(after, whole))) {
    if (event.type === 'status') {
      yield event;
      continue;
    }
    const chunks = await withRights(visit, withoutRunning(event.chunks, answered));
    const taken = await claims.takenAmong(chunks);
    if (taken.calls.length > 0) yield { type: 'taken', ...taken };
    if (chunks.some(({ type }) => type === 'reset-step')) return yield { type: 'reset' };
    if (!['abort', 'error'].includes(chunks.at(-1)!.type)) {
      yield { type: 'chunks', chunks };
      continue;
    }
    if (signal.aborted || deps.output.closed) return;
    await settleConversation(deps, conversation.id);
    const ended = await reread();
    // The error is the reader's, not the task's.
    if (ended === undefined || ended.state === 'open') return yield { type: 'reset' };
    yield { type: 'chunks', chunks: [...chunks.slice(0, -1), ...lastChunks(ended)] };
  }
}

async function* earlierAnswers(visit: Visit, turn: Turn, signal: AbortSignal): AsyncGenerator<TurnEvent> {
  const { deps, conversation } = visit;
  for (;;) {
    signal.throwIfAborted();
    const [first] = await settleConversation(deps, conversation.id);
    if (first === undefined || first.number >= turn.number) break;
    const declines = submissionOf(turn).declines && first.number === turn.number - 1 && visit.access.user === turn.user;
    const pages = uiChunks(deps.output, first.task, { ...ANSWER, signal, projection: CHAT_USER });
    for await (const chunks of untilPageWait(deps, first.task, pages)) {
      if (declines && chunks.some(({ type }) => type === 'data-approval')) await refuseWaiting(visit, first);
      yield await messagesUpTo(visit, turn, Math.min(PAGE_TURNS, turn.number - first.number + 1));
      await sleep(deps.clock, UPDATE_MS);
    }
  }
  yield await messagesUpTo(visit, turn, PAGE_TURNS);
}

async function messagesUpTo(visit: Visit, { number }: Turn, limit: number): Promise<TurnEvent> {
  const { turns, ...earlier } = await readPage(visit, number + 1, limit);
  const messages = await Promise.all(
    turns.map((turn) => (turn.number === number ? [turn.question] : messagesOf(visit, turn))),
  );
  return { type: 'messages', messages: messages.flat(), ...earlier };
}

function finishedChunks({ hide }: Visit, { parts, metadata }: ChatMessage): UiChunk[] {
  const chunks = chunksOf({ parts: hiddenParts(parts, hide), metadata });
  return withoutRunning(chunks, new Set(chunks.filter(isResult).map(({ toolCallId }) => toolCallId)));
}

function lastChunks(turn: Turn): UiChunk[] {
  const data = endingOf(turn);
  if (data === undefined) return [{ type: 'finish' }];
  return [
    { type: 'data-ending', data },
    data.state === 'stopped' ? { type: 'abort' } : { type: 'error', errorText: data.message },
  ];
}
