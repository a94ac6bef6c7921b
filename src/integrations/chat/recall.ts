// The first step of a turn: ends the work of earlier turns, and reads what they have left for this one.

import { chatDepsOf } from '../../app/integrations.js';
import { sleep } from '../../base/time/clock.js';
import type { Context } from '../../core/adapter/index.js';
import { countContinuing } from '../../core/queue/graph/cancellation/members.js';
import type { ModelOutput } from '../ai/durable.js';
import type { Earlier } from '../ai/earlier-work.js';
import { finishedCalls, withResults } from './calls.js';
import type { ChatMessage, Turn } from './conversations/contract.js';
import { TurnClosed } from './conversations/errors.js';
import { answerForModel } from './conversations/memory.js';
import type { ChatDeps } from './conversations/ports.js';
import {
  keptOf,
  memoryOf,
  remember,
  saveLateResults,
  settleConversation,
  submissionOf,
} from './conversations/turns.js';
import { historyOf } from './history.js';
import { isForPage, type ToolResult } from './protocol.js';
import { cutOf, nextSearch } from './refusals.js';

/** How long after the end of a turn the next one waits for its running tools. It cannot call those that run longer. */
const LATE_RESULTS_MS = 30_000;
const POLL_MS = 200;

export interface Recalled extends Earlier {
  readonly messages: ChatMessage[];
  readonly isTruncated: boolean;
  /** Absent in the histories of versions before 0.3. */
  readonly modelOutputs?: readonly ModelOutput[];
}

export async function recall({ client, signal }: Context, id: string, given: Turn, window: number) {
  const deps = chatDepsOf(client);
  const { conversations } = deps;
  const read = () => conversations.turns(id, { before: given.number, limit: window + 1 });
  let earlier = await read();
  // By the order key, their tasks have ended.
  if (earlier.some(({ state }) => state === 'open')) earlier = await settleConversation(deps, id).then(read);
  if (earlier.some(({ state }) => state === 'open')) throw TurnClosed(id, 'an earlier turn has not ended');
  const replaced = await replacedTurns(deps, id, given, earlier.at(-1));
  for (const turn of [...earlier.slice(-1), ...replaced]) await closeTree(deps, turn);
  const settle = (turns: readonly Turn[]) => Promise.all(turns.map((turn) => withAllResults(deps, id, turn, signal)));
  const dropped = await settle(replaced);
  const settled = await settle([...earlier, given]);
  const running = [...dropped, ...settled]
    .flatMap((each) => memoryOf(each).running ?? [])
    .flatMap(({ calls = [] }) => calls);
  const turn = settled.pop()!;
  if (settled.length > 0) settled.push(await withPageResults(deps, id, settled.pop()!, turn));

  const inWindow = settled.slice(settled.length > window ? 1 : 0);
  const search = nextSearch(inWindow, [...settled, ...replaced], turn);
  if (search !== undefined) await remember(deps, id, turn.task, { search });
  const cut = cutOf(search);
  const sent = inWindow.filter(({ number }) => number >= cut.from);
  const modelOutputs = [...sent, turn].flatMap((each) =>
    (memoryOf(each).calls ?? []).flatMap(({ id, modelOutput }) =>
      modelOutput === undefined ? [] : { id, modelOutput },
    ),
  );
  const { isRegenerated } = submissionOf(turn);
  const { made = [], ...work } = memoryOf(turn).work ?? {};
  const keepsWork = Object.keys(work).length > 0;
  const recalled: Recalled = {
    messages: historyOf(sent, turn, cut),
    isTruncated: sent.length < settled.length,
    ...(modelOutputs.length > 0 && { modelOutputs }),
    ...(keepsWork && { work }),
    ...(isRegenerated && { made: [...finishedCalls(answerForModel(keptOf(turn), memoryOf(turn))), ...made] }),
    ...(running.length > 0 && { running }),
  };
  return recalled;
}

/** The last turn that this one replaces, if any. */
async function replacedTurns(deps: ChatDeps, id: string, { number }: Turn, previous: Turn | undefined) {
  if ((previous?.number ?? 0) === number - 1) return [];
  return deps.conversations.turns(id, { before: number, limit: 1, withReplaced: true });
}

/** The subtasks of a dead task continue, so that its replay finds their results. There will be no replay now. */
async function closeTree(deps: ChatDeps, { state, task }: Turn): Promise<void> {
  if (state === 'failed' && (await countContinuing(deps.tasks, task)) > 0) await deps.cancelTree(task, deps.identity());
}

/** A model that does not learn the result of a tool would call it again. */
async function withAllResults(deps: ChatDeps, id: string, given: Turn, signal: AbortSignal): Promise<Turn> {
  const { clock } = deps;
  for (let turn = given; ; await sleep(clock, POLL_MS)) {
    signal.throwIfAborted();
    turn = await saveLateResults(deps, id, turn);
    if (!memoryOf(turn).running?.some(({ since }) => clock.now() - since < LATE_RESULTS_MS)) return turn;
  }
}

/** The user may have written before the page could continue the previous answer. */
async function withPageResults(deps: ChatDeps, id: string, previous: Turn, turn: Turn): Promise<Turn> {
  if (previous.state !== 'completed' || !previous.answer.parts.some(isForPage)) return previous;
  const answer = withResults(previous.answer, (submissionOf(turn).results ?? []) as ToolResult[]);
  await deps.conversations.change(id, previous.number, 'completed', { ...previous, answer });
  return { ...previous, answer };
}
