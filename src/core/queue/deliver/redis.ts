// The Redis implementation of store.ts.

import type { PriorityClass } from '../../../base/priority.js';
import { type Argument, loadScript, type Reply } from '../../../base/redis/script.js';
import { CHUNK_TASKS } from '../submit/arguments.js';
import { readyTask } from '../task/answers.js';
import type { TaskConnection } from '../task/connection.js';
import type { DispatchStore } from './store.js';

const FOLDER = 'core/queue/deliver';
const scripts = {
  dispatched: loadScript(FOLDER, 'dispatched'),
  messageGone: loadScript(FOLDER, 'message-gone'),
  due: loadScript(FOLDER, 'due'),
};

export function redisDispatch({ execute }: TaskConnection): DispatchStore {
  return {
    async dispatched(tasks, recheckMs) {
      for (let from = 0; from < tasks.length; from += CHUNK_TASKS) {
        const args: Argument[] = [recheckMs];
        for (const task of tasks.slice(from, from + CHUNK_TASKS)) {
          const { id, priority, attempt = '', deaths = 0, checks = 0 } = task;
          args.push(priority, id, attempt, deaths, task.isNew === true ? 'new' : '', checks);
        }
        await execute(scripts.dispatched, args);
      }
    },

    messageGone: async (id) => void (await execute(scripts.messageGone, [id])),

    async due(limit) {
      type Row = [Reply, number, number, number, number, number, PriorityClass?];
      const replies = (await execute(scripts.due, [limit])) as Row[];
      return replies.map(([task, confirmed, checks, overtakenByMs, isRecent, isRequeued, queuedIn]) => ({
        task: readyTask(task),
        confirmed: confirmed === 1,
        checks,
        ...(overtakenByMs > 0 && { overtakenByMs }),
        ...(isRecent === 1 && { isRecent: true }),
        ...(isRequeued === 1 && { isRequeued: true }),
        ...(queuedIn !== undefined && { queuedIn }),
      }));
    },
  };
}
