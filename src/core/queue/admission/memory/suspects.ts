// Runs suspects apart. The model of suspects.lua, which explains the rules.

import { BUS_ONLY } from '../../../../base/instances.js';
import { choose } from '../../registry/agent-rules.js';
import { pathOf } from '../../tasks/lineage.js';
import { agentsOf } from '../../tasks/memory/assign.js';
import type { TaskModel, TaskRecord } from '../../tasks/memory/model.js';
import { SUSPECT_LOSSES, SUSPECTS } from '../../tasks/rules/suspects.js';
import { demandOf, isUnavailable } from './agents.js';
import { checkLater, withhold } from './gates.js';
import { freeSlots } from './slots.js';

const TURN_MS = 30_000;
const TURN_GROWTH = 8;
const MOVE_MS = 5000;

interface Candidate {
  readonly name: string;
  readonly instance: string;
  readonly process: string;
  readonly rank: number;
}

export const isSuspect = ({ lostAlone, lost }: TaskRecord): boolean =>
  lostAlone !== undefined && lost >= SUSPECT_LOSSES;

/** The suspects that run in a process or are on their way to it. Drops the entries of all others. */
function seatedIn(model: TaskModel, process: string): TaskRecord[] {
  const found = (model.seats.get(process) ?? [])
    .flatMap((id) => model.tasks.get(id) ?? [])
    .filter(({ state, withheldBy }) => state === 'running' || (state === 'ready' && withheldBy === undefined))
    .filter((record) => isSuspect(record) && record.seat?.processId === process);
  writeSeats(model, process, found);
  return found;
}

function writeSeats(model: TaskModel, process: string, records: readonly TaskRecord[]): void {
  const ids = records.map(({ task }) => task.id);
  if (ids.length === 0) model.seats.delete(process);
  else model.seats.set(process, ids);
}

function hasTurnBefore(model: TaskModel, other: TaskRecord, { task, lost }: TaskRecord): boolean {
  if (pathOf(task.lineage ?? {}).includes(other.task.id)) return false;
  return model.now < other.startedAt! + TURN_MS * TURN_GROWTH ** (Math.max(other.lost, lost) - SUSPECT_LOSSES);
}

/** `isClaim`: suspects that are only on their way do not count. */
function hasRoom(model: TaskModel, process: string, record: TaskRecord, isClaim = false): boolean {
  return seatedIn(model, process).every(
    (other) => other === record || (other.state === 'running' ? !hasTurnBefore(model, other, record) : isClaim),
  );
}

/** Returns the other suspects of the process. */
function takeSeat(model: TaskModel, record: TaskRecord, process: string, instance: string): TaskRecord[] {
  const others = seatedIn(model, process).filter((other) => other !== record);
  record.seat = { processId: process, instance, since: model.now };
  writeSeats(model, process, [record, ...others]);
  checkLater(model, SUSPECTS);
  return others;
}

/** The best agent whose process has room. The process of the previous seat counts as full. */
function chooseSeat(model: TaskModel, record: TaskRecord): Candidate | undefined {
  const view = agentsOf(model);
  const offers = view.offers(record.task.capability).toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const best = choose(view, offers, demandOf(model, record), ({ instance, capacity }) => {
    const process = view.processOf(instance);
    if (!hasRoom(model, process, record)) return undefined;
    return (model.held.get(instance)?.size ?? 0) / capacity + (process === record.seat?.processId ? 1 : 0);
  });
  return best && { ...best.agent, process: view.processOf(best.agent.instance), rank: best.rank };
}

/** See goes_before in suspects.lua. undefined: the task of a stale entry is gone. */
export function compareTurns(a: TaskRecord | undefined, b: TaskRecord | undefined): number {
  const lostA = a?.lost ?? 0;
  const lostB = b?.lost ?? 0;
  if (lostA !== lostB || lostA <= SUSPECT_LOSSES) return lostA - lostB;
  return Math.floor(b?.startedAt ?? 0) - Math.floor(a?.startedAt ?? 0);
}

export const findsSeat = (model: TaskModel, record: TaskRecord): boolean =>
  !isSuspect(record) || chooseSeat(model, record) !== undefined;

/**
 * Seats a suspect that is about to be published. Returns the fields that address its message, or undefined if it is
 * withheld.
 */
export function inviteSuspect(model: TaskModel, record: TaskRecord): { readonly assignedTo?: string } | undefined {
  if (!isSuspect(record)) return {};
  const agent = chooseSeat(model, record);
  if (agent === undefined) return void withhold(model, record, SUSPECTS);
  takeSeat(model, record, agent.process, agent.instance);
  return record.task.assignedTo !== undefined || agent.instance.startsWith(BUS_ONLY) ? {} : { assignedTo: agent.name };
}

export const isApart = (model: TaskModel, record: TaskRecord, instance: string): boolean =>
  !isSuspect(record) || hasRoom(model, agentsOf(model).processOf(instance), record, true);

/** Call it for a suspect that starts. */
export function suspectStarted(model: TaskModel, record: TaskRecord, instance: string): void {
  const others = takeSeat(model, record, agentsOf(model).processOf(instance), instance);
  const running = others.filter(({ state }) => state === 'running');
  for (const other of running) other.aloneIn = undefined;
  record.aloneIn = running.length === 0 && isSuspect(record) ? record.attempt + 1 : undefined;
}

/** Records a loss that `record.lost` already includes. */
export function recordLoss(model: TaskModel, record: TaskRecord): void {
  const view = agentsOf(model);
  const isRegistered = view.wasAgent(record.holder!);
  if (record.lost < SUSPECT_LOSSES) record.lostAlone = undefined;
  else if (record.lostAlone !== undefined || isRegistered)
    record.lostAlone = (record.lostAlone ?? 0) + (record.aloneIn === record.attempt ? 1 : 0);
}

/** See record_company in suspects.lua. Call it before the loss is counted. */
export function recordCompany(record: TaskRecord, blamed: readonly string[]): void {
  if (blamed.length > 0) record.lostBeside = [...(record.lost > 0 ? (record.lostBeside ?? []) : []), ...blamed];
}

function forgiveAncestors(model: TaskModel, { task, lostAlone }: TaskRecord): void {
  for (const id of lostAlone ? pathOf(task.lineage ?? {}) : []) {
    const ancestor = model.tasks.get(id);
    if (ancestor !== undefined && ancestor.finishedAt === undefined) ancestor.lost = Math.min(ancestor.lost, 1);
  }
}

export function forgiveCompany(model: TaskModel, record: TaskRecord): void {
  forgiveAncestors(model, record);
  for (const id of record.lostBeside ?? []) {
    const suspect = model.tasks.get(id);
    if (suspect === undefined || suspect.finishedAt !== undefined || suspect.lost <= SUSPECT_LOSSES) continue;
    suspect.lost -= 1;
    if (suspect.lostAlone) suspect.lostAlone -= 1;
  }
  record.lostBeside = undefined;
}

/** Withholds a suspect that was lost or declined, so that the gate decides when it goes next. Returns whether it did. */
export function putBack(model: TaskModel, record: TaskRecord): boolean {
  if (!isSuspect(record)) return false;
  freeSlots(model, record);
  record.readyAt = model.now;
  withhold(model, record, SUSPECTS);
  return true;
}

/**
 * Frees the seats of suspects that have left, and of those that wait for an agent that is gone, or while another is
 * free.
 */
export function reviewSeats(model: TaskModel): void {
  for (const process of [...model.seats.keys()].sort()) {
    for (const record of seatedIn(model, process)) {
      const { instance, since } = record.seat!;
      if (record.state !== 'ready' || model.now < since + MOVE_MS) continue;
      const isAnotherFree = (chooseSeat(model, record)?.rank ?? 1) < 1;
      if (isAnotherFree || isUnavailable(model, instance, 'choice')) withhold(model, record, SUSPECTS);
    }
  }
}
