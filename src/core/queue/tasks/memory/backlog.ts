// The backlog of the model. It is computed from the records, and so checks the index that the scripts maintain.

import { type Cap, type Capped, type CapState, type CapSubject, capsOver } from '../../backlog/caps.js';
import { type Backlog, joinGroups, type StoredGroup, type WaitKind } from '../../backlog/groups.js';
import { chosenRelease, writeRoute } from '../../routes/names.js';
import { isConfirmed, undeferred } from '../rules/outbox.js';
import type { AboveWatermark, NewTask, SubmitContext } from '../store-types.js';
import type { TaskModel, TaskRecord } from './model.js';

function kindOf({ state, withheldBy, task }: TaskRecord): WaitKind | undefined {
  if (state === 'ready') return withheldBy === undefined ? state : 'withheld';
  if (state === 'scheduled' || state === 'retrying') return 'delayed';
  if (state === 'blocked') return task.requiresApproval || task.orderKey !== undefined ? state : undefined;
  return state === 'limited' ? state : undefined;
}

function routeOf(record: TaskRecord): string {
  const { capability, requires: tags, release: pin, version, rejectedBy, assignedTo: agent } = record.task;
  const release = pin ?? (kindOf(record) === 'ready' ? chosenRelease(record.listedIn) : undefined);
  return writeRoute({ capability, tags, release, isDrawn: release !== pin, version, rejectedBy, agent });
}

/** A group of one for each waiting task. */
function entriesOf({ tasks, timers }: TaskModel): StoredGroup[] {
  return [...tasks].flatMap(([id, record]) => {
    const kind = kindOf(record);
    if (kind === undefined) return [];
    const since = (record.state === 'ready' ? record.readyAt : timers.get(id)) ?? record.submittedAt;
    return { name: `${routeOf(record)} ${record.task.priority} ${kind}`, count: 1, since, first: id, startedAt: 0 };
  });
}

export const waitingIn = (model: TaskModel, group: string): string[] =>
  entriesOf(model)
    .filter(({ name }) => name === group)
    .sort((a, b) => a.since - b.since || (a.first < b.first ? -1 : 1))
    .map(({ first }) => first);

/** The model of restore-checks.lua. */
export function restoreChecks(
  model: TaskModel,
  { group, from, limit }: { group: string; from: number; limit: number },
): number {
  let count = 0;
  for (const id of waitingIn(model, group).slice(from, from + limit)) {
    const index = model.ready[model.tasks.get(id)!.task.priority];
    const entry = index.get(id) ?? 0;
    if (!isConfirmed(entry) || undeferred(entry, model.now) === entry) continue;
    index.set(id, undeferred(entry, model.now));
    count += 1;
  }
  return count;
}

export function backlogOf(model: TaskModel): Backlog {
  const starts = new Map<string, number>();
  for (const record of model.tasks.values()) {
    const route = routeOf(record);
    starts.set(route, Math.max(starts.get(route) ?? 0, record.startedAt ?? 0));
  }
  const groups = joinGroups(entriesOf(model)).map((group) => ({ ...group, startedAt: starts.get(group.route)! }));
  return { groups, isMore: false, isOutdated: false };
}

const waitingUnder = ({ tasks }: TaskModel, name: string): number =>
  [...tasks.values()].filter((record) => kindOf(record) !== undefined && capsOver(record.task).includes(name)).length;

export const capsOf = ({ caps }: TaskModel): Cap[] =>
  [...caps.keys()].sort().map((name) => ({ name, max: caps.get(name)! }));

export const capStates = (model: TaskModel): CapState[] =>
  capsOf(model).map((cap) => ({ ...cap, waiting: waitingUnder(model, cap.name) }));

/** The model of caps.lua. */
export function fullCap(model: TaskModel, tasks: readonly CapSubject[]): Capped | undefined {
  if (model.caps.size === 0) return undefined;
  for (const name of new Set(tasks.flatMap(capsOver))) {
    const max = model.caps.get(name);
    if (max !== undefined && waitingUnder(model, name) >= max) return { outcome: 'capped', cap: { name, max } };
  }
  return undefined;
}

/** The model has no limit of memory, but a watermark of 0 is always reached. */
export function refusalOfNewWork(
  model: TaskModel,
  tasks: readonly NewTask[],
  { watermark }: SubmitContext,
): AboveWatermark | Capped | undefined {
  if (watermark === undefined) return undefined;
  return watermark === 0 ? { outcome: 'full', memory: { used: 0, max: 0 } } : fullCap(model, tasks);
}
