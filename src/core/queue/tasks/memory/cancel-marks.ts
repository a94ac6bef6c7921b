// The marks of cancelled trees, and their sweeps. The model of cancel-gate.lua, cancel-marks.lua, mark-cancelled.lua,
// covered.lua and sweeps.lua.
import { joinTaskId, splitTaskId } from '../../../../base/names.js';
import { exemptionFrom, isRefusable, RUN_TOP } from '../cancellation/rules.js';
import {
  type CancelMark,
  type CoveredTask,
  type MarkAnswer,
  type MarkRequest,
  SWEEP_DELAY_MS,
  SWEEP_LEASE_MS,
  type Sweep,
} from '../cancellation/store.js';
import { MAX_ANCESTORS } from '../contract.js';
import { pathOf } from '../lineage.js';
import { hasUndoKey } from '../rules/of-workflow.js';
import type { NewTask, SubmitContext } from '../store-types.js';
import { earliest, type TaskModel, type TaskRecord } from './model.js';
import { accepted, runOf } from './moves.js';

const MAX_EXTENSIONS = 16;

const rootOf = ({ context, run }: TaskRecord): string => context.root || run;

/** The fraction distinguishes a request from a manager's reservation. */
const requestTime = ({ now }: TaskModel): number => now + SWEEP_DELAY_MS + 0.5;

function put(model: TaskModel, root: string, mark: CancelMark): void {
  model.marks.set(root, (model.marks.get(root) ?? new Map<string, CancelMark>()).set(mark.top, mark));
  model.sweeps.set(root, requestTime(model));
}

export function markCancelled(model: TaskModel, { id, isRun, by }: MarkRequest): MarkAnswer {
  const run = isRun ? model.runs.get(id) : undefined;
  const first = accepted(model, run === undefined ? id : joinTaskId(id, run.members[0] ?? ''));
  if (first === undefined) return { outcome: 'unknown' };
  const top = run === undefined ? id : RUN_TOP + id;
  const previous = model.marks.get(rootOf(first))?.get(top);
  const mark = { top, at: Math.max(model.now, (previous?.at ?? -1) + 1), size: run?.total ?? 0, by };
  put(model, rootOf(first), mark);
  return { outcome: 'marked', root: rootOf(first), mark };
}

export function copyMarks(model: TaskModel, { root, marks }: { root: string; marks: readonly CancelMark[] }): void {
  for (const mark of marks) {
    const known = model.marks.get(root)?.get(mark.top);
    if (known === undefined || mark.at > known.at) put(model, root, mark);
  }
}

export function covered(model: TaskModel, { root, ids }: { root: string; ids: readonly string[] }): CoveredTask[] {
  return ids.flatMap((id) => {
    const record = accepted(model, id);
    const mark = record && covering(model, record, root);
    return mark ? [{ id, mark, state: record.state, root: rootOf(record), hops: record.context.hops }] : [];
  });
}

export function postponeSweep(model: TaskModel, { root }: { root: string }): void {
  if (model.marks.has(root)) model.sweeps.set(root, requestTime(model));
}

export function dueSweeps(model: TaskModel, { limit }: { limit: number }): Sweep[] {
  const until = model.now + SWEEP_LEASE_MS;
  return earliest(model.sweeps, model.now, limit).map((root) => {
    model.sweeps.set(root, until);
    return { root, until };
  });
}

export function finishSweep(model: TaskModel, { root, until, keepsMarks }: Sweep & { keepsMarks: boolean }): void {
  if (model.sweeps.get(root) !== until) return;
  if (keepsMarks) model.sweeps.set(root, model.now + model.retentionMs + SWEEP_LEASE_MS);
  else for (const index of [model.sweeps, model.marks]) index.delete(root);
}

/** Whether a task must not start. If so, a sweep will end it, even if it was restored or revived after the last one. */
export function isStopped(model: TaskModel, record: TaskRecord): boolean {
  const root = rootOf(record);
  if (!model.marks.has(root)) return false;
  const isPlainRoot = root === record.run && record.task.lineage?.parent === undefined && !runOf(model, record);
  if (isPlainRoot || covering(model, record) === undefined) return false;
  model.sweeps.set(root, Math.min(model.sweeps.get(root)!, requestTime(model)));
  return true;
}

/** The mark that covers the parent of a new task. */
export function cancelledAbove(
  model: TaskModel,
  task: NewTask | undefined,
  context: SubmitContext,
): CancelMark | undefined {
  if (task === undefined || !isRefusable(task, context)) return undefined;
  return along(model, context.root, pathOf(task.lineage!), task.lineage!.detached_ancestor);
}

/** Exempts a task from every mark that covers it. */
export function exempt(model: TaskModel, record: TaskRecord): void {
  for (let mark = covering(model, record); mark !== undefined; mark = covering(model, record)) {
    const exemption = exemptionFrom(mark, record.task.id);
    model.marks.get(rootOf(record))!.set(exemption.top, exemption);
  }
}

function covering(model: TaskModel, record: TaskRecord, root = rootOf(record)): CancelMark | undefined {
  const { id, lineage = {} } = record.task;
  const detached = lineage.detached === true ? id : lineage.detached_ancestor;
  return along(model, root, [...pathOf(lineage), id], detached, rootOf(record));
}

/** Walks up `path` until it finds a mark, a compensation task or the task `detached`. */
function along(
  model: TaskModel,
  root: string,
  path: readonly string[],
  detached?: string,
  ownRoot = root,
): CancelMark | undefined {
  const marks = model.marks.get(root);
  if (marks === undefined) return undefined;
  const walked: string[] = [];
  const applies = (mark: CancelMark): boolean =>
    walked.every((id) => (model.marks.get(ownRoot)?.get(exemptionFrom(mark, id).top)?.at ?? -1) < mark.at);
  for (let ids = path, extensions = 0; extensions <= MAX_EXTENSIONS; extensions++) {
    for (const id of [...ids].reverse()) {
      walked.push(id);
      const record = model.tasks.get(id);
      const own = marks.get(id);
      if (own !== undefined && (record?.submittedAt ?? 0) <= own.at && applies(own)) return own;
      if (hasUndoKey(id) && (record?.task.body.includes('"parameters":{"$undo":"') ?? true)) return undefined;
      const ofRun = runMark(model, marks, id);
      if (ofRun !== undefined && applies(ofRun)) return ofRun;
      if (id === detached) return undefined;
    }
    if (ids.length <= MAX_ANCESTORS) break;
    ids = pathOf(model.tasks.get(ids[0]!)?.task.lineage ?? {});
  }
  return undefined;
}

function runMark(model: TaskModel, marks: ReadonlyMap<string, CancelMark>, id: string): CancelMark | undefined {
  const { run: name, key } = splitTaskId(id);
  const mark = marks.get(RUN_TOP + name);
  const run = model.runs.get(name);
  if (mark === undefined) return undefined;
  // A standalone task or a replayed dead letter may have the id of a deleted run.
  if (run === undefined) return (model.tasks.get(id)?.submittedAt ?? 0) > mark.at ? undefined : mark;
  const added = run.total - mark.size;
  return run.submittedAt > mark.at || (added > 0 && run.members.slice(-added).includes(key)) ? undefined : mark;
}
