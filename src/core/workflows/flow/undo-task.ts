// The compensation task, which undoes the steps of a workflow. The first step with `undo` submits it. It depends on the
// workflow, so it runs as soon as the workflow has ended, whatever the outcome.

import { errorRecord } from '../../../base/errors/record.js';
import { digestOf } from '../../../base/json/digest.js';
import { joinTaskId, splitTaskId } from '../../../base/names.js';
import { toPriority } from '../../../base/priority.js';
import { isFinal } from '../../tasks/contract.js';
import { DEAD_TASK } from '../../tasks/replay/advice.js';
import type { History } from '../engine/history.js';
import type { Host } from '../engine/host.js';
import { throughOutages } from '../engine/outage.js';
import { UndoFailed } from '../histories/errors.js';

/** The id of the workflow's compensation task, which exists once a step with `undo` has begun. */
export function undoTaskOf({ workflow, progress }: History): string {
  return workflow.undo ?? undoTaskId(workflow.id, progress.compensation.undone + 1);
}

/** Whether the history records that this compensation task has finished. */
export function hasUndone({ workflow, progress }: History, task: string): boolean {
  return Array.from({ length: progress.compensation.undone }, (_, i) => undoTaskId(workflow.id, i + 1)).includes(task);
}

function undoTaskId(workflow: string, number: number): string {
  const { run, key: own } = splitTaskId(workflow);
  const of = own.length <= 50 ? own : `${own.slice(0, 33)}-${digestOf([own]).slice(0, 16).toLowerCase()}`;
  return joinTaskId(run, `${of === '' ? '' : `${of}-`}undo-${number}`);
}

export async function submitUndoTask(attempt: Host, history: History): Promise<void> {
  if (history.workflow.undo !== undefined) return;
  const undo = undoTaskOf(history);
  await submit(attempt, undo);
  await history.append([], { undo });
}

async function submit({ id, capability, client, signal, message, agentRelease }: Host, undo: string): Promise<void> {
  const { key } = splitTaskId(undo);
  const priority = toPriority(message.priority);
  // It calls the same services as the workflow, so it needs the same tags, and counts towards the same limits.
  const { retry, limits, requires } = message;
  const options = { after: [id], onFailure: 'continue', key, step: 'undo', priority, retry, limits, requires } as const;
  try {
    await throughOutages(client.instance, signal, () => client.direct.submit(capability, { $undo: id }, options));
  } catch (error) {
    // An earlier attempt submitted the task, but ended before it could record that.
    if (errorRecord(error).code !== 'DUPLICATE_TASK') throw error;
  }
  if (agentRelease === undefined) return;
  // It has not inherited the workflow's pin if Redis has lost the release.
  const { instance } = client;
  const pin = { id: undo, from: undefined, to: agentRelease };
  const { ready } = await throughOutages(instance, signal, () => instance.ports.tasks.repin(pin));
  instance.taskCommands.release(ready);
}

/** A workflow that failed and was replayed continues only after its steps have been undone. Suspends it until then. */
export async function awaitUndoTask(attempt: Host, history: History): Promise<void> {
  const { id, client, signal } = attempt;
  const { undo } = history.workflow;
  if (undo === undefined) return;
  const status = (await throughOutages(client.instance, signal, () => client.instance.ports.tasks.find(undo)))?.status;
  if (status === 'blocked') return;
  if (status !== undefined && !isFinal(status)) throw attempt.suspend({ kind: 'suspended', for: [undo] });
  if (status !== undefined && status !== 'completed')
    throw UndoFailed(id, undo, { cause: { code: DEAD_TASK, message: undo }, details: { undo } });
  const { undone } = history.progress.compensation;
  await history.refresh();
  // Compensation has ended since the history was opened, so this attempt has prepared steps that no longer count.
  if (history.progress.compensation.undone > undone) throw attempt.suspend({ kind: 'handed_back' });
  // The task completed before a finished attempt recorded its id. Later steps need a new compensation task.
  if (status === 'completed' && history.workflow.undo === undo) await history.append([], { undo: '' });
  // Redis has lost the task.
  if (status === undefined && history.workflow.undo === undo) await submit(attempt, undo);
}
