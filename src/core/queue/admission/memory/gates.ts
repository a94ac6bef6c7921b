// Withholds the tasks of paused capabilities and open breakers. The model of gates.lua, which
// describes the rules, and of set-gates.lua.

import { CLASSES } from '../../../../base/bus/names.js';
import type { PriorityClass } from '../../../../base/priority.js';
import { fleetWideBreakers, probeAt, releaseOfBreaker } from '../../breakers/rules.js';
import { pauseGate } from '../../registry/keys.js';
import { pathOf } from '../../tasks/lineage.js';
import { releaseFor } from '../../tasks/memory/choice.js';
import { leaveAttemptLocks } from '../../tasks/memory/locks.js';
import { earliest, type Index, type TaskModel, type TaskRecord } from '../../tasks/memory/model.js';
import { type Changes, makeReady, moveTo } from '../../tasks/memory/moves.js';
import { hasUndoKey } from '../../tasks/rules/of-workflow.js';
import { DEFERRED_MS, RECHECK_MS } from '../../tasks/rules/outbox.js';
import { SUSPECTS } from '../../tasks/rules/suspects.js';
import type { ClosedGates } from '../../tasks/store-types.js';
import { giveUp } from './slots.js';
import { compareTurns, findsSeat, reviewSeats } from './suspects.js';

const NEVER = Number.POSITIVE_INFINITY;
const GATE_CHECK_MS = 5000;
const TICKET_CHECK_MS = 1000;
const ADDRESSED_MS = 5000;
const MAX_CANDIDATES = 2500;
const GATE_BATCH_SIZE = 50;
const AHEAD = 1e15;

/** The state that a task leaves. */
type From = Parameters<typeof giveUp>[2];

/** The task that release() is passing through makeReady(). Other tasks must not overtake those that are withheld. */
let chosen: TaskRecord | undefined;

export function setGates(model: TaskModel, { paused, breakers }: ClosedGates): void {
  const before = new Map(model.closedGates);
  model.closedGates.clear();
  for (const capability of paused)
    model.closedGates.set(pauseGate(capability), { probeAt: NEVER, maxMs: 0, version: 0 });
  for (const [name, state] of breakers)
    model.closedGates.set(name, {
      probeAt: probeAt(state) ?? NEVER,
      maxMs: state.rules.maxOpenMs,
      version: state.version,
    });
  for (const gate of model.gateChecks.keys())
    if (before.get(gate)?.version !== model.closedGates.get(gate)?.version) model.gateChecks.set(gate, model.now);
}

const listName = (gate: string, priority: PriorityClass): string => `p${priority}:${gate}`;

const hasWithheld = (model: TaskModel, gate: string): boolean =>
  CLASSES.some((priority) => model.withheld.has(listName(gate, priority)));

const entriesOf = (model: TaskModel, gate: string, priority: PriorityClass, limit: number): string[] =>
  earliest(model.withheld.get(listName(gate, priority)) ?? new Map(), NEVER, limit);

/** The closed gates of a task. Compensation is exempt from breakers. */
function gatesOf(model: TaskModel, record: TaskRecord): string[] {
  const { closedGates } = model;
  const { id, capability, tenant, body } = record.task;
  if (closedGates.size === 0) return [];
  if (closedGates.has(pauseGate(capability))) return [pauseGate(capability)];
  if (hasUndoKey(id) && body.includes('"parameters":{"$undo":"')) return [];
  return fleetWideBreakers(capability, tenant, releaseFor(model, record)).filter((name) => closedGates.has(name));
}

const isProbeDue = (model: TaskModel, gate: string): boolean => model.now >= model.closedGates.get(gate)!.probeAt;

const partyOf = ({ task }: TaskRecord): string => `${task.assignedTo ?? ''}/${task.tenant ?? ''}`;

/** The task that holds the ticket of a gate whose probe is due. */
function ticketHolder(model: TaskModel, gate: string): TaskRecord | undefined {
  const ticket = model.probes.get(gate);
  if (ticket === undefined || ticket.at < model.closedGates.get(gate)!.probeAt || ticket.ends <= model.now)
    return undefined;
  const record = model.tasks.get(ticket.id);
  const isLive = record?.state === 'running' || (record?.state === 'ready' && record.withheldBy === undefined);
  return isLive ? record : undefined;
}

function giveTicket(model: TaskModel, gate: string, record: TaskRecord, ms: number): void {
  model.probes.set(gate, { at: model.now, ends: model.now + ms, id: record.task.id, party: partyOf(record) });
  checkLater(model, gate);
}

export function checkLater(model: TaskModel, gate: string): void {
  if (!model.gateChecks.has(gate)) model.gateChecks.set(gate, model.now + GATE_CHECK_MS);
}

export function checkNow(model: TaskModel, gate: string): void {
  if (model.gateChecks.has(gate)) model.gateChecks.set(gate, model.now);
}

const yieldsTo = (holder: TaskRecord | undefined, priority: PriorityClass): boolean =>
  holder === undefined || (holder.state === 'ready' && priority === 0 && holder.task.priority > 0);

function letsPublish(model: TaskModel, gate: string, record: TaskRecord): boolean {
  const holder = ticketHolder(model, gate);
  if (holder === record) return true;
  return yieldsTo(holder, record.task.priority) && (record === chosen || !hasWithheld(model, gate));
}

function letsStart(model: TaskModel, gate: string, record: TaskRecord): boolean {
  const holder = ticketHolder(model, gate);
  return holder === record || holder?.state !== 'running';
}

/** Withholds the task if it may not be published, and returns whether it did. */
export function withholds(
  model: TaskModel,
  record: TaskRecord,
  since = record.readyAt ?? model.now,
  from: From = record.state,
): boolean {
  const gate = gatesOf(model, record).find((one) => !isProbeDue(model, one) || !letsPublish(model, one, record));
  if (gate === undefined) return false;
  record.readyAt = since;
  withhold(model, record, gate, from);
  return true;
}

/** The gate that keeps the task from starting. */
export function blockingStart(model: TaskModel, record: TaskRecord): string | undefined {
  return gatesOf(model, record).find((gate) => !isProbeDue(model, gate) || !letsStart(model, gate, record));
}

/** Withholds the task and returns false if it may not be published. Otherwise it takes the tickets of its gates. */
export function mayPublish(model: TaskModel, record: TaskRecord): boolean {
  if (withholds(model, record)) return false;
  for (const gate of gatesOf(model, record)) {
    const ms = record.task.assignedTo === undefined ? model.closedGates.get(gate)!.maxMs : 0;
    giveTicket(model, gate, record, Math.max(ADDRESSED_MS, ms));
  }
  return true;
}

/** Call it for a task that starts. */
export function gatesStarted(model: TaskModel, record: TaskRecord): void {
  for (const gate of gatesOf(model, record))
    if (isProbeDue(model, gate) && letsStart(model, gate, record))
      giveTicket(model, gate, record, model.closedGates.get(gate)!.maxMs);
}

function isBelowProbe(model: TaskModel, { task: { lineage = {}, capability } }: TaskRecord, gate: string): boolean {
  const ancestors = gate === pauseGate(capability) ? [] : pathOf(lineage).map((id) => model.tasks.get(id));
  return ancestors.some((above) => above?.state === 'running' && above.task.capability === capability);
}

/** Idempotent. `readyAt` must be set. */
export function withhold(model: TaskModel, record: TaskRecord, gate: string, from: From = record.state): void {
  const { id, priority, locks } = record.task;
  const isAhead = gate !== SUSPECTS && isBelowProbe(model, record, gate);
  const first = Math.floor(record.readyAt!) * 1000 - (isAhead ? AHEAD : 0);
  const list: Index = model.withheld.get(listName(gate, priority)) ?? new Map();
  model.withheld.set(listName(gate, priority), list);
  let position = first;
  for (const other of list.values()) if (other >= first && other <= first + 998) position += 1;
  giveUp(model, record, from, position - first);
  if (locks !== undefined) leaveAttemptLocks(model, record);
  model.slotsFreed.push(id);
  if (record.state !== 'ready') moveTo(record, 'ready');
  record.withheldBy = gate;
  model.ready[priority].set(id, model.now + RECHECK_MS + DEFERRED_MS);
  const entry = `${id} ${partyOf(record)}`;
  if (!list.has(entry)) list.set(entry, position);
  const opensAt = gate === SUSPECTS ? model.now + TICKET_CHECK_MS : (model.closedGates.get(gate)?.probeAt ?? 0);
  const at = Math.max(model.now, Math.min(opensAt, model.now + GATE_CHECK_MS));
  model.gateChecks.set(gate, Math.min(at, model.gateChecks.get(gate) ?? NEVER));
}

/** Removes an entry from its list, and makes its task ready unless the entry is stale. */
function release(model: TaskModel, gate: string, priority: PriorityClass, entry: string, changes: Changes): void {
  const list = model.withheld.get(listName(gate, priority));
  if (list?.delete(entry) && list.size === 0) model.withheld.delete(listName(gate, priority));
  const record = model.tasks.get(entry.slice(0, entry.indexOf(' ')));
  if (record?.state !== 'ready' || record.withheldBy !== gate) return;
  model.ready[record.task.priority].delete(record.task.id);
  chosen = record;
  makeReady(model, record, changes);
  chosen = undefined;
}

function releaseAll(model: TaskModel, gate: string, changes: Changes, budget: number): number {
  let left = budget;
  for (const priority of CLASSES) {
    for (const entry of entriesOf(model, gate, priority, left)) {
      release(model, gate, priority, entry, changes);
      left -= 1;
    }
  }
  return left;
}

/** Releases tasks until one holds the ticket: the most urgent and oldest, but those of the latest probe's party last. */
function releaseProbe(model: TaskModel, gate: string, changes: Changes, budget: number): number {
  const suspect = model.probes.get(gate)?.party;
  const isTaken = (priority: PriorityClass): boolean => !yieldsTo(ticketHolder(model, gate), priority);
  let left = budget;
  for (const takesSuspects of [false, true]) {
    for (const priority of CLASSES) {
      if (isTaken(priority)) break;
      for (const entry of entriesOf(model, gate, priority, MAX_CANDIDATES)) {
        if (!takesSuspects && entry.slice(entry.indexOf(' ') + 1) === suspect) continue;
        release(model, gate, priority, entry, changes);
        left -= 1;
        if (left <= 0 || isTaken(priority)) return left;
      }
    }
  }
  return left;
}

/** Releases the suspects for which a process has room. */
function releaseSuspects(model: TaskModel, changes: Changes, budget: number): number {
  const waiting = CLASSES.flatMap((priority) =>
    entriesOf(model, SUSPECTS, priority, MAX_CANDIDATES).map((entry) => {
      const record = model.tasks.get(entry.slice(0, entry.indexOf(' ')));
      return { priority, entry, record };
    }),
  );
  let left = budget;
  for (const { priority, entry, record } of waiting.sort((a, b) => compareTurns(a.record, b.record))) {
    if (left <= 0) return left;
    if (record?.state === 'ready' && record.withheldBy === SUSPECTS && !findsSeat(model, record)) continue;
    release(model, SUSPECTS, priority, entry, changes);
    left -= 1;
  }
  return left;
}

/** Releases the tasks at the breaker of a release that go to another release by now. */
function releaseRerouted(model: TaskModel, gate: string, changes: Changes, budget: number): number {
  const own = releaseOfBreaker(gate);
  if (own === undefined) return budget;
  let left = budget;
  for (const priority of CLASSES) {
    for (const entry of entriesOf(model, gate, priority, NEVER)) {
      const record = model.tasks.get(entry.slice(0, entry.indexOf(' ')));
      if (left <= 0 || (record?.withheldBy === gate && releaseFor(model, record) === own)) continue;
      release(model, gate, priority, entry, changes);
      left -= 1;
    }
  }
  return left;
}

/** Releases up to `budget` tasks of the gates that are due, and returns the remaining budget. */
export function releaseGates(model: TaskModel, changes: Changes, budget: number): number {
  const { now, gateChecks } = model;
  let left = budget;
  for (const gate of earliest(gateChecks, now, GATE_BATCH_SIZE)) {
    if (left <= 0) break;
    const closed = model.closedGates.get(gate);
    if (closed !== undefined) left = releaseRerouted(model, gate, changes, left);
    if (left <= 0) break;
    if (gate === SUSPECTS) {
      reviewSeats(model);
      left = releaseSuspects(model, changes, left);
      if (left <= 0) gateChecks.set(gate, now);
      else if (hasWithheld(model, gate)) gateChecks.set(gate, now + TICKET_CHECK_MS);
      else if (model.seats.size > 0) gateChecks.set(gate, now + GATE_CHECK_MS);
      else gateChecks.delete(gate);
    } else if (closed === undefined) {
      left = releaseAll(model, gate, changes, left);
      if (hasWithheld(model, gate)) gateChecks.set(gate, now);
      else for (const map of [gateChecks, model.probes]) map.delete(gate);
    } else if (now < closed.probeAt) {
      gateChecks.set(gate, Math.min(closed.probeAt, now + GATE_CHECK_MS));
    } else {
      left = releaseProbe(model, gate, changes, left);
      gateChecks.set(gate, left <= 0 ? now : now + (hasWithheld(model, gate) ? TICKET_CHECK_MS : GATE_CHECK_MS));
    }
  }
  return left;
}
