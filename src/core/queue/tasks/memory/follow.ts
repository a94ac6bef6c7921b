// The log of a reader's ended tasks. The model of follow.lua.
import { loggedEnds } from '../rules/end-log.js';
import { isFinalState } from '../rules/states.js';
import type { FollowedEnds, FollowRequest } from '../store-types.js';
import { addTo, type TaskModel } from './model.js';

export function follow(model: TaskModel, { reader, ids, cursor = '' }: FollowRequest): FollowedEnds {
  const log = model.endLogs.get(reader) ?? [];
  model.endLogs.set(reader, log);
  const cursorAt = (index: number): string => `${index} ${log[index]}`;
  const from = Number.parseInt(cursor, 10);
  const isComplete = cursor === cursorAt(from);
  const ends = loggedEnds(isComplete ? log.slice(from + 1) : []);
  let hasAdded = false;
  for (const id of ids) {
    const record = model.tasks.get(id);
    if (record === undefined) ends.push([id, 'unknown']);
    else if (isFinalState(record.state)) ends.push([id, record.finishedAt!]);
    else {
      addTo(model.watchers, id, `#${reader}`);
      ends.push([id, 'pending']);
      hasAdded = true;
    }
  }
  if (hasAdded || !isComplete) log.push(String(model.now));
  return { cursor: cursorAt(log.length - 1), isComplete, ends };
}
