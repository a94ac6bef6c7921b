// The Redis implementation of store.ts.

import type { Redis } from 'ioredis';
import { Channels } from '../../../base/redis/channels.js';
import { loadReader, loadScript, type Reply } from '../../../base/redis/script.js';
import { CHUNK_TASKS } from '../submit/arguments.js';
import { readyTasks } from '../task/answers.js';
import type { TaskConnection } from '../task/connection.js';
import type { StoreNotice, TaskTimes, TaskWaitStore } from './store.js';

const FOLDER = 'core/queue/waits';
const scripts = {
  taskTimes: loadScript(FOLDER, 'task-times'),
  watch: loadReader(FOLDER, 'watch'),
  resumeFor: loadScript(FOLDER, 'resume'),
  wake: loadScript(FOLDER, 'wake'),
  waitOf: loadReader(FOLDER, 'read-wait'),
};

/** Parses the notices in a message. A task outcome is published in its stored form, without `kind`. */
function noticesOf(text: string): StoreNotice[] {
  const notices = JSON.parse(text) as { kind?: StoreNotice['kind'] }[];
  for (const notice of notices) notice.kind ??= 'ended';
  return notices as StoreNotice[];
}

export function redisWaits({ keys, execute, batched }: TaskConnection, subscriber: Redis) {
  const notices = new Channels(subscriber, noticesOf);
  const readTimes = batched(scripts.taskTimes);
  const watch = batched(scripts.watch);

  return {
    async resumeFor(target) {
      return readyTasks(await execute(scripts.resumeFor, [target]));
    },

    async wake(id, target = '') {
      return readyTasks(await execute(scripts.wake, [id, target]));
    },

    async taskTimes(ids, reader) {
      const replies: Reply[] = [];
      for (let from = 0; from < ids.length; from += CHUNK_TASKS) {
        const args = [reader?.id ?? '', reader?.instance ?? '', ...ids.slice(from, from + CHUNK_TASKS)];
        replies.push(...((await readTimes(args)) as Reply[]));
      }
      return replies.map(taskTimes);
    },

    async waitOf(id, maxTargets) {
      const [any, targets] = (await execute(scripts.waitOf, [id, maxTargets])) as [number?, string[]?];
      return targets === undefined ? undefined : { targets: targets.sort(), any: any === 1 };
    },

    async watch(id, watcher) {
      const [outcome, ending] = (await watch([id, watcher])) as [string, string];
      if (outcome === 'final') return JSON.parse(ending);
      if (outcome === 'run') return { run: id, status: ending as 'completed' | 'failed' };
      return outcome as 'pending' | 'unknown';
    },

    onNotice(instance, listener) {
      return notices.listen(keys.instanceChannel(instance), listener);
    },
  } satisfies Partial<TaskWaitStore>;
}

/** One item of the reply of task-times.lua. */
function taskTimes(reply: Reply): TaskTimes | undefined {
  if (reply === 0) return undefined;
  const [submittedAt, finishedAt] = reply as [string, string];
  return { submittedAt: Number(submittedAt), ...(finishedAt !== '' && { finishedAt: Number(finishedAt) }) };
}
