// The backlog of the model. It is computed from the records, and so checks the index that the scripts maintain.

import type { Cap, Capped, CapState } from '../../backlog/caps.js';
import { type Backlog, joinGroups, type StoredGroup, type WaitKind } from '../../backlog/groups.js';
import { writeRoute } from '../../routes/names.js';
import type { NewTask, SubmitContext } from '../store-types.js';
import type { TaskModel, TaskRecord } from './model.js';

function kindOf({ state, withheldBy, task }: TaskRecord): WaitKind | undefined {
  if (state === 'ready') return withheldBy === undefined ? state : 'withheld';
  if (state === 'scheduled' || state === 'retrying') return 'delayed';
  if (state === 'blocked') return task.requiresApproval || task.orderKey !== undefined ? state : undefined;
  return state === 'limited' ? state : undefined;
}

const routeOf = ({ task: { capability, requires, release, version, rejectedBy, assignedTo } }: TaskRecord): string =>
  writeRoute({ capability, tags: requires, release, version, rejectedBy, agent: assignedTo });

export function backlogOf({ tasks, timers }: TaskModel): Backlog {
  const waiting: StoredGroup[] = [];
  const starts = new Map<string, number>();
  for (const [id, record] of tasks) {
    const [kind, route] = [kindOf(record), routeOf(record)];
    starts.set(route, Math.max(starts.get(route) ?? 0, record.startedAt ?? 0));
    if (kind === undefined) continue;
    const since = (record.state === 'ready' ? record.readyAt : timers.get(id)) ?? record.submittedAt;
    waiting.push({ name: `${route} ${record.task.priority} ${kind}`, count: 1, since, first: id, startedAt: 0 });
  }
  const groups = joinGroups(waiting).map((group) => ({ ...group, startedAt: starts.get(group.route)! }));
  return { groups, isMore: false, isOutdated: false };
}

const capsOver = ({ capability, tenant }: NewTask): string[] =>
  tenant === undefined ? [`capability:${capability}`] : [`capability:${capability}`, `tenant:${tenant}`];

const waitingUnder = ({ tasks }: TaskModel, name: string): number =>
  [...tasks.values()].filter((record) => kindOf(record) !== undefined && capsOver(record.task).includes(name)).length;

export const capsOf = ({ caps }: TaskModel): Cap[] =>
  [...caps.keys()].sort().map((name) => ({ name, max: caps.get(name)! }));

export const capStates = (model: TaskModel): CapState[] =>
  capsOf(model).map((cap) => ({ ...cap, waiting: waitingUnder(model, cap.name) }));

/** The model of caps.lua. */
export function refusalByCap(model: TaskModel, tasks: readonly NewTask[], context: SubmitContext): Capped | undefined {
  if (model.caps.size === 0 || context.watermark === undefined) return undefined;
  for (const name of new Set(tasks.flatMap(capsOver))) {
    const max = model.caps.get(name);
    if (max !== undefined && waitingUnder(model, name) >= max) return { outcome: 'capped', cap: { name, max } };
  }
  return undefined;
}
