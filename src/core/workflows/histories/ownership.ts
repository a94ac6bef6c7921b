// Ties a history to one task. An id can be used again after its retention, and Redis can lose a task whose history is
// in PostgreSQL. A new task must start a new history, and a task that was stored again must continue its own.
import { partitionOf } from '../../../base/partitions.js';
import type { CoreInstance } from '../../instance.js';
import type { Task } from '../../tasks/contract.js';
import type { ObservedTask } from '../../tasks/effects/store.js';
import { isOver } from './rules.js';
import type { Change, StoredWorkflow, Written } from './store.js';

/** Writes to the history of a task, and creates it if the task has none. `change.creates` must be set. */
export async function writeOwn(
  instance: CoreInstance,
  id: string,
  task: ObservedTask,
  change: Change,
): Promise<Written> {
  const { workflows } = instance.ports;
  // An event or message may carry an artifact of another tree.
  for (const entry of change.entries ?? []) await instance.blobs.keepFor(id, entry);
  for (;;) {
    const answer = await workflows.write(id, { ...change, owner: task.submittedAt });
    if (answer.outcome !== 'foreign') return answer;
    const found = await workflows.find(id);
    if (found === undefined || found.owner === task.submittedAt) continue;
    // The caller has read a task that was replaced since.
    if ((await instance.ports.tasks.taskTimes([id]))[0]?.submittedAt !== task.submittedAt) return { outcome: 'stale' };
    if (await isContinuedBy(instance, found, task)) await changeOwner(instance, found, task.submittedAt);
    else await workflows.delete(id, found.startedAt);
  }
}

/** Attaches a history to a recovered task. Resolves to whether the history now belongs to that task. */
export async function adopt(instance: CoreInstance, history: StoredWorkflow, task: Task): Promise<boolean> {
  const submittedAt = Date.parse(task.submitted_at);
  if (history.owner === undefined || history.owner === submittedAt) return true;
  if (!(await isContinuedBy(instance, history, { submittedAt, attempt: task.attempt, state: task.status })))
    return false;
  await changeOwner(instance, history, submittedAt);
  return true;
}

async function changeOwner({ ports }: CoreInstance, history: StoredWorkflow, owner: number): Promise<void> {
  const set = { owner, firstOwner: history.firstOwner ?? history.owner ?? null, isReplayed: null };
  await ports.workflows.write(history.id, { set, ...(history.owner !== undefined && { owner: history.owner }) });
}

/** Whether a history can exist although its task has neither ended nor expired: the two are on different servers. */
export const canOutliveTask = ({ ports }: CoreInstance, id: string): boolean =>
  ports.postgres !== undefined || partitionOf(id) > 0;

async function isContinuedBy(
  instance: CoreInstance,
  history: StoredWorkflow,
  task: Pick<ObservedTask, 'submittedAt' | 'attempt' | 'state'>,
): Promise<boolean> {
  if (history.isReplayed === true) return true;
  // Format 1 has no owner. If the history has ended and the task has not started, the id was reused.
  if (history.owner === undefined) return !isOver(history.status) || task.attempt > (task.state === 'running' ? 1 : 0);
  if (!canOutliveTask(instance, history.id)) return false;
  if (history.ended === undefined) return true;
  // The earlier task cannot have expired yet, so it was lost.
  return task.submittedAt < history.ended.at + (await instance.ports.retention.policy()).tasksMs;
}
