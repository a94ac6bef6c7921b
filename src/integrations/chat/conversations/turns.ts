// Keeps the turns of a conversation in step with their tasks.
//
// Invariant: every stored turn ends, with the message of its task's stream as the history corrects it (memory.ts). A turn
// is stored before its task is submitted, and a cancelled or dead task runs no code, so any process may do what remains.

import { errorRecord, propertyOf } from '../../../base/errors/record.js';
import { LOST } from '../../../core/data/output/markers.js';
import { CHAT_SOURCE, untrustedFrom } from '../../../core/queue/task/untrusted/contract.js';
import { isFinal, type SingleTaskSpec } from '../../../core/tasks/contract.js';
import { readMessage } from '../../ai/web/read.js';
import { delayPart } from '../protocol.js';
import type { ChatMessage, Turn, TurnMemory } from './contract.js';
import { delayOf, withDecision } from './delays.js';
import { TurnLost } from './errors.js';
import { withHistory, withLateResults } from './memory.js';
import { endPageWait, openPageWaits } from './page-waits.js';
import type { ChatDeps } from './ports.js';
import type { TurnChange, TurnQuery } from './store.js';

/** After this time, a turn without a task fails: its user has given up, or the task has run and expired. */
const MAX_UNSUBMITTED_MS = 10 * 60_000;
const STATES = { completed: 'completed', cancelled: 'stopped', dead: 'failed' } as const;

/** How the stream of a turn's task is read. */
export const ANSWER = { tree: 'tools', acceptsGap: true } as const;

export type Submission = {
  readonly spec: SingleTaskSpec;
  /** How many parts the answer has taken over from the turn that it replaces. */
  readonly kept: number;
  /** A model has refused the messages of that turn. */
  readonly isRefused?: true;
  /** The user has asked for another answer to that turn. */
  readonly isRegenerated?: true;
  /** The message has declined an approval of the open answer, and so declines its later ones too. */
  readonly declines?: true;
  /** The results that the page had for the tool calls of the previous turn. */
  readonly results?: readonly unknown[];
  /** What belongs to the parts that it has taken over. */
  readonly memory?: TurnMemory;
};

export const submissionOf = (turn: Turn): Submission => turn.submission as Submission;

export const memoryOf = (turn: Turn): TurnMemory => turn.memory ?? submissionOf(turn).memory ?? {};

/** The answer before the turn's task has added to it. */
export const keptOf = (turn: Turn): ChatMessage => ({
  ...turn.answer,
  parts: turn.answer.parts.slice(0, submissionOf(turn).kept),
});

/** Submits what is missing, cancels what is replaced, and saves what has ended. Resolves to the turns still open. */
export async function settleConversation(deps: ChatDeps, id: string): Promise<Turn[]> {
  const turns = await deps.conversations.openTurns(id);
  const open: Turn[] = [];
  // One at a time: the order of submission is the order of the answers.
  for (const turn of turns) {
    const settled = await settleTurn(deps, id, turn);
    if (settled?.state === 'open') open.push(settled);
  }
  // The user has written instead of sending results.
  if (open.length > 1)
    for (const wait of await openPageWaits(deps, open[0]!.task)) await endPageWait(deps, open[0]!.task, wait, null);
  return open;
}

async function settleTurn(deps: ChatDeps, id: string, turn: Turn): Promise<Turn | undefined> {
  if (turn.replaced) return stopTurn(deps, id, turn, deps.identity());
  const { tasks, clock } = deps;
  const [task] = await tasks.findTreeTasks([turn.task]);
  if (task !== undefined) return isFinal(task.status) ? saveEnded(deps, id, turn) : turn;
  if (clock.now() - Date.parse(turn.at) < MAX_UNSUBMITTED_MS) return submitTurn(deps, id, turn);
  return (await deps.recover(turn.task)) ? turn : fail(deps, id, turn, TurnLost(turn.task));
}

/** Safe to repeat. If the task is refused for good, the turn fails. */
export async function submitTurn(deps: ChatDeps, id: string, turn: Turn): Promise<Turn | undefined> {
  const { spec } = submissionOf(turn);
  try {
    await deps.submit(spec, { id: turn.task, untrusted: untrustedFrom(CHAT_SOURCE + spec.capability) });
    return turn;
  } catch (error) {
    const status = propertyOf(error, 'status');
    if (propertyOf(error, 'retryable') !== false || status === 401 || Number(status) >= 500) throw error;
    return fail(deps, id, turn, error);
  }
}

/** Cancels an open turn with its subtasks, and saves what it has answered. `by`: who stops it. */
export async function stopTurn(deps: ChatDeps, id: string, turn: Turn, by: string): Promise<Turn | undefined> {
  try {
    await deps.cancelTree(turn.task, by);
  } catch (error) {
    if (propertyOf(error, 'code') !== 'TASK_NOT_FOUND') throw error;
    // If the task is being submitted, it will find its turn closed.
    return deps.conversations.change(id, turn.number, 'open', { ...turn, state: 'stopped' });
  }
  return saveEnded(deps, id, turn);
}

/** Stops the open turns from the number `from` on. */
export async function stopTurns(deps: ChatDeps, id: string, by: string, from = 0): Promise<void> {
  const open = await deps.conversations.openTurns(id);
  // The latest first, so that stopping a turn does not start the next.
  for (const turn of open.toReversed()) if (turn.number >= from) await stopTurn(deps, id, turn, by);
}

async function saveEnded(deps: ChatDeps, id: string, turn: Turn): Promise<Turn | undefined> {
  const change = await progressOf(deps, id, turn);
  return change.state === 'open' ? turn : deps.conversations.change(id, turn.number, 'open', change);
}

function fail(deps: ChatDeps, id: string, turn: Turn, thrown: unknown): Promise<Turn | undefined> {
  const { code, message } = errorRecord(thrown);
  return deps.conversations.change(id, turn.number, 'open', {
    ...turn,
    state: 'failed',
    error: { code, message },
  });
}

/** The state and answer of a turn according to its task. */
export async function progressOf(
  deps: ChatDeps,
  id: string,
  turn: Turn,
  { isComplete = false } = {},
): Promise<TurnChange> {
  const kept = keptOf(turn);
  const withLoss = () => ({ ...kept, parts: [...kept.parts, LOST] });
  const options = { ...ANSWER, start: kept, isComplete };
  const { end, ...read } = await readMessage(deps.output, turn.task, options).catch(async (error) => {
    const code = propertyOf(error, 'code');
    if (code === 'TASK_NOT_FOUND') return { ...kept, end: undefined };
    if (code !== 'OUTPUT_GONE') throw error;
    const task = await deps.tasks.find(turn.task);
    return {
      ...withLoss(),
      end: task && isFinal(task.status) ? { state: task.status as keyof typeof STATES, error: task.error } : undefined,
    };
  });
  const isEmpty = end !== undefined && read.parts.length === kept.parts.length;
  const content = isEmpty && (await wasRecovered(deps, turn)) ? withLoss() : read;
  const error = end?.state === 'dead' && end.error ? { code: end.error.code, message: end.error.message } : undefined;
  const state = end === undefined ? 'open' : STATES[end.state];
  const answer: ChatMessage = { id: kept.id, role: 'assistant', ...content };
  if (state === 'open' && !isComplete) return { state, answer: await withDelays(deps, turn.task, answer) };
  // The task may have added to the memory since `turn` was read, but the kept parts still lack their late results.
  const latest = (await deps.conversations.turnOf(id, turn.task)) ?? turn;
  const memory = { ...memoryOf(latest), running: memoryOf(turn).running };
  const ended = await withHistory(deps, turn.task, isComplete ? 'completed' : state, { answer, memory });
  return { state, ...ended, ...(error && { error }) };
}

async function withDelays(deps: ChatDeps, task: string, answer: ChatMessage): Promise<ChatMessage> {
  const parts = await Promise.all(answer.parts.map((part) => withDecision(deps, part)));
  const delay = await delayOf(deps, task);
  return { ...answer, parts: delay === '' ? parts : [...parts, delayPart(delay)] };
}

/** Adds to the memory of an open turn. Only its own task may add fields. */
export async function remember(deps: ChatDeps, id: string, task: string, added: TurnMemory): Promise<void> {
  const turn = await deps.conversations.turnOf(id, task);
  if (turn === undefined) return;
  await deps.conversations.change(id, turn.number, 'open', { ...turn, memory: { ...memoryOf(turn), ...added } });
}

/** Stores the results of tools that have ended after their turn. An outdated write still lists them as running. */
export async function saveLateResults(deps: ChatDeps, id: string, turn: Turn): Promise<Turn> {
  const before = { answer: turn.answer, memory: memoryOf(turn) };
  if (before.memory.running === undefined) return turn;
  const after = await withLateResults(deps, before);
  if (JSON.stringify(after) === JSON.stringify(before)) return turn;
  return (await deps.conversations.change(id, turn.number, turn.state, { ...turn, ...after })) ?? turn;
}

/** Whether Redis has lost the task of a turn that had started. If it ends before a replay, its stream is empty. */
async function wasRecovered(deps: ChatDeps, { task }: Turn): Promise<boolean> {
  const history = await deps.histories.workflows.find(task);
  return history?.firstOwner !== undefined && history.isHidden !== true;
}

/** Like the store's turns(), but an open turn has its answer so far, and one whose task has ended is saved first. */
export async function readTurns(deps: ChatDeps, id: string, query: TurnQuery): Promise<Turn[]> {
  const { conversations } = deps;
  const current = async (turn: Turn): Promise<Turn> => {
    if (turn.state !== 'open') return saveLateResults(deps, id, turn);
    const change = await progressOf(deps, id, turn);
    const saved = change.state === 'open' ? undefined : await conversations.change(id, turn.number, 'open', change);
    return saved ?? { ...turn, ...change };
  };
  return Promise.all((await conversations.turns(id, query)).map(current));
}

/** Returns false if the conversation does not exist. */
export async function deleteConversation(deps: ChatDeps, id: string, by = deps.identity()): Promise<boolean> {
  await stopTurns(deps, id, by);
  return deps.conversations.delete(id);
}
