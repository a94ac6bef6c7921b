// Completes the indexes of the task store. Entries are missing if a version before 0.7 stored the task, or a Redis
// user without access to the index. They are left over if such a version deleted it.
import { splitTaskId } from '../../../base/names.js';
import { writeAll } from '../../../base/redis/commands.js';
import { loadScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import { TASK } from '../../policies/keys.js';
import type { TaskConnection } from '../../queue/task/connection.js';
import { EPOCH } from '../../queue/task/keys.js';
import { indexNames } from '../../queue/task/run-indexes.js';
import type { TaskStore } from '../../stores.js';
import { taskPages } from '../queries/pages.js';
import { replies } from '../queries/reading.js';

const FOLDER = 'core/tasks/recovery';
const scripts = {
  find: loadScript(FOLDER, 'find-unindexed'),
  reindex: loadScript(FOLDER, 'reindex'),
};
const BATCH = 250;

/** Resolves to the number of entries added. */
export async function completeIndexes(
  connection: TaskConnection,
  ...[signal, onBudgets]: Parameters<TaskStore['completeIndexes']>
): Promise<number> {
  const { redis, keys, execute } = connection;
  let added = 0;
  for await (const places of taskPages(redis, keys, {})) {
    if (signal.aborted) return added;
    const ids = places.map(({ id }) => id);
    const [approvals, unindexed, roots] = (await execute(scripts.find, ids)) as [number, string[], string[]];
    await onBudgets?.([...new Set(roots)]);
    added += approvals + (await reindex(connection, unindexed));
  }
  const flags = [EPOCH.has_tenant_indexes.stored, '1', EPOCH.has_dead_index.stored, '1'];
  await writeAll(redis, keys.prefix, [['HSET', keys.epoch, ...flags]]);
  let cursor = '0';
  do {
    const [next, entries] = await withStoreErrors(() => redis.hscan(keys.indexed, cursor, 'COUNT', BATCH));
    cursor = next;
    const runs = entries.map((entry, i) => (i % 2 === 0 ? entry : ''));
    if (runs.length > 0) await execute(scripts.reindex, runs);
  } while (cursor !== '0' && !signal.aborted);
  return added;
}

/** Adds tasks to the indexes of their root, labels and tenant. Resolves to the number of tasks that were missing. */
export async function reindex({ redis, keys, execute }: TaskConnection, ids: readonly string[]): Promise<number> {
  let added = 0;
  for (let from = 0; from < ids.length; from += BATCH) {
    const some = ids.slice(from, from + BATCH);
    const pipeline = redis.pipeline();
    for (const id of some) pipeline.hmget(keys.task(id), TASK.root.stored, TASK.labels.stored, TASK.tenant.stored);
    const stored = (await withStoreErrors(() => replies(pipeline))) as [string | null, string | null, string | null][];
    const args = stored.flatMap(([root, labels, tenant], i) => [
      some[i]!,
      indexNames(splitTaskId(some[i]!).run, root ?? '', labels === null ? undefined : JSON.parse(labels), [
        { tenant: tenant ?? undefined },
      ]),
    ]);
    added += (await execute(scripts.reindex, args)) as number;
  }
  return added;
}
