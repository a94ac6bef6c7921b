// A task that continues after a failed dependency waits for everything above that dependency. The model of upstream.lua.
import { joinTaskId } from '../../../base/names.js';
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
  const pending = [record];
  while (pending.length > 0) {
    for (const { key } of pending.pop()!.task.dependencies.toReversed()) {
      const above = model.tasks.get(joinTaskId(record.run, key));
      if (above === undefined || seen.has(above)) continue;
      seen.add(above);
      const mayBeBehind = record.task.orderKey !== undefined && above.state === 'blocked';
      if (above.finishedAt === undefined && !mayBeBehind) return above;
      if (above.startedAt === undefined) pending.push(above);
    }
  }
  return undefined;
}
