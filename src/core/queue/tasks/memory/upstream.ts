// A task that continues after a failed dependency waits for everything above that dependency. The model of upstream.lua.
import { joinTaskId } from '../../../../base/names.js';
import { appendTo, type TaskModel, type TaskRecord } from './model.js';

/** Makes the task wait for one unfinished ancestor, after which it is checked again. Returns whether it waits. */
export function waitsUpstream(model: TaskModel, record: TaskRecord): boolean {
  const above = findUnfinished(model, record);
  if (above === undefined) {
    delete record.continues;
    return false;
  }
  record.open.add(above.key);
  appendTo(model.dependents, above.task.id, { key: record.key, rule: 'continue' });
  return true;
}

function findUnfinished(model: TaskModel, record: TaskRecord): TaskRecord | undefined {
  const seen = new Set<TaskRecord>();
  const waived = new Set<TaskRecord>();
  const pending = [record];
  while (pending.length > 0) {
    const below = pending.pop()!;
    for (const { key } of below.task.dependencies.toReversed()) {
      const above = model.tasks.get(joinTaskId(record.run, key));
      if (above === undefined || seen.has(above)) continue;
      seen.add(above);
      const isSkipped = above.state === 'blocked' && (record.task.orderKey !== undefined || waived.has(below));
      if (above.finishedAt === undefined && !isSkipped) return above;
      if (waived.has(below) || above.reason === 'cancelled_by_request') waived.add(above);
      if (above.startedAt === undefined) pending.push(above);
    }
  }
  return undefined;
}
