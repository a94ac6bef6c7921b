// Which stored tasks lie within the scope of credentials.
//
// Invariant: a task is in a scope if the scope lists its tenant, and its capability or that of an ancestor. A list that
// the scope lacks allows everything.

import type { Scope } from '../access/contract.js';
import type { TaskLookup, TreeCursor, TreeTask } from '../queue/task/lookup.js';
import type { TaskListing } from './queries/store.js';

type Tasks = TaskListing & TaskLookup;

type Store = Pick<Tasks, 'findTreeTasks'>;

/** How many tasks are read at a time. */
const BATCH = 5000;

/** The ids of those tasks that are in the scope. */
export async function idsInScope(store: Store, scope: Scope, tasks: readonly TreeTask[]): Promise<Set<string>> {
  const { tenants, capabilities } = scope;
  const owned = tasks.filter(({ tenant }) => tenants === undefined || (tenant && tenants.includes(tenant)));
  const isListed = ({ capability }: TreeTask): boolean => capabilities?.includes(capability) ?? true;
  const above = new Set(owned.flatMap((task) => (isListed(task) ? [] : task.path)));
  const found = above.size === 0 ? [] : await store.findTreeTasks([...above]);
  const listed = new Set(found.filter(isListed).map(({ id }) => id));
  return new Set(owned.filter((task) => isListed(task) || task.path.some((id) => listed.has(id))).map(({ id }) => id));
}

/** Those of the ids that name a stored task in the scope. */
export async function findInScope(store: Store, scope: Scope, ids: readonly string[]): Promise<Set<string>> {
  return ids.length === 0 ? new Set() : idsInScope(store, scope, await store.findTreeTasks([...new Set(ids)]));
}

/** Whether the id names a task in the scope, a submission merged into one, or a run whose tasks are all in it. */
export async function isInScope(store: Tasks, scope: Scope, id: string): Promise<boolean> {
  const [own] = await store.findTreeTasks([id]);
  if (own !== undefined) return (await idsInScope(store, scope, [own])).size === 1;
  const ids = id.includes('.') ? [] : await store.runTasks(id);
  if (ids.length > 0) return areInScope(store, scope, ids);
  const survivor = await store.survivorOf(id);
  return survivor !== undefined && areInScope(store, scope, [survivor]);
}

/** Whether all of these tasks are stored and in the scope. */
export async function areInScope(store: Store, scope: Scope, ids: readonly string[]): Promise<boolean> {
  for (let at = 0; at < ids.length; at += BATCH) {
    const some = new Set(ids.slice(at, at + BATCH));
    if ((await findInScope(store, scope, [...some])).size < some.size) return false;
  }
  return true;
}

/** Whether the scope has every member of a tree that `isWanted` selects. */
export async function isTreeInScope(
  store: Tasks,
  scope: Scope,
  root: string,
  isWanted: (member: TreeTask) => boolean,
): Promise<boolean> {
  let from: TreeCursor | undefined;
  do {
    const page = await store.treeTasks(root, { limit: BATCH, from });
    const wanted = page.tasks.filter(isWanted);
    if ((await idsInScope(store, scope, wanted)).size < wanted.length) return false;
    from = page.next;
  } while (from !== undefined);
  return true;
}

/** Judges work that has no stored task, and so no ancestors. */
export function covers({ tenants, capabilities }: Scope, tenant: string | undefined, capability: string): boolean {
  return (tenants?.some((one) => one === tenant) ?? true) && (capabilities?.includes(capability) ?? true);
}
