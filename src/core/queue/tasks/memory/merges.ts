// The ids of merged submissions, which are aliases of the tasks that run in their place. The model of merges.lua.
import { earliest, type Merge, type TaskModel } from './model.js';

const RECHECK_MS = 60_000;

export function findMerge(model: TaskModel, id: string): Merge | undefined {
  const merge = model.merges.get(id);
  return merge !== undefined && model.tasks.get(merge.survivor)?.submittedAt === merge.submittedAt ? merge : undefined;
}

export function recordMerge(model: TaskModel, id: string, survivor: string, digest: string): void {
  const submittedAt = model.tasks.get(survivor)?.submittedAt;
  if (submittedAt === undefined) return;
  model.merges.set(id, { survivor, submittedAt, digest });
  model.mergeChecks.set(id, model.now + model.retentionMs);
}

/** Deletes an alias if its task is gone. */
export function checkMerge(model: TaskModel, id: string): void {
  const merge = findMerge(model, id);
  if (merge === undefined) {
    model.merges.delete(id);
    model.mergeChecks.delete(id);
  } else {
    const endsAt = model.tasks.get(merge.survivor)!.finishedAt ?? model.now;
    model.mergeChecks.set(id, Math.max(endsAt + model.retentionMs, model.now + RECHECK_MS));
  }
}

/** Returns the number of aliases checked. */
export function expireMerges(model: TaskModel, limit: number): number {
  const due = earliest(model.mergeChecks, model.now, limit);
  for (const id of due) checkMerge(model, id);
  return due.length;
}
