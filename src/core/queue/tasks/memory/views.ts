// The queries of the in-memory task store, equivalent to redis/queries.ts. They are read-only and return copies.

import { joinTaskId } from '../../../../base/names.js';
import type { AttemptTrace } from '../../../spans.js';
import { releaseOfBreaker } from '../../breakers/rules.js';
import { LOCKS_PLACE } from '../../limits/uses.js';
import { chosenRelease, readTags } from '../../routes/names.js';
import type { Run, Task, TaskOutcome } from '../contract.js';
import {
  isNewer,
  isOfRoot,
  isWantedRun,
  isWantedTask,
  latestDeath,
  lineageFields,
  runOfOne,
  type StoredTask,
  sharedTenant,
  toRun,
  toRunningAttempt,
  toTask,
  toTreeDetails,
  toTreeTask,
} from '../records.js';
import type { QueuedTask } from '../rules/ahead.js';
import { aboutApprovals, QUESTION, RISK } from '../rules/approvals.js';
import { isConfirmed } from '../rules/outbox.js';
import { APPROVAL } from '../rules/reserved-keys.js';
import type { TaskStore } from '../store.js';
import {
  MAX_LINKS,
  PAGE_BYTES,
  type PagedTask,
  type PageFilter,
  type RunCursor,
  type RunFilter,
  type RunningAttempt,
  type RunPage,
  type TaskCursor,
  type TaskFilter,
  type TaskPage,
  type TreePage,
  type TreeQuery,
  type TreeTask,
  type TreeTaskDetails,
} from '../store-types.js';
import { openApprovals } from './approvals.js';
import { locksOf } from './locks.js';
import { earliest, type Index, type TaskModel, type TaskRecord } from './model.js';
import { runOf } from './moves.js';

type Answer<Method extends keyof TaskStore> = Awaited<ReturnType<TaskStore[Method]>>;

const CLASSES = [0, 1, 2, 3] as const;
const inOrder = (index: Index): string[] => earliest(index, Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY);

export function viewTask(model: TaskModel, record: TaskRecord): Task {
  const { task } = record;
  return toTask(task.id, {
    fields: fieldsOf(record),
    body: task.body,
    outcome: record.outcome ?? null,
    open: record.open,
    after: task.dependencies.map(({ key, rule }) => ({ task: key, on_failure: rule })),
    dueAt: model.timers.get(task.id),
    dispatchAt: model.ready[task.priority].get(task.id),
  });
}

export const viewRunningAttempt = (record: TaskRecord): RunningAttempt | undefined =>
  toRunningAttempt(record.task.id, { ...fieldsOf(record), token: record.token }, record.task.body);

export function viewAttemptTrace(model: TaskModel, id: string): AttemptTrace {
  const record = model.tasks.get(id);
  if (record === undefined) return { isReplay: false, dependencies: [] };
  const linked = record.task.dependencies.slice(0, MAX_LINKS);
  return {
    isReplay: latestDeath(fieldsOf(record)) !== undefined,
    dependencies: linked.flatMap(({ key }) => model.tasks.get(joinTaskId(record.run, key))?.span ?? []),
  };
}

/** The fields that the task's hash would have in Redis. */
function fieldsOf({ task, context, ...record }: TaskRecord): StoredTask['fields'] {
  const { deaths, progress } = record;
  return {
    state: record.state,
    capability: task.capability,
    priority: task.priority,
    max_attempts: task.maxAttempts,
    attempt: record.attempt,
    failed_attempts: record.failed,
    lost_attempts: record.lost,
    rate_limited: record.rateLimited,
    suspensions: record.suspensions,
    suspended_at: record.suspendedAt,
    submitted_at: record.submittedAt,
    traceparent: context.traceparent,
    limit: task.limit,
    locks: task.locks?.join('\n'),
    moved_from: record.movedFrom?.join(' '),
    submitted_priority: record.submittedPriority,
    tenant: task.tenant,
    risk: task.risk,
    order_key: task.orderKey,
    merged: record.merged,
    root: context.root === '' || context.root === record.run ? undefined : context.root,
    ...lineageFields(task.lineage),
    labels: task.lineage?.labels && { ...task.lineage.labels },
    untrusted: task.lineage?.untrusted && structuredClone(task.lineage.untrusted),
    defaults: task.defaults && Number(task.defaults === '0.3'),
    assigned_to: task.assignedTo,
    requires: task.requires,
    release: task.release,
    first_release: record.firstRelease,
    ran_on: record.ranOn,
    deadline_at: task.deadlineAt,
    reason: record.reason,
    deaths: deaths === 0 ? undefined : deaths,
    retired_by: record.retiredBy,
    holder: record.holder,
    progress: progress?.fraction,
    progress_note: progress?.note,
    error: record.error,
    tool_errors: record.toolErrors?.join('\n'),
    ready_at: record.readyAt,
    started_at: record.startedAt,
    finished_at: record.finishedAt,
    due_at: record.dueAt,
    resumes_at: record.waits?.until,
  };
}
export function viewRun(model: TaskModel, id: string): Run | undefined {
  const run = model.runs.get(id);
  if (run === undefined) {
    const only = model.tasks.get(id);
    return only === undefined ? undefined : runOfOne(viewTask(model, only));
  }
  const { state, total, done, failed, labels, budgeted, submittedAt: submitted_at, finishedAt: finished_at } = run;
  return toRun(id, { state, total, done, failed, labels: { ...labels }, budgeted, submitted_at, finished_at });
}

/** A task's entry in the approvals index, as the Redis scripts write it. */
const entryOf = ({ task, asksSince = 0 }: TaskRecord): string => `${String(asksSince).padStart(13, '0')} ${task.id}`;

export function waitingForApproval(
  model: TaskModel,
  limit: number,
  from = '',
  now = model.now,
  tenant?: string,
): Answer<'approvals'> {
  const asking = [...model.tasks.values()]
    .filter((record) => record.asksSince !== undefined && runOf(model, record)?.state !== 'open')
    .filter((record) =>
      record.state === 'blocked'
        ? record.open.size === 1 && record.open.has(APPROVAL)
        : openApprovals(record, now).length > 0,
    )
    .filter((record) => entryOf(record) > from && (tenant === undefined || record.task.tenant === tenant))
    .sort((a, b) => (entryOf(a) < entryOf(b) ? -1 : 1));
  const tasks = asking.slice(0, limit).map((record) => {
    const { task, run, asksSince, effects } = record;
    const approvals = openApprovals(record, now);
    const risks = approvals.length === 0 ? [task.risk] : approvals.map((key) => effects?.get(RISK + key));
    return {
      id: task.id,
      ...(task.tenant !== undefined && { tenant: task.tenant }),
      capability: task.capability,
      since: asksSince!,
      labels: { ...task.lineage?.labels, ...model.runs.get(run)?.labels },
      approvals,
      ...aboutApprovals(
        approvals,
        risks,
        approvals.map((key) => effects?.get(QUESTION + key)),
      ),
    };
  });
  return { tasks, ...(asking.length >= limit && { next: entryOf(asking[limit - 1]!) }) };
}

export function runTasks(model: TaskModel, id: string): string[] {
  const run = model.runs.get(id);
  if (run !== undefined) return run.members.map((key) => joinTaskId(id, key));
  return model.tasks.has(id) ? [id] : [];
}

export function listRuns(model: TaskModel, filter: RunFilter, from?: RunCursor): RunPage {
  const places = inOrder(model.submitted)
    .reverse()
    .map((run) => ({ run, at: String(model.submitted.get(run)) }));
  const isLeft = ({ run, at }: RunCursor): boolean =>
    from === undefined || Number(at) < Number(from.at) || (at === from.at && run < from.run);
  const { since = 0, until = Number.POSITIVE_INFINITY } = filter;
  const found = places.filter(isLeft).flatMap((place) => {
    if (Number(place.at) < since || Number(place.at) > until) return [];
    if (filter.roots === true && !isRoot(model, place.run)) return [];
    const run = viewRun(model, place.run)!;
    const capability = model.runs.has(place.run) ? undefined : model.tasks.get(place.run)!.task.capability;
    const tenants = runTasks(model, place.run).map((id) => model.tasks.get(id)?.task.tenant);
    const listed = { run, ...(capability !== undefined && { capability }), ...sharedTenant(tenants) };
    if ((filter.alone === false && capability !== undefined) || !isWantedRun(listed, filter)) return [];
    return [{ place, listed }];
  });
  const runs = found.slice(0, filter.limit);
  return {
    runs: runs.map(({ listed }) => listed),
    ...(runs.length === filter.limit && { next: runs.at(-1)!.place }),
  };
}

function isRoot(model: TaskModel, run: string): boolean {
  const first = model.tasks.get(joinTaskId(run, model.runs.get(run)?.members[0] ?? ''));
  return first !== undefined && isOfRoot(viewTask(model, first));
}

export function countByState(model: TaskModel, run: string): Answer<'countTasks'> {
  const counts = new Map<string, { capability: string; status: Task['status']; tasks: number }>();
  for (const id of runTasks(model, run)) {
    const { capability, status } = viewTask(model, model.tasks.get(id)!);
    const count = counts.get(`${capability} ${status}`) ?? { capability, status, tasks: 0 };
    counts.set(`${capability} ${status}`, { ...count, tasks: count.tasks + 1 });
  }
  return [...counts.values()];
}

export function listTasks(model: TaskModel, filter: TaskFilter): Task[] {
  const found: Task[] = [];
  for (const id of candidates(model, filter)) {
    if (found.length >= filter.limit) break;
    const task = viewTask(model, model.tasks.get(id)!);
    if (isWanted(task, filter)) found.push(task);
  }
  return found;
}

export function outlineTasks(model: TaskModel, filter: TaskFilter): Task[] {
  return listTasks(model, filter).map(outlineOf);
}

const outlineOf = ({ parameters: _, result: __, error: ___, schedule: ____, ...task }: Task): Task => task;

export function pageTasks(model: TaskModel, filter: PageFilter, from?: TaskCursor): TaskPage {
  const runs = filter.run === undefined ? inOrder(model.submitted).reverse() : [filter.run];
  const atOf = (run: string): string => (filter.run === undefined ? String(model.submitted.get(run)) : '');
  const passed = (run: string): boolean =>
    from !== undefined && (Number(atOf(run)) > Number(from.at) || (atOf(run) === from.at && run > from.run));
  const tasks: PagedTask[] = [];
  let held = 0;
  const { since = 0, until = Number.POSITIVE_INFINITY } = filter;
  const isWithin = (run: string): boolean => Number(atOf(run)) >= since && Number(atOf(run)) <= until;
  for (const run of runs.filter((name) => filter.run !== undefined || (!passed(name) && isWithin(name)))) {
    const ids = runTasks(model, run);
    for (let offset = from?.run === run ? from.offset : 0; offset < ids.length; offset++) {
      const record = model.tasks.get(ids[offset]!)!;
      const task = viewTask(model, record);
      if (!isWantedTask(task, filter, task.error?.message)) continue;
      const bytes = Buffer.byteLength(record.task.body) + Buffer.byteLength(record.outcome ?? '');
      if (filter.outline !== true) held += bytes;
      if (held > PAGE_BYTES && tasks.length > 0) return { tasks, next: { at: atOf(run), run, offset } };
      const shown = filter.outline === true ? outlineOf(task) : task;
      tasks.push(filter.forRepair === true ? { ...shown, arrival: record.arrival, bytes } : shown);
      if (tasks.length === filter.limit) return { tasks, next: { at: atOf(run), run, offset: offset + 1 } };
    }
  }
  return { tasks };
}

export function treeTasks(model: TaskModel, root: string, { limit, from, withDetails }: TreeQuery): TreePage {
  const isMember = ({ context, run }: TaskRecord): boolean => (context.root || run) === root;
  const runs = new Set<string>();
  for (const record of model.tasks.values())
    if (isMember(record)) runs.add(model.submitted.has(record.task.id) ? record.task.id : record.run);
  const places = [...runs]
    .map((run) => ({ run, at: String(model.submitted.get(run)) }))
    .filter((place) => from === undefined || !isNewer(place, from))
    .sort((a, b) => (isNewer(a, b) ? -1 : 1));
  const tasks: TreeTask[] = [];
  for (const { run, at } of places) {
    const ids = runTasks(model, run);
    for (let offset = from?.run === run ? from.offset : 0; offset < ids.length; offset++) {
      const record = model.tasks.get(ids[offset]!)!;
      if (!isMember(record)) continue;
      const task = toTreeTask(record.task.id, fieldsOf(record));
      tasks.push(withDetails ? { ...task, details: detailsOf(record) } : task);
      if (tasks.length === limit) return { tasks, next: { at, run, offset: offset + 1 } };
    }
  }
  return { tasks };
}

function detailsOf(record: TaskRecord): TreeTaskDetails {
  const { task, history, outcome } = record;
  const past = history.map(({ attempt, started_at, ended_at }) => ({
    attempt,
    began: started_at === undefined ? undefined : Date.parse(started_at),
    at: Date.parse(ended_at),
  }));
  const fields = {
    ...fieldsOf(record),
    approval: record.asksSince,
    not_before: task.notBefore,
    awaits_budget: record.awaitsBudget,
  };
  const after = task.dependencies.slice(0, 1000).map(({ key }) => key);
  return toTreeDetails(fields, after, past, outcome);
}

export function findTreeTasks(model: TaskModel, ids: readonly string[]): TreeTask[] {
  return ids.flatMap((id) => {
    const record = model.tasks.get(id);
    return record === undefined ? [] : [toTreeTask(id, fieldsOf(record))];
  });
}

export function runsInTree(model: TaskModel, root: string, runs: readonly string[]): string[] {
  const isMember = (id: string): boolean => model.tasks.get(id)?.context.root === root;
  return runs.filter((run) => run !== root && runTasks(model, run).some(isMember));
}

function isWanted(task: Task, { states, capability }: TaskFilter): boolean {
  return (states?.includes(task.status) ?? true) && (capability === undefined || task.capability === capability);
}

/** The ids to search, in the same order as on Redis. */
function candidates(model: TaskModel, { run, states = [] }: TaskFilter): string[] {
  if (run !== undefined) return runTasks(model, run);
  const only = (...names: string[]): boolean => states.length > 0 && states.every((state) => names.includes(state));
  if (only('ready', 'dispatched')) return CLASSES.flatMap((priority) => inOrder(model.ready[priority]));
  if (only('running')) return [...model.held.values()].flatMap((ids) => [...ids]);
  if (only('scheduled', 'retrying')) return inOrder(model.timers);
  if (only('suspended')) return inOrder(model.suspended);
  if (only('limited')) return limitedTasks(model);
  return inOrder(model.submitted)
    .reverse()
    .flatMap((id) => runTasks(model, id));
}

/** The tasks that wait at limits, by limit, priority and tenant, then those that wait for locks. Lanes follow heads. */
function limitedTasks(model: TaskModel): string[] {
  const behindHeads = (place: string): string[] =>
    [...(model.lanesAt.get(place) ?? [])]
      .sort()
      .flatMap((lane) => inOrder(model.lanes.get(lane) ?? new Map()).slice(1));
  const atLimits = [...model.limits]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([key, { classes }]) => [
      ...classes
        .flatMap(({ lines }) => [...lines].sort(([a], [b]) => (a < b ? -1 : 1)))
        .flatMap(([, line]) => inOrder(line.turns).flatMap((tenant) => inOrder(line.waiting.get(tenant)!))),
      ...behindHeads(key),
    ]);
  return [...atLimits, ...locksOf(model).waiting(), ...behindHeads(LOCKS_PLACE)];
}

export function readyTasks(model: TaskModel, limit: number): Answer<'readyTasks'> {
  const found: QueuedTask[] = [];
  for (const priority of CLASSES) {
    for (const id of inOrder(model.ready[priority]).slice(0, limit - found.length)) {
      const record = model.tasks.get(id)!;
      const dispatched = isConfirmed(model.ready[priority].get(id)!);
      const { capability, assignedTo, requires, release } = record.task;
      const pinnedTo = release ?? chosenRelease(record.listedIn) ?? releaseOfBreaker(record.withheldBy ?? '');
      found.push({
        id,
        capability,
        priority,
        dispatched,
        readyAt: record.readyAt ?? 0,
        ...(record.attempt > 0 && record.listedIn && { isStarted: true }),
        ...(assignedTo && { assignedTo }),
        ...(requires && { requires: readTags(requires) }),
        ...(pinnedTo && { pinnedTo }),
      });
    }
  }
  return found;
}

export function dependencyOutcomes(model: TaskModel, id: string): Answer<'dependencies'> {
  const record = model.tasks.get(id);
  // No prototype, so that a dependency may be named 'constructor'.
  const found: Record<string, TaskOutcome> = Object.create(null);
  for (const { key } of record?.task.dependencies ?? []) {
    const outcome = model.tasks.get(joinTaskId(record!.run, key))?.outcome;
    if (outcome !== undefined) found[key] = JSON.parse(outcome);
  }
  return found;
}

export function countTasks(model: TaskModel): Answer<'counts'> {
  let running = 0;
  for (const ids of model.held.values()) running += ids.size;
  const ready = model.ready.map((index) => index.size) as [number, number, number, number];
  return { ready, timers: model.timers.size, running };
}

export function countRuns(model: TaskModel): Answer<'underway'> {
  const counts = new Map<string, number>();
  for (const { state, labels } of model.runs.values()) {
    const type = labels.workflow_type ?? '';
    if (state === 'running') counts.set(type, (counts.get(type) ?? 0) + 1);
  }
  return counts;
}
