// The capacity of a limit in the task model. The model of capacity.lua.

import { capSpent, costOf, emptyWaitQueue, patternsOf, spend, waitForToken } from '../../limits/rules.js';
import type { LimitDefinition } from '../../limits/store.js';
import { readUses } from '../../limits/uses.js';
import { addTo, type LimitRecord, removeFrom, type TaskModel, type TaskRecord } from '../../tasks/memory/model.js';
import { NEW_CLASS_ORDER } from '../../tasks/rules/class-order.js';

export const keysOf = ({ task }: TaskRecord): string[] => readUses(task.limit).map(({ key }) => key);

/** The tokens that a task needs from a limit. */
export function weightAt({ task, resumes }: TaskRecord, key: string): number {
  return resumes === true ? 0 : (readUses(task.limit).find((use) => use.key === key)?.weight ?? 1);
}

/** The definition that applies to a key: its own, or that of its longest pattern. */
export function termsOf(model: TaskModel, key: string): LimitDefinition & { readonly pattern?: string } {
  const own = model.limits.get(key)?.definition;
  if (own !== undefined) return own;
  const pattern = patternsOf(key).find((name) => model.limits.has(name));
  return pattern === undefined ? {} : { ...model.limits.get(pattern)!.definition, pattern };
}

export function spentUntilOf(model: TaskModel, key: string): number {
  const { spentUntil = 0, spentAt, lastWeight } = model.limits.get(key) ?? {};
  return capSpent(termsOf(model, key).rate, spentUntil, spentAt, lastWeight);
}

export function limitOf(model: TaskModel, key: string): LimitRecord {
  const known = model.limits.get(key);
  if (known !== undefined) return known;
  const classes = [emptyWaitQueue(), emptyWaitQueue(), emptyWaitQueue(), emptyWaitQueue()] as const;
  const made: LimitRecord = { spentUntil: 0, classes, classOrder: NEW_CLASS_ORDER, resumed: new Map() };
  model.limits.set(key, made);
  return made;
}

export function hasWaiting(model: TaskModel, key: string): boolean {
  return model.limits.get(key)?.classes.some(({ lines }) => lines.size > 0) === true;
}

/** Schedules a manager's check of the limit at this time, unless an earlier check is scheduled. */
export function checkLimitAt(model: TaskModel, key: string, at: number): void {
  model.refills.set(key, Math.min(at, model.refills.get(key) ?? Number.POSITIVE_INFINITY));
}

/** Deletes the state of a key without a definition of its own, or schedules a check for when it is no longer needed. */
export function deleteIfIdle(model: TaskModel, key: string): void {
  const limit = model.limits.get(key);
  if (limit === undefined || limit.definition !== undefined || hasWaiting(model, key)) return;
  const { rate, pattern } = termsOf(model, key);
  const spentUntil = rate === undefined ? 0 : Math.ceil(spentUntilOf(model, key));
  const neededUntil = Math.max(limit.pausedUntil ?? 0, spentUntil, limit.kept?.ends ?? 0, ...graceEnds(model, key));
  if (neededUntil > model.now) checkLimitAt(model, key, neededUntil);
  else if (pattern === undefined || !model.using.has(key)) model.limits.delete(key);
}

export function pausedMs(model: TaskModel, key: string): number {
  return Math.max(0, (model.limits.get(key)?.pausedUntil ?? 0) - model.now);
}

const graceEnds = (model: TaskModel, key: string): number[] =>
  [...(model.limits.get(key)?.stopping?.values() ?? [])].filter((ends) => ends > model.now);

export function freeSlotsOf(model: TaskModel, key: string): number {
  const used = (model.using.get(key)?.size ?? 0) + graceEnds(model, key).length;
  return (termsOf(model, key).concurrency ?? Number.POSITIVE_INFINITY) - used;
}

/** undefined: a slot is free. 0: all are in use. Otherwise the ms until a pause or a grace period ends. */
export function msUntilSlot(model: TaskModel, key: string): number | undefined {
  const paused = pausedMs(model, key);
  if (paused > 0) return paused;
  if (freeSlotsOf(model, key) > 0) return undefined;
  const ends = graceEnds(model, key);
  return ends.length === 0 ? 0 : Math.min(...ends) - model.now;
}

export function msUntilTokens(model: TaskModel, key: string, weight: number): number | undefined {
  const { rate } = termsOf(model, key);
  return rate === undefined || weight === 0
    ? undefined
    : waitForToken(rate, spentUntilOf(model, key), model.now, weight);
}

export const holdsSlot = (model: TaskModel, key: string, id: string): boolean => model.using.get(key)?.has(id) === true;

/** Takes a slot and `weight` tokens, without checking the capacity. */
export function takeSlot(model: TaskModel, key: string, id: string, weight: number): void {
  const { rate, pattern } = termsOf(model, key);
  addTo(model.using, key, id);
  if (pattern !== undefined) limitOf(model, key);
  if (rate === undefined || weight === 0) return;
  const limit = limitOf(model, key);
  limit.spentUntil = spend(rate, spentUntilOf(model, key), model.now, weight);
  limit.lastWeight = weight;
  if (pattern !== undefined) limit.spentAt = model.now;
}

/** Returns the tokens of a task whose handler did not start. */
export function refund(model: TaskModel, key: string, weight: number): void {
  const { rate } = termsOf(model, key);
  const spentUntil = spentUntilOf(model, key);
  if (rate === undefined || weight === 0 || spentUntil <= model.now) return;
  limitOf(model, key).spentUntil = Math.max(model.now, spentUntil - costOf(rate, weight));
}

export function freeSlot(model: TaskModel, key: string, id: string): void {
  if (!holdsSlot(model, key, id)) return;
  removeFrom(model.using, key, id);
  model.freed.push(key);
}

/** Called after a change that may let a waiting task in, where the caller cannot admit it. A manager does. */
export function checkSoon(model: TaskModel, key: string): void {
  if (!hasWaiting(model, key)) deleteIfIdle(model, key);
  else if (msUntilSlot(model, key) !== 0) checkLimitAt(model, key, model.now);
}

/** Whether the limit has or will have capacity, but no check is scheduled. */
export function needsCheck(model: TaskModel, key: string, now: number): boolean {
  return !model.refills.has(key) && msUntilSlot({ ...model, now }, key) !== 0;
}
