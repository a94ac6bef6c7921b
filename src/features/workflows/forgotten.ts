// Stops the workflows that an older Redis has, and whose histories PostgreSQL has deleted since. They would start again
// from their first step.
import { errorRecord } from '../../base/errors/record.js';
import { partitionOf } from '../../base/partitions.js';
import type { Instance } from '../instance.js';
import type { Task } from '../tasks/contract.js';
import { isCompensation } from '../tasks/rules/of-workflow.js';
import type { TaskCursor } from '../tasks/store-types.js';
import { recoveryStoreOf } from './conclusions.js';
import { HistoryDeleted } from './errors.js';

const STARTED = ['running', 'suspended'];
const UNFINISHED = [...STARTED, 'blocked', 'scheduled', 'limited', 'retrying', 'ready'];
const PAGE = 500;

/**
 * Yields the number of tasks that it has checked. `lostMs`: how far Redis has gone back. A workflow that has not started
 * may merely be unsaved, so it is stopped only if its history can have expired in that time.
 */
export async function* stopForgotten(instance: Instance, partition: number, lostMs: number): AsyncGenerator<number> {
  const { tasks, workflows, retention } = instance.ports;
  const hasExpired = lostMs > (await retention.policy()).tasksMs;
  const filter = { states: hasExpired ? UNFINISHED : STARTED, outline: true, limit: PAGE };
  const isWorkflow = async ({ capability, status }: Task): Promise<boolean> =>
    (await instance.backup!.types.isWorkflow(capability)) ?? (hasExpired && status === 'suspended');
  let from: TaskCursor | undefined;
  do {
    const page = await tasks.page(filter, from);
    const own = page.tasks.filter(({ id }) => partitionOf(id) === partition);
    const kept = new Set(await workflows.submissions!.inRuns(own.map(({ id }) => id)));
    for (const task of own) {
      const { id } = task;
      // A workflow that began before PostgreSQL was added has its history in Redis.
      if (kept.has(id) || !(await isWorkflow(task)) || (await workflows.find(id)) !== undefined) continue;
      if (isCompensation(id, JSON.parse((await tasks.body(id)) ?? '{}').parameters)) continue;
      // The mark stops its subtasks, and keeps a replay of all dead letters from running it.
      await tasks.markCancelled({ id, isRun: false, by: '' });
      const error = errorRecord(HistoryDeleted(id));
      await recoveryStoreOf(instance, id).conclude(id, { status: 'dead', reason: 'not_retryable', error });
    }
    yield own.length;
    from = page.next;
  } while (from !== undefined);
}
