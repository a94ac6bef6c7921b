// Records in a history what happens to its task outside any attempt: events, messages, approval decisions and the
// task's end.

import { reportFailure } from '../../../base/async/service.js';
import { within } from '../../../base/async/within.js';
import { digestOf } from '../../../base/json/digest.js';
import { checkJson, encodeResult } from '../../../base/json/encode.js';
import { partitionOf } from '../../../base/partitions.js';
import type { CoreInstance } from '../../instance.js';
import { pausesWork } from '../../ports/recovery/contract.js';
import type { HistoryRecorder } from '../../queue/deps.js';
import { oweEvent } from '../../queue/replies/owed-events.js';
import { EVENT, INBOX } from '../../queue/task/rules/reserved-keys.js';
import { isFinal, type Task, type TaskReason } from '../../tasks/contract.js';
import { conclude, conclusionOf, recoveryStoreOf } from './conclusions.js';
import { WorkflowEnded, WorkflowFull, WorkflowNotFound } from './errors.js';
import type { AnswerEntry, MessageEntry } from './history.js';
import { advanceMark, markOf } from './history-marks.js';
import { requireStoreOf } from './needs-database.js';
import { adopt, writeOwn } from './ownership.js';
import { readProgress } from './read-progress.js';
import { MAX_HISTORY, type StoredWorkflow } from './store.js';

/** If the sender fails between storing a message and waking the task, a manager wakes the task after this time. */
export const WAKE_MS = 5000;
/** How long a cancellation waits until it is recorded. If that fails, a manager records it later. */
const END_MS = 5000;
const MAX_ERROR_CHARS = 2000;

export interface NewMessage extends Pick<MessageEntry, 'to' | 'topic' | 'data' | 'messageId' | 'agent' | 'untrusted'> {
  /** A second message with this key is ignored. An event needs none, since each name can be sent once. */
  readonly key?: string | undefined;
}

/** The `once` key of an event. A digest, since PostgreSQL cannot store every character of a name. */
export const eventKey = (name: string): string => digestOf(['event', name]);

type Address = Pick<NewMessage, 'to' | 'topic' | 'key'>;

const onceKey = ({ to, topic, key }: Address): string | undefined =>
  to === 'event' ? eventKey(topic) : key && digestOf(['inbox', topic, key]);

const targetOf = ({ to, topic }: Address): string => `${to === 'event' ? EVENT : INBOX}:${topic}`;

/** Whether a workflow has accepted this event, or the message with this key, even if it has ended since. */
export async function hasAccepted(instance: CoreInstance, id: string, address: Address): Promise<boolean> {
  const { ports, taskCommands } = instance;
  // No state has this version, so nothing is written. The store checks the key first.
  const { outcome } = await ports.workflows.write(id, { once: onceKey(address), version: -1 });
  if (outcome !== 'repeated') return false;
  // The call that posted it may have failed before it woke the task.
  taskCommands.release(await ports.tasks.wake(id, targetOf(address)));
  return true;
}

/**
 * Resolves to false if the workflow had received it before. Rejects with WORKFLOW_NOT_FOUND, WORKFLOW_ENDED or
 * STORE_UNAVAILABLE.
 */
export async function sendMessage(
  instance: CoreInstance,
  id: string,
  { key, ...message }: NewMessage,
): Promise<boolean> {
  const { ports, taskCommands, values } = instance;
  const { to, topic } = message;
  const what = to === 'event' ? 'The data of the event' : 'The message';
  checkJson(message.data, what);
  const text = encodeResult(message.data, what);
  const isLarge = values.isLarge(text);
  if (isLarge) await values.checkSize(what, text);
  const target = targetOf(message);
  // Format 1 stores events among the effects of the task.
  let task = await ports.tasks.observe({ id, keys: [target] });
  if (task.outcome !== 'seen' && instance.backup !== undefined) {
    const ended = (await ports.workflows.find(id))?.ended?.as;
    if (ended !== undefined) throw WorkflowEnded(id, ended === 'failed' ? 'dead' : ended);
    if (await instance.backup.recover(id)) task = await ports.tasks.observe({ id, keys: [target] });
  }
  if (task.outcome !== 'seen') throw WorkflowNotFound(id);
  if (isFinal(task.state)) throw WorkflowEnded(id, task.state);
  if (task.values[0] !== undefined) return false;
  await requireStoreOf(instance, id);
  let entry: MessageEntry = { kind: 'message', ...message, data: JSON.parse(text), at: task.now };
  if (isLarge) entry = await values.offloadFields(id, entry);
  const once = onceKey({ to, topic, key });
  const entryText = JSON.stringify(entry);
  const written = await writeOwn(instance, id, task, {
    creates: { type: task.capability, hasTask: true, ifExists: 'write', isHidden: true },
    entries: [entryText],
    set: { isUnread: true, hasMessages: true },
    checkInMs: WAKE_MS,
    unlessCompleted: true,
    ...(once && { once }),
  });
  const { outcome } = written;
  // Its code has returned, and its task is about to end.
  if (outcome === 'completed') throw WorkflowEnded(id, 'completed');
  if (outcome === 'full') throw WorkflowFull(id, MAX_HISTORY);
  if (outcome === 'stale') throw WorkflowNotFound(id);
  if (outcome === 'written') await advanceMark(instance, id, markOf(written.workflow.entries, entryText));
  // Wake the task for a duplicate too, since the first call may have failed before this point.
  taskCommands.release(await ports.tasks.wake(id, target));
  return outcome === 'written';
}

export function historyRecorder(instance: CoreInstance): HistoryRecorder {
  const { ports } = instance;
  const briefly = (what: string, work: Promise<void>): Promise<void> =>
    within(
      ports.clock,
      END_MS,
      work.catch((error) => reportFailure(instance.emitter, what, error)),
    );
  return {
    async answers(id, answers) {
      const entries = answers.map((answer) => JSON.stringify({ kind: 'answer', ...answer } satisfies AnswerEntry));
      await ports.workflows.write(id, { entries });
    },
    restoreCompletion: (id) => briefly('read the end of a workflow', restoreCompletion(instance, id)),
    end: (id) => briefly('record the end of a workflow', recordEnd(instance, id)),
    findUndoable: (workflow, tasks) => findUndoable(instance, workflow, tasks),
  };
}

/** Omits child workflows, which undo their own steps when they are cancelled. */
async function findUndoable({ ports: { workflows } }: CoreInstance, id: string, tasks: readonly string[]) {
  const history = await workflows.find(id);
  const waits = history === undefined ? [] : [...(await readProgress(workflows, history)).waits.values()];
  const targets = new Set(waits.filter(({ undo }) => undo).map(({ target }) => target));
  const undoable = tasks.filter((task) => targets.has(task));
  const histories = await Promise.all(undoable.map((task) => workflows.find(task)));
  return undoable.filter((_, i) => histories[i] === undefined || histories[i].isHidden === true);
}

/** Completes a task whose completion Redis has lost, and which a recovery has missed. */
async function restoreCompletion(instance: CoreInstance, id: string): Promise<void> {
  const { recoveries, database, workflows, tasks } = instance.ports;
  const store = recoveries?.[partitionOf(id)];
  if (!store?.isConnected || database!.failure !== undefined) return;
  const { loss, stage } = await store.check();
  // The caller waits for a pass that has yet to do this.
  if (loss === undefined || pausesWork(stage)) return;
  const history = await workflows.find(id);
  const conclusion = history?.ended?.as === 'completed' ? await conclusionOf(instance, history) : undefined;
  const task = conclusion && (await tasks.find(id));
  if (task === undefined || isFinal(task.status)) return;
  if (await adopt(instance, history!, task)) await conclude(instance, history!, conclusion!);
}

/**
 * Invariant: a completion that a caller may have seen is final. Callers see a result only from Redis, and only after
 * PostgreSQL has stored it. Unless Redis has lost data in between, another end there therefore came first, and counts.
 */
async function isCompletionFinal(
  instance: CoreInstance,
  history: StoredWorkflow,
  otherEndAt: number,
): Promise<boolean> {
  const { id, ended } = history;
  if (ended?.as !== 'completed' || instance.backup === undefined) return false;
  const { loss } = await recoveryStoreOf(instance, id).check();
  if (loss === undefined || loss.at < ended.at || otherEndAt < loss.at) return false;
  return (await conclusionOf(instance, history)) !== undefined;
}

/** Records the end of a task in its history, if it has one, and emits `workflow.ended` once for each end. */
export async function recordEnd(instance: CoreInstance, id: string): Promise<void> {
  // Read the history first: if the task is replayed after the read, the token is stale and the write is rejected.
  const history = await instance.ports.workflows.find(id);
  const task = history?.hasTask === true ? await instance.ports.tasks.find(id) : undefined;
  if (task !== undefined) await recordEndOf(instance, history!, task);
}

/** The same for a caller that has read the history, and then its task. */
export async function recordEndOf(instance: CoreInstance, history: StoredWorkflow, task: Task): Promise<void> {
  const { ports, emitter } = instance;
  const { id, type, token, startedAt } = history;
  if (!isFinal(task.status) || !(await adopt(instance, history, task))) return;
  const phase = task.status === 'dead' ? 'failed' : task.status === 'completed' ? 'completed' : 'cancelled';
  const status = phase === 'completed' ? phase : 'failed';
  if (history.ended?.as === phase) return;
  const at = task.finished_at === undefined ? ports.clock.now() : Date.parse(task.finished_at);
  const replacesCompletion = history.ended?.as === 'completed';
  if (replacesCompletion && (await isCompletionFinal(instance, history, at))) return;
  const error = task.error && { code: task.error.code, message: task.error.message.slice(0, MAX_ERROR_CHARS) };
  const mayBeCovered = phase === 'cancelled' && instance.backup !== undefined;
  const isCovered = mayBeCovered && (await ports.tasks.covered(task.root ?? task.run, [id])).length > 0;
  const why = {
    ...(isCovered && { withTree: true as const }),
    ...(error && { reason: task.reason as TaskReason, error }),
    ...(phase === 'failed' && { death: task.deaths }),
  };
  const set = { status, ended: { as: phase, at, ...why } } as const;
  // An agent that has missed a cancellation may record its return over this end, which is then written again.
  const once = `end ${phase} ${at} ${token}${replacesCompletion ? ' after return' : ''}`;
  // Format 1 has only the status, which implies that the event was emitted.
  const isSilent = history.isHidden === true || (history.ended === undefined && history.status === status);
  const data = { workflow: id, workflow_type: type, status, phase, duration_ms: Math.max(0, at - startedAt) } as const;
  const content = isSilent ? undefined : await oweEvent(ports.tasks, id, { event: 'workflow.ended', at, data });
  const { outcome } = await ports.workflows.write(id, {
    token,
    once,
    set,
    ...(history.hasMessages && { checkInMs: 0 }),
  });
  if (outcome === 'written' && !isSilent) emitter.emit('workflow.ended', data, content);
}
