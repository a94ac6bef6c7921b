// Counts and grants the tasks in pick lists. The model of count-picks.lua and pick.lua.

import { CLASSES } from '../../../../base/bus/names.js';
import type { PriorityClass } from '../../../../base/priority.js';
import { isUnavailable } from '../../admission/memory/agents.js';
import { admitFreed, admitLater } from '../../admission/memory/limits.js';
import { refusalOf, tryStart } from '../../admission/memory/start.js';
import { isRoute, readRoute } from '../../routes/names.js';
import { isSuperseded } from '../../routes/rules.js';
import { bandOf, listOfAgent, type PickCounts } from '../rules/pick-lists.js';
import type { Grant, Picked, PickRequest, PickScope } from '../store-types.js';
import { agentsOf } from './assign.js';
import { startOrWait } from './attempts.js';
import { DEPENDENT_BATCH_SIZE, type TaskModel, type TaskRecord } from './model.js';
import { describe, newChanges } from './moves.js';
import { markSpare } from './old-messages.js';
import { pickListOf, removeEntry, unlist } from './pick-lists.js';
import { fleetOf, makeDue, routesFor } from './routes.js';

/** The maximum number of outdated entries that one call removes. */
const MAX_SKIPPED = 100;

function dueIn(model: TaskModel, name: string, priority: PriorityClass, isStarted: boolean): [string, number][] {
  const band = bandOf(priority, isStarted);
  return [...(model.pickLists.get(name) ?? [])].filter(([, score]) => score >= band && score <= band + model.now);
}

/** The capabilities whose lists of started tasks an agent may take from. */
const sharedLists = (model: TaskModel, { holder = '', capabilities }: PickScope): string[] =>
  capabilities.filter((name) => model.pickLists.has(name) && !isSuperseded(fleetOf(model), holder, name));

export function countPicks(model: TaskModel, scope: PickScope): PickCounts {
  const { agent, holder = '', capabilities } = scope;
  const own = listOfAgent(agent);
  const count = (names: readonly string[], priority: PriorityClass, isStarted: boolean): number =>
    names.reduce((sum, name) => sum + dueIn(model, name, priority, isStarted).length, 0);
  const routes = routesFor(model, holder, capabilities).filter((route) => model.pickLists.has(route));
  const shared = sharedLists(model, scope).filter((name) =>
    CLASSES.some((priority) => count([name], priority, true) > 0),
  );
  const listed = new Set([...shared, ...routes.map((route) => readRoute(route).capability)]);
  return {
    started: CLASSES.map((priority) => count([own, ...shared, ...routes], priority, true)),
    addressed: CLASSES.map((priority) => count([own], priority, true) + count([own, ...routes], priority, false)),
    capabilities: capabilities.filter((name) => listed.has(name)),
  };
}

/** Whether the task stays in its list for another agent, or for later. */
function isSkipped(model: TaskModel, request: PickRequest, id: string, list: string): boolean {
  const record = model.tasks.get(id);
  if (record?.listedIn !== list) return false;
  if (list === listOfAgent(request.agent) && request.failing?.includes(record.task.capability)) return true;
  return (refusalOf(model, record, request) ?? 'unfit') !== 'unfit';
}

/** The task that has been due for longest. */
function firstListed(model: TaskModel, request: PickRequest, isStarted: boolean) {
  const { agent, holder, kind, capabilities, priority, failing } = request;
  const shared = kind === 'started' ? sharedLists(model, request).filter((name) => !failing?.includes(name)) : [];
  let first: { readonly id: string; readonly list: string; readonly score: number } | undefined;
  for (const list of [listOfAgent(agent), ...shared, ...routesFor(model, holder, capabilities)]) {
    for (const [id, score] of dueIn(model, list, priority, isStarted)) {
      const winsTie = score === first?.score && list === first.list && id < first.id;
      const isEarlier = first === undefined || score < first.score || winsTie;
      if (isEarlier && !isSkipped(model, request, id, list)) first = { id, list, score };
    }
  }
  return first;
}

function isPickable(model: TaskModel, record: TaskRecord, list: string, { priority }: PickRequest): boolean {
  const { state, dueAt, task } = record;
  const isDue = state === 'retrying' && dueAt !== undefined && dueAt <= model.now;
  if ((state !== 'ready' && !isDue) || task.priority !== priority) return false;
  return list === pickListOf(record) || list === listOfAgent(agentsOf(model).reservedAt(task.id) ?? '');
}

/** The record of the task may be deleted before its message arrives, which would then store and run the task again. */
function recordSpare(model: TaskModel, { task, attempt }: TaskRecord): void {
  markSpare(model, task.id, attempt);
  if (task.assignedTo === undefined)
    model.leftovers.set(task.capability, (model.leftovers.get(task.capability) ?? 0) + 1);
}

function start(model: TaskModel, record: TaskRecord, request: PickRequest): Grant | undefined {
  const { state, readyAt, task } = record;
  if (state === 'retrying') record.readyAt = record.dueAt;
  const started = tryStart(model, record, request);
  if (typeof started === 'string') {
    record.readyAt = readyAt;
    return undefined;
  }
  if (state === 'retrying') model.timers.delete(task.id);
  recordSpare(model, record);
  return started.grant;
}

/** A manager dispatches the task if it is still ready afterwards. */
function startRouted(model: TaskModel, record: TaskRecord, route: string, request: PickRequest): Grant | undefined {
  if (record.state !== 'ready' || record.listedIn !== route) return undefined;
  const grant = startOrWait(model, record, request, newChanges());
  if (typeof grant === 'object') return grant;
  if (record.withheldBy === undefined) makeDue(model, record.task.id);
  return undefined;
}

function startListed(model: TaskModel, record: TaskRecord, list: string, request: PickRequest): Grant | undefined {
  if (isRoute(list)) return startRouted(model, record, list, request);
  return isPickable(model, record, list, request) ? start(model, record, request) : undefined;
}

export function pick(model: TaskModel, request: PickRequest): Picked | undefined {
  if (isUnavailable(model, request.holder, 'request')) return undefined;
  for (let skipped = 0; skipped < MAX_SKIPPED; skipped++) {
    const first =
      firstListed(model, request, true) ??
      (request.kind === 'addressed' ? firstListed(model, request, false) : undefined);
    if (first === undefined) break;
    const record = model.tasks.get(first.id);
    const task = record && describe(model, record);
    const grant = record && startListed(model, record, first.list, request);
    if (record?.listedIn === first.list) unlist(model, record);
    else removeEntry(model, first.list, first.id);
    if (grant === undefined) continue;
    const changes = newChanges();
    admitFreed(model, changes, DEPENDENT_BATCH_SIZE);
    admitLater(model);
    return { task: task!, grant, ready: changes.ready };
  }
  return undefined;
}
