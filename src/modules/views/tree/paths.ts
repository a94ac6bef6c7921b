// Looks up the paths of tasks, such as 'research / summarize 3', for output that would otherwise show only an id.

import type { TaskStore } from '../../../core/stores.js';
import type { Task } from '../../../core/tasks/contract.js';
import { joinPath, OMITTED, ownName } from './names.js';

type Store = Pick<TaskStore, 'findTreeTasks'>;

/** By id, in two reads. Only stored tasks with a parent or a step have a path. `tenant`: name only its tasks. */
export async function readPaths(
  store: Store,
  ids: readonly string[],
  tenant?: string,
): Promise<ReadonlyMap<string, string>> {
  if (ids.length === 0) return new Map();
  const read = async (some: readonly string[]) =>
    (await store.findTreeTasks(some)).filter((task) => tenant === undefined || task.tenant === tenant);
  const found = await read([...new Set(ids)]);
  const tasks = found.filter(({ parent, step }) => parent !== undefined || step !== undefined);
  const above = [...new Set(tasks.flatMap(({ path }) => path))];
  const names = new Map((await read(above)).map((task) => [task.id, ownName(task)]));
  return new Map(
    tasks.map((task) => [task.id, joinPath([...task.path.map((id) => names.get(id) ?? OMITTED), ownName(task)])]),
  );
}

/** Adds `path` to the items whose task has one. `taskOf` returns undefined for items that need no lookup. */
export async function withPaths<Item extends object>(
  store: Store,
  items: readonly Item[],
  taskOf: (item: Item) => string | undefined,
  tenant?: string,
): Promise<(Item & { readonly path?: string })[]> {
  const paths = await readPaths(
    store,
    items.flatMap((item) => taskOf(item) ?? []),
    tenant,
  );
  return items.map((item) => {
    const path = paths.get(taskOf(item) ?? '');
    return path === undefined ? item : { ...item, path };
  });
}

/** withPaths() for task records. It reads nothing if none of them has a path. */
export const tasksWithPaths = (store: Store, tasks: readonly Task[], tenant?: string): Promise<Task[]> =>
  withPaths(
    store,
    tasks,
    ({ id, parent, step }) => (parent === undefined && step === undefined ? undefined : id),
    tenant,
  );
