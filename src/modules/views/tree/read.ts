// Reads the tree of a task, for `client.tree()`, `muster task tree` and the HTTP API.

import type { Amounts } from '../../../core/policies/budgets/contract.js';
import { addAmounts } from '../../../core/policies/costs/rules.js';
import type { TaskLookup, TreeCursor, TreeTask } from '../../../core/queue/task/lookup.js';
import type { CoreReader } from '../../../core/stores.js';
import type { TaskListing } from '../../../core/tasks/queries/store.js';
import { findRoot } from '../../../core/tasks/views/list.js';
import { assemble } from './assemble.js';
import type { TaskTree, TreeNode } from './contract.js';
import { folding, isFailure } from './fold.js';

type Tasks = TaskListing & TaskLookup;

const MAX_TASKS = 100_000;
const PAGE = 5000;
/** Reading an error also reads the task's input, which may be large. */
const MAX_ERRORS = 50;

/** The whole tree that contains this task or run, or undefined if there is none. The read is not atomic. */
export async function readTaskTree(
  stores: Pick<CoreReader, 'tasks' | 'costs' | 'now'>,
  given: string,
  { fold }: { readonly fold: boolean },
): Promise<TaskTree | undefined> {
  const id = (await stores.tasks.survivorOf(given)) ?? given;
  const root = await findRoot(stores.tasks, id);
  const [{ tasks, isTruncated }, rows] = await Promise.all([
    readMembers(stores.tasks, root),
    stores.costs.ofRoot(root),
  ]);
  if (tasks.length === 0) return undefined;
  if (id.includes('.') && !isTruncated && !tasks.some((task) => task.id === id)) return undefined;
  const costs = new Map<string, Amounts>();
  for (const { task, used } of rows) costs.set(task, addAmounts(costs.get(task) ?? {}, used));
  const tree = assemble({ root, tasks, costs, nowMs: await stores.now() }, fold ? folding(id) : undefined);
  return { ...tree, nodes: await withErrors(stores.tasks, tree.nodes), ...(isTruncated && { truncated: true }) };
}

/** At most 100,000 tasks. */
export async function readMembers(
  store: Tasks,
  root: string,
  { withDetails = false } = {},
): Promise<{ tasks: TreeTask[]; isTruncated: boolean }> {
  const tasks: TreeTask[] = [];
  let from: TreeCursor | undefined;
  do {
    const page = await store.treeTasks(root, { limit: PAGE, from, withDetails });
    tasks.push(...page.tasks);
    from = page.next;
  } while (from !== undefined && tasks.length <= MAX_TASKS);
  return { tasks: tasks.slice(0, MAX_TASKS), isTruncated: tasks.length > MAX_TASKS };
}

async function withErrors(store: Tasks, nodes: readonly TreeNode[]): Promise<TreeNode[]> {
  const failed = nodes.filter(isFailure).slice(0, MAX_ERRORS);
  const errors = new Map(await Promise.all(failed.map(async ({ id }) => [id, (await store.find(id))?.error] as const)));
  return nodes.map((node) => {
    const error = errors.get(node.id);
    return error === undefined ? node : { ...node, error: { code: error.code, message: error.message } };
  });
}
