// The task store, with the archived tasks.

import { splitTaskId } from '../../../base/names.js';
import { overlay } from '../../../base/overlay.js';
import type { StoredHandoff, TaskCursor } from '../../../core/queue/task/lookup.js';
import type { TaskStore } from '../../../core/stores.js';
import { isFinal, type Task, type TaskOutcome } from '../../../core/tasks/contract.js';
import type { Observed } from '../../../core/tasks/effects/store.js';
import { runOfOne, toHandoffs, toPastAttempts, toTaskLog } from '../../../core/tasks/queries/records.js';
import type { PageFilter, TaskCount, TaskPage } from '../../../core/tasks/queries/store.js';
import { answerKeysIn, QUESTION } from '../../../core/tasks/rules/approvals.js';
import type { ArchiveAccess } from './access.js';
import type { ArchiveLists } from './lists.js';
import type { TaskLine } from './record.js';
import { type ArchivedTree, fieldsOf, outlineOf, PageBuilder, treeTaskOf, wholeOf } from './tree.js';

type ReadById = 'find' | 'body' | 'history' | 'log' | 'handoffs' | 'effects' | 'answerKeys' | 'dependencies';
type Answer<Name extends ReadById> = Awaited<ReturnType<TaskStore[Name]>>;

const isDefined = (found: unknown): boolean => found !== undefined;
const isKnown = ({ outcome }: { readonly outcome: string }): boolean => outcome !== 'unknown';
const hasItems = (found: readonly unknown[]): boolean => found.length > 0;
/** A read of several keys may have overlapped the deletion of a finished tree. */
const never = (): boolean => false;

export function withArchivedTasks(live: TaskStore, access: ArchiveAccess, lists: ArchiveLists): TaskStore {
  const store: TaskStore = overlay(live, {
    ...readsOfTasks(live, access),
    ...readsOfRuns(live, access),
    ...changes(live, access),
    runs: (filter, from) => lists.runs(live, filter, from),
    page: (filter, from) => {
      const id = filter.run ?? filter.root;
      if (id === undefined) return lists.page(live, store, filter, from);
      const archived = (tree: ArchivedTree) => pageOf(tree, filter, from);
      return access.read(id, { live: () => live.page(filter, from), isSure: never, archived });
    },
    list: (filter) => lists.list(live, filter, 'list'),
    outlines: (filter) => lists.list(live, filter, 'outlines'),
  });
  return store;
}

function readsOfTasks(live: TaskStore, access: ArchiveAccess): Partial<TaskStore> {
  const one = <T>(
    id: string,
    read: () => Promise<T>,
    isSure: (found: T) => boolean,
    archived: (task: TaskLine, tree: ArchivedTree, now: number) => T | undefined,
  ): Promise<T> =>
    access.read(id, {
      live: read,
      isSure,
      archived: (tree, { now }) => {
        const task = tree.task(id);
        return task && archived(task, tree, now);
      },
    });
  /** For a read whose only argument is the id of a task. */
  const byId =
    <Name extends ReadById>(
      name: Name,
      isSure: (found: Answer<Name>) => boolean,
      archived: (task: TaskLine, tree: ArchivedTree) => Answer<Name> | undefined,
    ) =>
    (id: string) =>
      one(id, () => live[name](id) as Promise<Answer<Name>>, isSure, archived);
  /** The archived ones among the tasks that Redis does not have. */
  const archivedOf = async (ids: readonly string[]): Promise<Map<string, TaskLine>> => {
    const trees = await access.treesOf(ids);
    return new Map(ids.flatMap((id, i) => trees[i]?.task(id) ?? []).map((task) => [task.id, task]));
  };

  return {
    find: byId('find', (task) => task !== undefined && !isFinal(task.status), wholeOf),
    body: byId('body', isDefined, ({ body }) => body),
    history: byId('history', hasItems, ({ history }) => history && toPastAttempts(history)),
    log: byId('log', hasItems, ({ history }) => history && toTaskLog(history)),
    handoffs: byId('handoffs', hasItems, handoffsOf),
    effects: byId('effects', never, ({ once = {} }) => new Map(Object.entries(once))),
    answerKeys: byId('answerKeys', hasItems, ({ once = {} }) => answerKeysIn(Object.keys(once))),
    dependencies: byId('dependencies', (found) => hasItems(Object.keys(found)), dependenciesOf),
    question: (id, approval) =>
      one(
        id,
        () => live.question(id, approval),
        isDefined,
        ({ once }) => parsed<string>(once?.[QUESTION + approval]),
      ),
    token: (id, holder, state, begun) =>
      state !== 'completed'
        ? live.token(id, holder, state, begun)
        : one(
            id,
            () => live.token(id, holder, state, begun),
            isDefined,
            ({ fields }) => (fields.state === state && fields.holder === holder ? Number(fields.token) : undefined),
          ),
    observe: (observation) =>
      one(
        observation.id,
        () => live.observe(observation),
        isKnown,
        (task, _, now) =>
          observation.token === undefined ? observedOf(task, observation.keys, now) : { outcome: 'stale' },
      ),
    // A message may outlast its task's time in Redis, as when the task was cancelled behind a backlog.
    claim: (request) =>
      one(
        request.id,
        () => live.claim(request),
        isKnown,
        ({ fields }) => ({
          outcome: 'obsolete' as const,
          state: fields.state!,
        }),
      ),
    // These change nothing about a finished task.
    cancel: (id, how) =>
      one(
        id,
        () => live.cancel(id, how),
        isKnown,
        ({ fields }) => ({
          outcome: 'already_final' as const,
          state: fields.state!,
          capability: fields.capability!,
          released: { outcome: 'settled' as const, ready: [], ended: [], more: false },
        }),
      ),
    setPriority: (id, priority, by) =>
      one(
        id,
        () => live.setPriority(id, priority, by),
        isKnown,
        ({ fields }) => ({ outcome: 'refused' as const, state: fields.state! }),
      ),
    findTreeTasks: (ids, withDetails) =>
      access.stable(async () => {
        const found = await live.findTreeTasks(ids, withDetails);
        if (found.length === ids.length) return found;
        const known = new Map(found.map((task) => [task.id, task]));
        const others = await archivedOf(ids.filter((id) => !known.has(id)));
        return ids.flatMap((id) => known.get(id) ?? (others.has(id) ? treeTaskOf(others.get(id)!, withDetails) : []));
      }),
    covered: (root, ids) =>
      access.read(root, {
        live: () => live.covered(root, ids),
        isSure: hasItems,
        archived: (tree) => ids.flatMap((id) => tree.task(id)?.covered ?? []),
      }),
    missing: (ids) =>
      access.stable(async () => {
        const missing = await live.missing(ids);
        const archived = await archivedOf(missing);
        return missing.filter((id) => !archived.has(id));
      }),
    taskTimes: (ids, reader) =>
      access.stable(async () => {
        let times = await live.taskTimes(ids, reader);
        const archived = await archivedOf(ids.filter((_, i) => times[i] === undefined));
        if (reader !== undefined && archived.size > 0) {
          // They must now be kept as long as the reader.
          for (const id of archived.keys()) await access.restore(id);
          times = await live.taskTimes(ids, reader);
        }
        return ids.map((id, i) => times[i] ?? timesOf(archived.get(id)));
      }),
  };
}

function readsOfRuns(live: TaskStore, access: ArchiveAccess): Partial<TaskStore> {
  const tasksOf = (tree: ArchivedTree, id: string): TaskLine[] | undefined => {
    const [run, task] = [tree.run(id), tree.task(id)];
    return run === undefined ? task && [task] : tree.tasksOf(run);
  };
  return {
    findRun: (id) =>
      access.read(id, {
        live: () => live.findRun(id),
        isSure: isDefined,
        archived: (tree) => {
          const [run, task] = [tree.run(id), tree.task(id)];
          return run === undefined ? task && runOfOne(outlineOf(task)) : tree.listed(run).run;
        },
      }),
    runTasks: (id) =>
      access.read(id, {
        live: () => live.runTasks(id),
        isSure: (ids) => ids.length > 1,
        archived: (tree) => tasksOf(tree, id)?.map((task) => task.id),
      }),
    readers: (id) =>
      access.read(id, {
        live: () => live.readers(id),
        isSure: hasItems,
        archived: (tree) => tree.run(id)?.readers?.filter((_, i) => i % 2 === 0),
      }),
    countTasks: (id) =>
      access.read(id, {
        live: () => live.countTasks(id),
        isSure: never,
        archived: (tree) => countsOf(tasksOf(tree, id)),
      }),
    watch: (id, watcher) =>
      access.read(id, {
        live: () => live.watch(id, watcher),
        isSure: (found) => found !== 'unknown',
        archived: (tree) => {
          const status = tree.run(id)?.fields?.state as 'completed' | 'failed' | undefined;
          return parsed<TaskOutcome>(tree.task(id)?.outcome) ?? (status && { run: id, status });
        },
      }),
    treeTasks: (root, query) =>
      access.read(root, {
        live: () => live.treeTasks(root, query),
        isSure: never,
        archived: (tree) => tree.treePage(root, query),
      }),
    runsInTree: (root, runs) =>
      access.read(root, {
        live: () => live.runsInTree(root, runs),
        isSure: (found) => runs.length === 0 || hasItems(found),
        archived: (tree) => runs.filter((run) => tree.run(run)?.indexes.includes(`tree:{${root}}`)),
      }),
  };
}

function changes(live: TaskStore, access: ArchiveAccess): Partial<TaskStore> {
  const of = <T extends { outcome: string }>(id: string, run: () => Promise<T>, isReplay = false): Promise<T> =>
    access.change(run, ({ outcome }) => (outcome === 'unknown' ? id : undefined), isReplay);
  return {
    submit: (...args) => access.change(() => live.submit(...args)),
    submitRun: (...args) => access.change(() => live.submitRun(...args)),
    redrive: (redrive) => of(redrive.id, () => live.redrive(redrive), true),
    resolve: (resolution) => of(resolution.id, () => live.resolve(resolution), true),
    retire: (id, workflow) => of(id, () => live.retire(id, workflow)),
    addAct: (id, act) => of(id, () => live.addAct(id, act)),
    oweReply: (id, request) => of(id, () => live.oweReply(id, request)),
    // A task that died while it waited for an approval can receive that before its replay.
    approve: (id, answer) => of(id, () => live.approve(id, answer)),
    markCancelled: (request) => of(request.id, () => live.markCancelled(request)),
    async forget(id, keys) {
      await live.forget(id, keys);
      if (await access.restore(id)) await live.forget(id, keys);
    },
  };
}

function pageOf(tree: ArchivedTree, filter: PageFilter, from: TaskCursor | undefined): TaskPage | undefined {
  const run = filter.run === undefined ? undefined : tree.run(filter.run);
  if (filter.run !== undefined && run === undefined) return undefined;
  const page = new PageBuilder(filter);
  // Within one run, a cursor has no time.
  return (
    page.add(tree.placed(run === undefined ? tree.record.runs : [{ ...run, at: '' }], from)) ?? { tasks: page.tasks }
  );
}

const parsed = <T>(json: string | undefined): T | undefined => (json === undefined ? undefined : JSON.parse(json));

const timesOf = (task: TaskLine | undefined) =>
  task && { submittedAt: Number(task.fields.submitted_at), finishedAt: Number(task.fields.finished_at) };

function dependenciesOf({ id, after = [] }: TaskLine, tree: ArchivedTree): Answer<'dependencies'> {
  const { run } = splitTaskId(id);
  const found = Object.create(null);
  for (const key of after.map((entry) => entry.slice(2))) {
    const outcome = tree.task(key === '' ? run : `${run}.${key}`)?.outcome;
    if (outcome !== undefined) found[key] = JSON.parse(outcome);
  }
  return found;
}

function handoffsOf({ handoffs = {} }: TaskLine): StoredHandoff[] {
  return toHandoffs(handoffs).map((one) => (one.answer === undefined ? { ...one, isExpired: true } : one));
}

function observedOf(task: TaskLine, keys: readonly string[] = [], now = 0): Observed {
  const { state, capability, attempt = 0, submitted_at, wake, lost_attempts = 0 } = fieldsOf(task);
  const { once = {} } = task;
  return {
    outcome: 'seen',
    now,
    state: state as 'completed' | 'dead' | 'cancelled',
    capability: capability!,
    attempt,
    submittedAt: submitted_at!,
    isWoken: String(wake) === 'due',
    ...(lost_attempts > 0 && { hasLostAgents: true }),
    values: keys.map((key) => (Object.hasOwn(once, key) && once[key]) || undefined),
  };
}

function countsOf(tasks: readonly TaskLine[] | undefined): TaskCount[] | undefined {
  const counts = new Map<string, TaskCount>();
  for (const { fields } of tasks ?? []) {
    const [capability, status] = [fields.capability!, fields.state as Task['status']];
    const name = `${capability} ${status}`;
    counts.set(name, { capability, status, tasks: (counts.get(name)?.tasks ?? 0) + 1 });
  }
  return tasks && [...counts.values()];
}
