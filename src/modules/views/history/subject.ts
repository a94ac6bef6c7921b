// Finds the work whose history a query asks for, as far as the caller may see it.

import { inBatches } from '../../../base/in-batches.js';
import { splitTaskId, TASK_ID_PATTERN } from '../../../base/names.js';
import type { Role, Scope } from '../../../core/access/contract.js';
import { mayAccess } from '../../../core/permissions.js';
import type { DeadLetter } from '../../../core/queue/dead-letters/contract.js';
import type { Refusal } from '../../../core/queue/dead-letters/store.js';
import { readLabels } from '../../../core/queue/task/labels.js';
import { rootOfTask } from '../../../core/queue/task/lineage.js';
import type { TreeTask } from '../../../core/queue/task/lookup.js';
import type { CoreReader } from '../../../core/stores.js';
import { findRefusal } from '../../../core/tasks/refusals.js';
import { covers, findInScope, idsInScope } from '../../../core/tasks/scope.js';
import { resolveSourceId } from '../../../core/tasks/source-id.js';
import { findRoot, findTasks } from '../../../core/tasks/views/list.js';
import { selectLetters } from '../../dead-letters/find.js';
import { readMembers } from '../tree/read.js';
import type { HistoryQuery } from './contract.js';

export type Stores = CoreReader & { readonly scope?: Scope | undefined; readonly role?: Role | undefined };

export interface Subject {
  /** At most the limit of the query. */
  readonly tasks: readonly TreeTask[];
  readonly refusals: readonly (Pick<Refusal, 'letter' | 'diedAt' | 'error'> & { readonly id?: string | undefined })[];
  readonly isTruncated: boolean;
}

const TREES_PER_READ = 20;

export const hasDied = ({ status, reason }: TreeTask): boolean =>
  status === 'dead' && reason?.startsWith('dependency_') !== true;

/** The id of a task or run always means that work. Any other word may be a source id. */
export async function findById(stores: Stores, word: string, query: HistoryQuery): Promise<Subject | undefined> {
  const { scope } = stores;
  const { tenant, limit } = query;
  const isId = TASK_ID_PATTERN.test(word);
  let id: string | undefined = isId ? ((await stores.tasks.survivorOf(word)) ?? word) : undefined;
  let tasks = await tasksBelow(stores, id, tenant);
  if (tasks.length === 0) {
    id = await resolveSourceId(stores.tasks, word, { scope, tenant });
    tasks = await tasksBelow(stores, id, tenant);
  }
  if (tasks.length > 0) return { ...mostRelevant(tasks, new Set([id!]), limit), refusals: [] };
  const refusal = isId ? await findRefusal(stores.letters, word, scope) : undefined;
  const isWanted = refusal !== undefined && refusal.tenant === (tenant ?? refusal.tenant);
  return isWanted ? { tasks, refusals: [{ ...refusal, id: word }], isTruncated: false } : undefined;
}

/** The task or run and its descendants. */
async function tasksBelow(stores: Stores, id: string | undefined, tenant: string | undefined): Promise<TreeTask[]> {
  if (id === undefined) return [];
  const isNamed = (other: string): boolean => other === id || splitTaskId(other).run === id;
  const members = await membersOf(stores, await findRoot(stores.tasks, id), tenant);
  return members.filter((task) => isNamed(task.id) || task.path.some(isNamed));
}

/** Every whole run or tree in which a task, or the run itself, has the labels. The newest come first. */
export async function findByLabels(stores: Stores, { label, since, tenant, limit }: HistoryQuery): Promise<Subject> {
  const { scope = {} } = stores;
  const filter = { labels: readLabels(label), since: since === undefined ? undefined : Date.parse(since) };
  const mayReadLetters = await mayAccess(stores, 'deadLetters');
  const labeled = new Set<string>();
  const roots = new Set<string>();
  const letters: DeadLetter[] = [];
  let hasMore = false;
  for (const owner of tenant === undefined ? (scope.tenants ?? [undefined]) : [tenant]) {
    const own = { ...filter, tenant: owner };
    const found = await findTasks(stores.tasks, { ...own, outline: true, limit: limit + 1 });
    const allowed =
      stores.scope &&
      (await findInScope(
        stores.tasks,
        scope,
        found.map(({ id }) => id),
      ));
    for (const task of found.filter(({ id }) => allowed?.has(id) ?? true)) {
      labeled.add(task.id);
      roots.add(rootOfTask(task));
    }
    // A run may have each of several labels from another task.
    const isMixable = Object.keys(filter.labels).length > 1 && scope.capabilities === undefined;
    const { runs = [] } = isMixable ? await stores.tasks.runs({ ...own, roots: true, limit: limit + 1 }) : {};
    for (const { run } of runs) roots.add(run.id);
    if (mayReadLetters) letters.push(...(await selectLetters(stores, { ...own, unreadable: true }, limit + 1)));
    hasMore ||= found.length > limit;
  }
  let tasks: TreeTask[] = [];
  for (const some of inBatches([...roots], TREES_PER_READ)) {
    if (tasks.length > limit) break;
    tasks = tasks.concat(...(await Promise.all(some.map((root) => membersOf(stores, root, tenant)))));
  }
  const refusals = letters
    .filter((letter) => covers(scope, letter.tenant, letter.capability))
    .map(({ id, died_at, error, published_as }) => ({
      letter: id,
      diedAt: Date.parse(died_at),
      error,
      id: published_as?.id,
    }));
  const chosen = mostRelevant(tasks, labeled, limit);
  const isTruncated = chosen.isTruncated || hasMore || letters.length > limit;
  return { tasks: chosen.tasks, refusals: refusals.slice(0, limit), isTruncated };
}

async function membersOf({ tasks: store, scope }: Stores, root: string, tenant: string | undefined) {
  const { tasks } = await readMembers(store, root);
  const allowed = scope && (await idsInScope(store, scope, tasks));
  return tasks.filter((task) => (allowed?.has(task.id) ?? true) && task.tenant === (tenant ?? task.tenant));
}

/** If the tasks are too many, the named ones are kept first, and then those that have met trouble. */
function mostRelevant(tasks: TreeTask[], named: ReadonlySet<string>, limit: number): Omit<Subject, 'refusals'> {
  if (tasks.length <= limit) return { tasks, isTruncated: false };
  const trouble = (task: TreeTask): number => {
    if (hasDied(task)) return 0;
    if (task.attempt > 1) return 1;
    return task.status === 'completed' ? 3 : 2;
  };
  const sorted = tasks.toSorted((a, b) => Number(named.has(b.id)) - Number(named.has(a.id)) || trouble(a) - trouble(b));
  return { tasks: sorted.slice(0, limit), isTruncated: true };
}
