// Of the tasks of a run that are past their deadlines, only those that wait for no other late task are ended. The rest
// fail with them (graph/finish-task.lua), so that a repair of the former revives the latter, whatever their ids.

import { joinTaskId, splitTaskId } from '../../../base/names.js';
import { TASK } from '../../policies/keys.js';
import type { TaskConnection } from '../../queue/task/connection.js';

/** Returns a test of whether a blocked task is about to be ended or released by a task above it. It reads each task once. */
export function lateDependencies(
  { redis, keys }: Pick<TaskConnection, 'redis' | 'keys'>,
  now: number,
): (id: string) => Promise<boolean> {
  const known = new Map<string, Promise<boolean>>();

  async function isEnding(id: string): Promise<boolean> {
    const fields = [TASK.state, TASK.deadline_at, TASK.finished_at].map(({ stored }) => stored);
    const [state, deadline, finishedAt] = await redis.hmget(keys.task(id), ...fields);
    if (finishedAt !== null) return (await redis.zscore(keys.releasing, id)) !== null;
    if (deadline !== null && Number(deadline) <= now) return true;
    return state === 'blocked' && follows(id);
  }

  async function follows(id: string): Promise<boolean> {
    const { run } = splitTaskId(id);
    const waits = await redis.smembers(keys.open(id));
    const dependencies = waits.filter((key) => !key.startsWith('#')).map((key) => joinTaskId(run, key));
    const ending = await Promise.all(dependencies.map((above) => known.getOrInsertComputed(above, isEnding)));
    return ending.includes(true);
  }

  return follows;
}
