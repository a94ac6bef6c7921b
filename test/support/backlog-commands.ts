// The commands of a repair by filter, for the tests that compare Redis with its model.
import type { Command } from '../../src/core/queue/tasks/memory/machine.js';
import type { TaskModel } from '../../src/core/queue/tasks/memory/model.js';

/** `draw`: from 0 to 3. */
export function backlogCommand(model: TaskModel, id: string, draw: number): Command {
  const record = model.tasks.get(id);
  if (draw === 0)
    return { do: 'cancel', id, how: { state: 'cancelled', reason: 'cancelled_by_request', backlogStates: ['ready'] } };
  if (draw === 1 || record?.state === 'retrying') return { do: 'runNow', id };
  const body = record?.task.body ?? '';
  return { do: 'move', id, judgedBody: body, capability: draw === 2 ? 'build' : 'test', body };
}
