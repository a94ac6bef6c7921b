// The repair methods of the Redis TaskStore.
import { readRunId } from '../../../base/redis/info.js';
import { loadScript, type Reply } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import { readyTasks } from '../../queue/task/answers.js';
import type { TaskConnection } from '../../queue/task/connection.js';
import { EPOCH } from '../../queue/task/keys.js';
import type { TaskStore } from '../../stores.js';
import type { TaskState } from '../contract.js';
import { completeIndexes, reindex } from './reindex.js';
import type { DataLossCheck, RecountAnswer } from './repair-store.js';

const FOLDER = 'core/tasks/recovery';
const scripts = {
  repair: loadScript(FOLDER, 'repair-task'),
  recount: loadScript(FOLDER, 'recount'),
  detectDataLoss: loadScript(FOLDER, 'detect-data-loss'),
  reconcile: loadScript(FOLDER, 'reconcile'),
  countTasks: loadScript('core/tasks/queries', 'count-tasks'),
};

/** The number of tasks counted per call, which takes Redis far less than 50 ms. */
const COUNT_BATCH_SIZE = 1000;

export function taskRepairs(connection: TaskConnection) {
  const { redis, keys, execute } = connection;

  return {
    completeIndexes(...args) {
      return completeIndexes(connection, ...args);
    },

    async countTasks(run) {
      const counts = new Map<string, { capability: string; status: TaskState; tasks: number }>();
      for (let first = 0; ; first += COUNT_BATCH_SIZE) {
        const reply = await execute(scripts.countTasks, [run, first, first + COUNT_BATCH_SIZE - 1]);
        const [seen, ...some] = reply as [number, ...[capability: string, status: TaskState, tasks: number][]];
        for (const [capability, status, tasks] of some) {
          counts.getOrInsert(`${capability} ${status}`, { capability, status, tasks: 0 }).tasks += tasks;
        }
        if (seen < COUNT_BATCH_SIZE) return [...counts.values()];
      }
    },

    async repair({ id, holder, unique, slot, line, dependency, ...is }) {
      const args = [id, holder ?? '', dependency ?? '', is.redispatch === true ? 1 : 0, unique ?? ''];
      args.push(slot ?? '', line ?? '', is.letter === true ? 1 : 0);
      const [done, ready] = (await execute(scripts.repair, args)) as [string[], Reply];
      if (is.indexes === true && (await reindex(connection, [id])) > 0) done.push('indexes');
      return { done, ready: readyTasks(ready) };
    },

    async recount({ run, seen, counted }) {
      const args = [seen, counted].flatMap(({ total, done, failed }) => [total, done, failed]);
      return (await execute(scripts.recount, [run, ...args])) as RecountAnswer;
    },

    async detectDataLoss(manager, last, next) {
      const args = [manager, await withStoreErrors(() => readRunId(redis), 'info'), last ?? '', next];
      const [epoch, cause, until] = (await execute(scripts.detectDataLoss, args)) as [number, string, string];
      return {
        epoch,
        ...(cause === '' ? {} : { cause: cause as NonNullable<DataLossCheck['cause']> }),
        ...(until === '' ? {} : { reconcile: Number(until) }),
      };
    },

    async lastDataLoss() {
      return Number(await withStoreErrors(() => redis.hget(keys.epoch, EPOCH.noticed_at.stored), 'epoch'));
    },

    async reconcile(until, recheckMs, limit) {
      const [count, more] = (await execute(scripts.reconcile, [until, recheckMs, limit])) as [number, number];
      return { count, more: more === 1 };
    },
  } satisfies Partial<TaskStore>;
}
