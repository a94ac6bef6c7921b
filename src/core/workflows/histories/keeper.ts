// Records that workflows have ended, wakes those that missed a message, recovers those whose tasks Redis has lost, and
// deletes histories together with their tasks. Every manager runs this; each workflow is checked by only one manager.

import { inBackground, repeat, type Service } from '../../../base/async/service.js';
import { partitionOf } from '../../../base/partitions.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { CoreInstance } from '../../instance.js';
import { HISTORY_APPROVAL } from '../../queue/task/rules/reserved-keys.js';
import { isFinal, type Task } from '../../tasks/contract.js';
import { expiresAt, hasDeadLetter, hasReceiver } from './expiry.js';
import { hasLostEntries } from './history-marks.js';
import { isMessage } from './missed-wakeups.js';
import { recordEnd, recordEndOf } from './outside.js';
import { canOutliveTask } from './ownership.js';
import { completeRecovery, isUnfinished, recover } from './recovery.js';
import { isOver, mayHaveUnread } from './rules.js';
import type { StoredWorkflow } from './store.js';
import { keepUnreadMessages } from './unread-messages.js';

const INTERVAL_MS = 1000;
const BATCH = 100;
/**
 * The process that ends a task records that in its history. In case it fails first, a workflow that has not ended is
 * checked again after a tenth of its age, within these bounds.
 */
const MIN_CHECK_MS = 60_000;
const MAX_CHECK_MS = 600_000;

export function workflowKeeper(instance: CoreInstance): Service {
  const { ports, emitter } = instance;
  const checkDue = async (signal: AbortSignal): Promise<void> => {
    for (let checked = BATCH; checked === BATCH && !signal.aborted;) {
      const due = await ports.workflows.due(BATCH);
      if (due.length === 0) return;
      const { tasksMs } = await ports.retention.policy();
      await Promise.all(due.map((workflow) => check(instance, workflow, tasksMs)));
      checked = due.length;
    }
  };
  const loop = repeat('workflows', checkDue, { clock: ports.clock, emitter, everyMs: INTERVAL_MS });
  let off: Cancel | undefined;
  return {
    start() {
      // Managers end the tasks whose agents were lost or too slow.
      off = emitter.on(
        (event) => {
          if (event.event === 'task.dead') inBackground(emitter, 'workflows', recordEnd(instance, event.task));
        },
        (name) => name === 'task.dead',
      );
      return loop.start();
    },
    stop() {
      off?.();
      return loop.stop();
    },
  };
}

async function check(instance: CoreInstance, workflow: StoredWorkflow, retention: number): Promise<void> {
  const { ports, emitter, backup } = instance;
  const { id, hasTask, status, startedAt } = workflow;
  const now = ports.clock.now();
  const keep = (ms: number): Promise<void> => ports.workflows.scheduleCheck(id, now + ms);
  // The task may outlive its retention period, and is then checked at growing intervals.
  const untilExpiry = (endedAt: number): number => Math.min(Math.abs(endedAt + retention - now), retention) + 1000;
  if (mayHaveUnread(workflow)) await keepUnreadMessages(instance, id);
  if (await hasReceiver(instance, workflow)) return keep(Math.max(MIN_CHECK_MS, retention));
  // Reading an archived task loads its whole tree.
  if (workflow.ended !== undefined && (await ports.archives?.[partitionOf(id)]?.holds(id)))
    return keep(untilExpiry(workflow.ended.at));
  const task = hasTask ? await ports.tasks.find(id) : undefined;
  if (task === undefined) {
    if (isUnfinished(workflow) && (await recover(instance, id, { onlyUnfinished: true }))) return keep(MIN_CHECK_MS);
    if (hasTask && !isOver(status) && workflow.isHidden !== true && canOutliveTask(instance, id))
      emitter.emit('workflow.stranded', { workflow: id, workflow_type: workflow.type });
    if (await hasDeadLetter(instance, workflow)) return keep(Math.max(MIN_CHECK_MS, retention));
    // The request for this fork failed before it had submitted the task.
    const isAbandoned = workflow.fork !== undefined && workflow.owner === undefined;
    const left = isAbandoned || (hasTask && !canOutliveTask(instance, id)) ? 0 : expiresAt(workflow, retention) - now;
    if (left > 0) return keep(left);
    if (hasTask && !isAbandoned) await ports.recoveries?.[partitionOf(id)]?.forget(workflow.updatedAt);
    return ports.workflows.delete(id, startedAt);
  }
  if (workflow.isSaved === true) await completeRecovery(instance, workflow, task);
  if (isFinal(task.status)) {
    await recordEndOf(instance, workflow, task);
    return keep(untilExpiry(Date.parse(task.finished_at!)));
  }
  if (workflow.isSaved !== true && workflow.isHidden !== true) await backup?.saveLate(task);
  // The process that moved it may have died before it updated the copy.
  if (task.moved_from !== undefined) await backup?.moved(task);
  if (workflow.isUnread === true) await wakeForMessages(instance, task);
  else if (await missesLoss(instance, task)) instance.taskCommands.release(await ports.tasks.wake(id));
  return keep(Math.min(MAX_CHECK_MS, Math.max(MIN_CHECK_MS, (now - startedAt) / 10)));
}

/** Whether a task has suspended without noticing that PostgreSQL has lost a message to it. Its next attempt is held. */
async function missesLoss(instance: CoreInstance, { id, status, waiting_for: targets }: Task): Promise<boolean> {
  const isHeld = targets.some((target) => target.includes(HISTORY_APPROVAL));
  return status === 'suspended' && !isHeld && hasLostEntries(instance, id);
}

/** A running attempt polls its history, and a task in any other state reads it when it starts. */
async function wakeForMessages({ ports, taskCommands }: CoreInstance, task: Task): Promise<void> {
  // `waiting_for` lists at most 100 targets.
  if (task.status !== 'running' && !task.waiting_for.some(isMessage) && task.waiting_for.length < 100) return;
  taskCommands.release(await ports.tasks.wake(task.id));
  await ports.workflows.write(task.id, { set: { isUnread: null } });
}
