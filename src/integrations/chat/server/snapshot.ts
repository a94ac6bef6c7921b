// A conversation as its page shows it.

import { deferred } from '../../../base/async/deferred.js';
import { onAbort } from '../../../base/async/on-abort.js';
import { messageForUser } from '../../../core/data/output/public-errors.js';
import { Wakeups } from '../../../core/data/output/wakeups.js';
import type { Emitter } from '../../../core/emitter.js';
import { hiddenParts } from '../../ai/web/hiding.js';
import type { ChatMessage, MessagePart, Turn } from '../conversations/contract.js';
import { memoryOf, readTurns } from '../conversations/turns.js';
import { type ChatEnding, isForPage, type Snapshot } from '../protocol.js';
import { idOf } from './access.js';
import { withRights } from './approvals.js';
import { waitsForPage } from './page-stream.js';
import type { Visit } from './visit.js';

export const PAGE_TURNS = 50;
/** Below the timeouts of proxies. The page then polls again, which also recovers a lost notification. */
const WAIT_MS = 20_000;

const wakeups = new WeakMap<Emitter, Wakeups>();

export async function readPage(visit: Visit, before: number | undefined, limit = PAGE_TURNS) {
  const found = await readTurns(visit.deps, visit.conversation.id, { before, limit: limit + 1 });
  const turns = found.slice(-limit);
  return { turns, ...(found.length > limit && { before: turns[0]!.number }) };
}

export async function snapshot(visit: Visit, before?: number): Promise<Snapshot> {
  // The revision first: a change between the two reads then causes another snapshot.
  const revision = await revisionOf(visit);
  const { turns, ...earlier } = await readPage(visit, before);
  const messages = (await Promise.all(turns.map((turn) => messagesOf(visit, turn)))).flat();
  const hasRunningTools = turns.some((turn) => memoryOf(turn).running !== undefined);
  const isOpen = await isAnswering(visit, turns.at(-1));
  return {
    revision,
    viewer: viewerOf(visit),
    messages,
    ...earlier,
    isOpen,
    ...(hasRunningTools && { hasRunningTools }),
  };
}

async function isAnswering({ deps }: Visit, turn: Turn | undefined): Promise<boolean> {
  if (turn?.state !== 'open') return false;
  const idsOf = (parts: readonly MessagePart[]) => new Set(parts.map(({ toolCallId }) => toolCallId));
  const { parts } = turn.answer;
  return !(await waitsForPage(deps, turn.task, { seen: idsOf(parts), open: idsOf(parts.filter(isForPage)) }));
}

export const viewerOf = ({ conversation, access }: Visit): string => idOf(conversation.id, access.user);

export const revisionOf = async ({ deps, conversation }: Visit): Promise<number> =>
  (await deps.conversations.find(conversation.id))?.revision ?? 0;

export async function messagesOf(visit: Visit, turn: Turn): Promise<ChatMessage[]> {
  const ending = endingOf(turn);
  const shown = hiddenParts(turn.answer.parts, visit.hide);
  const parts = [
    ...(turn.state === 'open' ? await withRights(visit, shown) : shown),
    ...(ending ? [{ type: 'data-ending', data: ending }] : []),
  ];
  return parts.length === 0 ? [turn.question] : [turn.question, { ...turn.answer, parts }];
}

export function endingOf({ state, error }: Turn): ChatEnding | undefined {
  if (state !== 'failed') return state === 'stopped' ? { state } : undefined;
  return { state, code: error?.code ?? 'TASK_DEAD', message: messageForUser(error?.code) };
}

/** Resolves to whether the conversation has left this revision, at the latest after WAIT_MS. */
export async function waitForChange(visit: Visit, revision: number, signal: AbortSignal): Promise<boolean> {
  const { deps, conversation } = visit;
  const { conversations, clock, emitter } = deps;
  const changes = wakeups.getOrInsertComputed(emitter, () => new Wakeups(conversations, clock, emitter));
  const { promise: woken, resolve: wake } = deferred();
  const offs = [
    await changes.listen(conversation.id, (isPoll) => isPoll || wake()),
    clock.after(WAIT_MS, wake, 'poll'),
    onAbort(signal, wake),
    onAbort(deps.ending, wake),
  ];
  try {
    if ((await revisionOf(visit)) !== revision) return true;
    if (!signal.aborted) await woken;
    deps.ending.throwIfAborted();
    return !signal.aborted && (await revisionOf(visit)) !== revision;
  } finally {
    for (const off of offs) off();
  }
}
