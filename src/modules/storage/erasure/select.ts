// Finds the trees of an erasure, and refuses it unless each is whole and finished.
import { splitTaskId } from '../../../base/names.js';
import { tasksWithLetters } from '../../../core/queue/dead-letters/store.js';
import { rootOfTask } from '../../../core/queue/task/lineage.js';
import { isFinal, type Labels, type Task } from '../../../core/tasks/contract.js';
import { isOver } from '../../../core/workflows/histories/rules.js';
import { refsIn } from '../../tenancy/tenants/data/belongings.js';
import { otherReader, recordLines } from '../../tenancy/tenants/data/trees.js';
import { taskPages, type Visit } from '../../tenancy/tenants/data/visit.js';
import type { Selection } from './contract.js';
import { NotErasable } from './errors.js';

/** Throws NOT_ERASABLE for a part of a tree, whose other tasks hold copies of its input and result. */
export async function selectRoots(visit: Visit, { id, labels }: Selection): Promise<string[]> {
  if (id === undefined) return rootsWith(visit, labels!);
  const { tasks, workflows } = visit.instance.ports;
  const member = (await tasks.find(id)) ?? (await tasks.page({ run: id, outline: true, limit: 1 })).tasks[0];
  // A workflow that createWorkflow() has made has a history, but no task.
  const history = member === undefined ? await workflows.find(id) : undefined;
  if (history !== undefined && !history.hasTask && !isOver(history.status))
    throw NotErasable(`the workflow '${id}' is ${history.status}`, 'repeat this when it has ended');
  const root = member === undefined ? id : await rootOf(visit, member);
  if (root === id) return [id];
  throw NotErasable(`'${id}' is only a part of the tree '${root}'`, `erase all of it with 'muster erase ${root}'`);
}

/** Another program may publish a standalone task whose id looks like that of a task of a run. */
async function rootOf({ instance }: Visit, task: Task): Promise<string> {
  const isApart =
    task.key !== '' && task.root === undefined && (await instance.ports.tasks.findRun(task.run)) === undefined;
  return isApart ? task.id : rootOfTask(task);
}

async function rootsWith(visit: Visit, labels: Labels): Promise<string[]> {
  const [tops, below] = [new Set<string>(), new Set<string>()];
  for await (const page of taskPages(visit.instance, { labels, outline: true }))
    for (const task of page) (task.parent === undefined ? tops : below).add(await rootOf(visit, task));
  // The rest of such a tree may be about other subjects, such as a batch with a subtask for each customer.
  for (const root of below.difference(tops))
    if ((await tasksOf(visit, root)).some(({ parent }) => parent === undefined))
      throw NotErasable(
        `only subtasks of the tree '${root}' have these labels`,
        `erase all of that tree with 'muster erase ${root}', or wait until its retention ends, and repeat this`,
      );
  return [...tops.union(below)];
}

/** Throws NOT_ERASABLE if a task of a tree that these labels have selected is about another subject. */
export function requireOneSubject(root: string, tasks: readonly Task[], labels: Labels): void {
  for (const task of tasks)
    for (const [name, value] of Object.entries(labels))
      if ((task.labels?.[name] ?? value) !== value)
        throw NotErasable(
          `the tree '${root}' also has the task '${task.id}', whose label '${name}' has another value`,
          `erase all of that tree with 'muster erase ${root}', or wait until its retention ends, and repeat this`,
        );
}

/** Those of the root's own run come last, so that an interrupted erasure finds the tree again. */
export async function tasksOf({ instance }: Visit, root: string): Promise<Task[]> {
  if (splitTaskId(root).run !== root)
    return [await instance.ports.tasks.find(root)].filter((task) => task !== undefined);
  const tasks = (await Array.fromAsync(taskPages(instance, { root, outline: true }))).flat();
  return tasks.sort((one, other) => Number(one.run === root) - Number(other.run === root));
}

/** Throws NOT_ERASABLE if code may still run for these tasks of a tree, or read their results. */
export async function requireFinished(visit: Visit, root: string, tasks: readonly Task[]): Promise<void> {
  for (const { id, status } of tasks) {
    if (!isFinal(status))
      throw NotErasable(
        `the tree '${root}' is unfinished: its task '${id}' is ${status}`,
        `wait until it ends, or stop it with 'muster task cancel ${id}', and repeat this`,
      );
    if (status !== 'completed' && (await visit.instance.ports.tasks.isStopping(id)))
      throw NotErasable(`the handler of '${id}' may still be running`, 'repeat this when its grace period has ended');
  }
  const reader = await otherReader(
    visit,
    tasks.map(({ id }) => id),
  );
  if (reader !== undefined)
    throw NotErasable(
      `the unfinished task '${reader}' reads results of the tree '${root}'`,
      `wait until it ends, or stop it with 'muster task cancel ${reader}', and repeat this`,
    );
}

/** The blobs of a tree to which other work refers. Retention deletes them once nothing does. */
export async function sharedBlobs(visit: Visit, root: string, own: readonly string[]): Promise<Set<string>> {
  const { instance, data, owns } = visit;
  const { tasks, letters, schedules } = instance.ports;
  const stored = new Set(await data[0].blobs(splitTaskId(root).run));
  if (stored.size === 0) return stored;
  const referred = new Set(Array.from(refsIn(await schedules.list()), ({ blob }) => blob));
  const addRefsOf = async (id: string, kind?: string): Promise<void> => {
    for await (const line of recordLines(visit, id))
      if (kind === undefined || Object(line).kind === kind) for (const { blob } of refsIn(line)) referred.add(blob);
  };
  const others: string[] = [];
  for (const store of data) for (const id of await store.referrers(root)) if (!(await owns.task(id))) others.push(id);
  for (const id of others) await addRefsOf(id);
  // A task that has only its dead letter left may need any artifact for its replay.
  const expired = new Set(others.length === 0 ? [] : await tasks.missing(others));
  if (expired.size > 0 && !expired.isDisjointFrom(await tasksWithLetters(letters)))
    for (const id of own) await addRefsOf(id, 'artifact');
  return stored.intersection(referred);
}
