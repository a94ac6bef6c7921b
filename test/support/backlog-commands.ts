// The commands of a repair by filter, for the tests that compare the embedded server with Redis.
import type { Command } from './store-commands.js';
import type { TaskModel } from './task-model.js';

/** `draw`: from 0 to 3. */
export function backlogCommand(model: TaskModel, id: string, draw: number): Command {
  const record = model.tasks.get(id);
  // Some tasks have these fields, and the others must not change.
  const holder = model.now % 3 === 0 ? 'another' : record?.holder;
  const seen = model.now % 2 === 0 ? undefined : { capability: 'build', assignedTo: undefined, holder };
  const conditions = seen && { backlogStates: ['ready', 'limited', 'scheduled', 'retrying'], seen };
  if (draw === 0) {
    const how = {
      state: 'cancelled',
      reason: 'cancelled_by_request',
      backlogStates: ['ready'],
      ...conditions,
    } as const;
    return { do: 'cancel', id, how };
  }
  if (draw === 1 || record?.state === 'retrying') return { do: 'runNow', id, ...conditions };
  const body = record?.task.body ?? '';
  return { do: 'move', id, judgedBody: body, capability: draw === 2 ? 'build' : 'test', body, ...conditions };
}
