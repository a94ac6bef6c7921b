// Deletes finished runs. The model of expiry.lua, expire.lua and review.lua.
import { joinTaskId, splitTaskId } from '../../../../base/names.js';
import type { Purge, Reviewed } from '../../../ports/retention/contract.js';
import { stoppingTasksAndRuns } from '../../admission/memory/grace.js';
import { pathOf } from '../lineage.js';
import { checkMerge, expireMerges } from './merges.js';
import { earliest, type TaskModel } from './model.js';
import { owesReply } from './reply-outbox.js';
import { endOfRun, isRetainedByLetter, neededUntil, nextNeededCheck, readsUntil } from './retained.js';

/** The delay before rechecking a run that has an unpublished dead letter. */
const LATER_MS = 60_000;
/** How many tasks one call checks for dead letters. */
const MAX_CHECKED = 5000;

export function expire(model: TaskModel, limit: number): number {
  let deleted = 0;
  for (const digest of earliest(model.windows, model.now, limit)) {
    model.windows.delete(digest);
    model.uniques.delete(digest);
  }
  let visited = 0;
  let checked = 0;
  const stopping = stoppingTasksAndRuns(model);
  /** The time of the next check. 'undecided': the run is long, and the next call continues. */
  const keptUntil = (id: string): number | 'undecided' | undefined => {
    const run = model.runs.get(id);
    if (run?.halfDeleted === true) return undefined;
    const ends = (endOfRun(model, id) ?? Number.NEGATIVE_INFINITY) + model.retentionMs;
    if (ends > model.now) return ends;
    const hasRequest = model.tasks.get(id)?.task.reply !== undefined;
    // All tasks of the run are checked before any is deleted.
    if ((run?.failed ?? 0) > 0 || id.includes('.') || model.burying.size > 0 || hasRequest) {
      const all = run?.members ?? [''];
      const from = run?.lettersChecked ?? 0;
      const some = all.slice(from, from + MAX_CHECKED - checked);
      checked += some.length;
      const dead = withLetter(model, id, some);
      const isLong = dead === undefined && from + some.length < all.length;
      if (run !== undefined) run.lettersChecked = isLong ? from + some.length : 0;
      if (isLong) return 'undecided';
      if (dead !== undefined) return model.burying.has(dead) ? model.now + LATER_MS : nextNeededCheck(model);
    }
    if (owesReply(model, id) || stopping.has(id)) return model.now + Math.min(model.retentionMs, LATER_MS);
    return neededUntil(model, id);
  };
  for (const id of earliest(model.retention, model.now, limit)) {
    if (visited >= limit || checked >= MAX_CHECKED) break;
    const later = keptUntil(id);
    if (later === 'undecided') break;
    if (later !== undefined) model.retention.set(id, later);
    const count = later === undefined ? deleteRun(model, id, limit - visited) : 0;
    visited += later === undefined ? count : 1;
    deleted += count;
  }
  const aliases = expireMerges(model, limit);
  return visited >= limit || checked >= MAX_CHECKED || aliases >= limit ? limit : deleted;
}

export function review(model: TaskModel, { purge }: { purge?: Purge | undefined }): Reviewed {
  const deleted = { runs: 0, tasks: 0 };
  const kept = { needed: 0, replayable: 0, queued: 0, unfinished: model.submitted.size - model.retention.size };
  const stopping = stoppingTasksAndRuns(model);
  for (const id of [...model.retention.keys()]) {
    const run = model.runs.get(id);
    const endedAt = endOfRun(model, id);
    if (run?.halfDeleted === true) {
      if (purge?.dryRun === false) deleteRun(model, id, run.members.length);
      continue;
    }
    if (endedAt === undefined) continue;
    if (purge === undefined) model.retention.set(id, endedAt + model.retentionMs);
    if (purge === undefined || endedAt >= purge.before) continue;
    const keys = run?.members ?? [''];
    const readers = [...(model.kept.get(id)?.keys() ?? [])];
    const isRead = readers.some((reader) => readsUntil(model, id, reader, purge.before - 1) !== undefined);
    const holder = keys.find((key) => withLetter(model, id, [key]) || isQueued(model, joinTaskId(id, key), purge));
    if (holder !== undefined) kept[withLetter(model, id, [holder]) ? 'replayable' : 'queued'] += 1;
    else if (owesReply(model, id) || isRead || isBelowUnfinished(model, id) || stopping.has(id)) kept.needed += 1;
    else {
      deleted.runs += 1;
      deleted.tasks += keys.length;
      if (!purge.dryRun) deleteRun(model, id, keys.length);
    }
  }
  if (!purge?.dryRun) for (const id of [...model.mergeChecks.keys()]) checkMerge(model, id);
  return { deleted, kept };
}

/** The model of delete-rejected.lua. */
export function deleteRejected(model: TaskModel, { id }: { id: string }): boolean {
  if (model.runs.has(id) || model.tasks.get(id)?.retiredBy !== id) return false;
  deleteRun(model, id, 1);
  model.burying.delete(id);
  return true;
}

/** The first of these tasks of a run that has a dead letter, or is about to get one. */
const withLetter = (model: TaskModel, run: string, keys: readonly string[]): string | undefined =>
  keys.map((key) => joinTaskId(run, key)).find((task) => model.burying.has(task) || isRetainedByLetter(model, task));

const firstTask = (model: TaskModel, run: string) =>
  model.tasks.get(joinTaskId(run, model.runs.get(run)?.members[0] ?? ''));

const rootOf = (model: TaskModel, run: string): string => firstTask(model, run)?.context.root ?? splitTaskId(run).run;

/** See is_queued in review.lua. */
function isQueued(model: TaskModel, id: string, { drained = [] }: Purge): boolean {
  const record = model.tasks.get(id);
  if (record?.state !== 'cancelled' && record?.state !== 'dead') return false;
  const { task, readyAt = 0, startedAt = 0, dueAt = 0 } = record;
  if (dueAt > model.now) return true;
  if (task.assignedTo === undefined && drained.includes(task.capability)) return false;
  return dueAt > startedAt || (readyAt > startedAt && model.leftovers.has(task.capability));
}

function isBelowUnfinished(model: TaskModel, run: string): boolean {
  // A standalone task with an id of the form '<run>.<key>' is not below that run.
  const roots = [rootOf(model, run)].filter((root) => root !== splitTaskId(run).run);
  if (roots.some((root) => model.runs.get(root)?.state === 'running')) return true;
  return [...roots, ...pathOf(firstTask(model, run)?.task.lineage ?? {})].some((id) => {
    const ancestor = model.tasks.get(id);
    return ancestor !== undefined && ancestor.finishedAt === undefined;
  });
}

/** Deletes up to `limit` tasks of a run, and the run with the last. Returns their number. */
function deleteRun(model: TaskModel, id: string, limit: number): number {
  const root = rootOf(model, id);
  if (model.sweeps.has(root)) model.sweeps.set(root, Math.min(model.sweeps.get(root)!, model.now));
  const run = model.runs.get(id);
  const keys = run === undefined ? [''] : run.members.splice(0, limit);
  for (const key of keys) forget(model, joinTaskId(id, key));
  if (run !== undefined && run.members.length > 0) {
    run.halfDeleted = true;
    return keys.length;
  }
  const { runs, watchers, dependents, reviving, retention, submitted, releasing } = model;
  for (const index of [runs, watchers, dependents, reviving, retention, submitted, releasing]) index.delete(id);
  model.waiters.delete(`#run:${id}`);
  model.kept.delete(id);
  return keys.length;
}

function forget(model: TaskModel, id: string): void {
  const { tasks, watchers, endLogs, waiters, kept, dependents, fallen, deadlines, releasing } = model;
  for (const index of [tasks, watchers, endLogs, waiters, kept, dependents, fallen, deadlines, releasing])
    index.delete(id);
}
