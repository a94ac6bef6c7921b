// The stage of a walk that visits tasks, tree by tree.
//
// A tree that has only the tenant's tasks is deleted. In any other, the tenant's tasks are blanked: the run counts them,
// and a handler that runs again finds its subtasks by their ids, and would otherwise submit them again.
import { waitForAll } from '../../../../base/async/wait-for-all.js';
import { errorRecord } from '../../../../base/errors/record.js';
import { inBatches } from '../../../../base/in-batches.js';
import { readJson } from '../../../../base/json/parse.js';
import { splitTaskId } from '../../../../base/names.js';
import { partitionOf } from '../../../../base/partitions.js';
import { OutputGone } from '../../../../core/data/output/errors.js';
import { readLogs } from '../../../../core/data/output/logs/read.js';
import { readStream } from '../../../../core/data/output/stream.js';
import { TaskNotFound } from '../../../../core/queue/task/errors.js';
import { rootOfTask } from '../../../../core/queue/task/lineage.js';
import { ARTIFACT } from '../../../../core/queue/task/rules/reserved-keys.js';
import { isFinal, type Task } from '../../../../core/tasks/contract.js';
import { deleteHistory, historyLines, refsIn, visitBlobs, withBlobs } from './belongings.js';
import { notificationOf, notificationPages } from './stop.js';
import { type TenantVisit, taskPages, type Visit } from './visit.js';

/** Whether a task may be erased now. */
export type IsSettled = (task: Task) => boolean;

export interface Tree {
  readonly root: string;
  /** The ids of the tenant's tasks, and of the others. */
  readonly own: readonly string[];
  readonly others: readonly string[];
  readonly isSettled: boolean;
  /** A task of another tenant is unfinished. */
  readonly isInUse: boolean;
  /** Blobs to which work outside the tree refers. */
  readonly spared?: ReadonlySet<string>;
}

const CONCURRENT_TREES = 20;
const MAX_REMEMBERED = 10_000;

export async function visitTrees(visit: TenantVisit, isSettled: IsSettled): Promise<void> {
  // A tree is visited with the first of its tasks by id. So no list of visited trees is needed, and this is only a cache.
  const firsts = new Map<string, Promise<string>>();
  const visitAt = async (task: Task): Promise<void> => {
    const root = rootOfTask(task);
    // Another program may publish a standalone task whose id looks like that of a task of a run.
    const isApart =
      task.key !== '' && task.root === undefined && (await visit.instance.ports.tasks.findRun(root)) === undefined;
    if (!isApart && firsts.has(root) && (await firsts.get(root)) !== task.id) return;
    const reading = readTree(visit, task, isSettled, isApart);
    if (firsts.size >= MAX_REMEMBERED) firsts.clear();
    const first = reading.then(({ own }) => own[0]!);
    if (!isApart) firsts.set(root, first);
    if ((await first) === task.id) await visitTree(visit, await reading);
  };
  for await (const page of taskPages(visit.instance, { outline: true })) {
    const own = page.filter(({ tenant }) => tenant === visit.tenant);
    for (const some of inBatches(own, visit.purpose === 'export' ? 1 : CONCURRENT_TREES))
      await waitForAll(some.map(visitAt));
  }
}

async function readTree(visit: TenantVisit, task: Task, isSettled: IsSettled, isApart: boolean): Promise<Tree> {
  const root = isApart ? task.id : rootOfTask(task);
  const [own, others] = [new Set([task.id]), [] as string[]];
  const tree = { isSettled: isSettled(task), isInUse: false };
  for await (const page of isApart ? [] : taskPages(visit.instance, { root, outline: true }))
    for (const member of page)
      if (member.tenant === visit.tenant) {
        own.add(member.id);
        tree.isSettled &&= isSettled(member);
      } else {
        others.push(member.id);
        tree.isInUse ||= !isFinal(member.status);
      }
  return { ...tree, root, own: [...own].sort(), others };
}

export async function visitTree(visit: Visit, tree: Tree): Promise<void> {
  const { root, own } = tree;
  if (visit.purpose === 'erase' && !tree.isSettled) return;
  const runs = await wholeRuns(visit, own);
  const isShared = tree.others.length > 0 || runs.isPartial || (await otherReader(visit, own)) !== undefined;
  const isOwn = isShared ? await ownBlobs(visit, tree) : () => true;
  await visitBlobs(visit, [root, ...own], (blob, list) => isOwn(blob, list) && !tree.spared?.has(blob));
  await visit.found('tasks', {
    count: own.length,
    async *lines() {
      for (const id of own) yield* withBlobs(visit, [root, id], taskLines(visit, id));
    },
    async erase() {
      for (const ids of inBatches(own, CONCURRENT_TREES))
        await waitForAll(ids.map((id) => deleteHistory(visit.instance, id)));
      await (isShared ? blankTasks(visit, tree, runs.whole) : deleteTree(visit, root, own));
    },
  });
}

const runOf = (id: string): string => splitTaskId(id).run;

/** The runs of several tasks that have no task besides these. `isPartial`: some other run has one of these too. */
export async function wholeRuns({ instance }: Pick<Visit, 'instance'>, tasks: readonly string[]) {
  const sizes = new Map<string, number>();
  for (const id of tasks) if (runOf(id) !== id) sizes.set(runOf(id), (sizes.get(runOf(id)) ?? 0) + 1);
  // A standalone task has the id of its run, which gains tasks such as its compensation.
  for (const id of tasks) if (sizes.has(id)) sizes.set(id, sizes.get(id)! + 1);
  const runs = { whole: [] as string[], isPartial: false };
  for (const [id, size] of sizes) {
    const run = await instance.ports.tasks.findRun(id);
    if (run === undefined) continue;
    // An interrupted erasure has deleted a part of the run, so its total does not tell.
    if (run.total === size || (await instance.ports.tasks.runTasks(id)).length === size) runs.whole.push(id);
    else runs.isPartial = true;
  }
  return runs;
}

/** An unfinished task of another owner that reads the results of these tasks. */
export async function otherReader(
  { instance, data, owns }: Visit,
  tasks: readonly string[],
): Promise<string | undefined> {
  const runs = [...new Set(tasks.map(runOf))];
  for (const [partition, store] of data.entries())
    for (const id of await store.readers(runs.filter((run) => partitionOf(run) === partition))) {
      const reader = await instance.ports.tasks.find(id);
      if (reader !== undefined && !isFinal(reader.status) && !(await owns.task(id))) return id;
    }
  return undefined;
}

/**
 * The blobs of a shared tree are listed together. The tenant's are those that its tasks refer to, and those under the ids
 * of its tasks. One that a task of another tenant refers to stays, since that task needs it.
 */
async function ownBlobs(visit: Visit, { root, own, others, isInUse }: Tree) {
  const blobsOf = async (tasks: readonly string[]): Promise<Set<string>> => {
    const blobs = new Set<string>();
    for (const id of tasks)
      for await (const line of recordLines(visit, id)) for (const { blob } of refsIn(line)) blobs.add(blob);
    return blobs;
  };
  if (visit.purpose === 'export' || (await visit.instance.ports.blobIndex.location()) === undefined) return () => false;
  const [referred, needed] = [await blobsOf(own), await blobsOf(others)];
  // A running task of another tenant may have written a blob that nothing refers to yet.
  const ownsRootList = own.includes(root) && !isInUse;
  return (blob: string, list: string) => !needed.has(blob) && (list !== root || ownsRootList || referred.has(blob));
}

async function deleteTree({ instance: { ports }, data }: Visit, root: string, tasks: readonly string[]): Promise<void> {
  await ports.charges?.forgetBudget(root);
  for (const [partition, store] of data.entries()) {
    await store.deleteTree(root, inPartition(tasks, partition));
    // Afterwards, so that a tree that is archived in between is not missed.
    await ports.archives?.[partition]?.erase(root);
  }
}

async function blankTasks({ instance, data }: Visit, { root, own }: Tree, runs: readonly string[]): Promise<void> {
  for (const [partition, store] of data.entries()) {
    const tasks = inPartition(own, partition);
    if (tasks.length === 0) continue;
    // Otherwise the walk is repeated, and finds the tree again.
    if ((await instance.ports.archives?.[partition]?.withdraw(root)) !== false)
      await store.blank(root, tasks, inPartition(runs, partition));
  }
}

const inPartition = (ids: readonly string[], partition: number): string[] =>
  ids.filter((id) => partitionOf(id) === partition);

/** The lines that may refer to blobs. */
export async function* recordLines({ instance, data }: Visit, id: string): AsyncGenerator<object> {
  const { tasks, archives } = instance.ports;
  const [task, log, handoffs] = await Promise.all([tasks.find(id), tasks.log(id), tasks.handoffs(id)]);
  if (task === undefined) return;
  const { attempts = [], acts } = Object.groupBy(log, (entry) => ('act' in entry ? 'acts' : 'attempts'));
  yield { kind: 'task', task, attempts, acts, handoffs };
  const effects = (await archives?.[partitionOf(id)]?.effects(id)) ?? (await data[partitionOf(id)]!.effects(id));
  for (const [key, text] of Object.entries(effects)) {
    // '@' precedes the reference to a large value.
    const read = readJson(text.replace(/^@/, ''));
    const value = 'value' in read ? read.value : text;
    if (key.startsWith(ARTIFACT)) yield { kind: 'artifact', task: id, artifact: value };
    else yield { kind: 'effect', task: id, key, [text.startsWith('@') ? 'value_blob' : 'value']: value };
  }
  yield* historyLines(instance, id);
}

async function* taskLines(visit: Visit, id: string): AsyncGenerator<object> {
  yield* recordLines(visit, id);
  try {
    for await (const line of readLogs(visit.instance, id, { follow: false })) yield { kind: 'log', task: id, line };
    for await (const chunk of readStream(visit.instance, id, { follow: false }))
      if (chunk.type === 'chunk') yield { kind: 'chunk', task: id, chunk };
  } catch (error) {
    // Their retention has ended.
    if (![TaskNotFound.code, OutputGone.code].includes(errorRecord(error).code)) throw error;
  }
}

/** Resolves to false if some must wait. */
export async function visitNotifications(visit: Visit, isSettled: IsSettled): Promise<boolean> {
  let isWhole = true;
  for await (const page of notificationPages(visit))
    for (const task of page) {
      if (visit.purpose === 'erase' && !isSettled(task)) isWhole = false;
      else
        await visit.found('notifications', {
          count: 1,
          async *lines() {
            const { event, at, items } = notificationOf(task);
            yield { kind: 'notification', event, at, items: (await visit.owns.divide(items)).own };
          },
          // PostgreSQL has the submission of a task whose capability no agent offers.
          erase: () => deleteHistory(visit.instance, task.id).then(() => deleteTree(visit, task.id, [task.id])),
        });
    }
  return isWhole;
}

/** Rows of the archive that no list shows: their tree was replayed and then lost, or deleted while it was being archived. */
export async function visitStaleRows({ instance, tenant, found, problem }: TenantVisit): Promise<void> {
  for (const archive of instance.ports.archives ?? [])
    for await (const { root, tasks } of archive.treesOf(tenant)) {
      if ((await instance.ports.tasks.treeTasks(root, { limit: 1 })).tasks.length > 0) continue;
      if (await archive.hasOnly(root, tenant)) await found('tasks', { count: tasks, erase: () => archive.erase(root) });
      else
        problem({
          what: `The archive has an outdated copy of the tree '${root}', which also has tasks of another tenant`,
          next: "Delete it with 'muster purge', or wait until its retention ends",
        });
    }
}
