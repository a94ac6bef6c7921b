// Decides how many tasks of a limit may be ready at once. The model of invitations.lua, which explains the rules.

import { burstOf } from '../../limits/rules.js';
import { agentsOf } from '../../tasks/memory/assign.js';
import type { Invitation, LimitRecord, TaskModel, TaskRecord } from '../../tasks/memory/model.js';
import type { NewTask } from '../../tasks/store-types.js';
import { freeSlotsOf, keysOf, msUntilSlot, msUntilTokens, pausedMs, termsOf, weightAt } from './capacity.js';
import { blockingStart } from './gates.js';

export const HOLD_MS = 250;
/** The routes under which a limit holds a slot for a handler that has lent it. */
export const [ASKED, KEPT] = ['#back', '#lent'];
const RESCUE_HOLD_MS = 4000;
const MAX_REFUSALS = 4;
const [MIN_WINDOW, DEFAULT_WINDOW, MAX_WINDOW] = [4, 16, 64];
const [MIN_RECHECK_MS, MAX_RECHECK_MS] = [1000, 60_000];

export function queueName({ capability, assignedTo, requires = '', release = '' }: NewTask): string {
  const needs = requires + release === '' ? '' : `?${requires};${release}`;
  return `#${capability}${assignedTo === undefined ? '' : `@${assignedTo}`}${needs}`;
}

export const routeOf = (task: NewTask): string => `${task.priority}${queueName(task)}`;

export const invitationsOf = (model: TaskModel, key: string): ReadonlyMap<string, Invitation> =>
  model.invitations.get(key) ?? new Map();

export function addInvitation(model: TaskModel, key: string, id: string, terms: Omit<Invitation, 'since'>): void {
  model.invitations.set(key, (model.invitations.get(key) ?? new Map()).set(id, { ...terms, since: model.now }));
}

/** Returns whether the task had an invitation. */
export function withdrawInvitation(model: TaskModel, key: string, id: string): boolean {
  const invitations = model.invitations.get(key);
  if (invitations?.delete(id) !== true) return false;
  if (invitations.size === 0) model.invitations.delete(key);
  if (key !== model.admitting) model.freed.push(key);
  return true;
}

function windowOf(model: TaskModel, capability: string): number {
  const offers = agentsOf(model).offers(capability);
  const slots = offers.reduce((sum, { capacity }) => sum + capacity, 0);
  return offers.length === 0 ? DEFAULT_WINDOW : Math.max(MIN_WINDOW, Math.min(2 * slots, MAX_WINDOW));
}

/** Whether a pause or a breaker stops a task, so that holding capacity for it would be a waste. */
function isHeldBack(model: TaskModel, id: string): boolean {
  const record = model.tasks.get(id);
  if (record === undefined) return false;
  return blockingStart(model, record) !== undefined || keysOf(record).some((key) => pausedMs(model, key) > 0);
}

/** The capacity that the limit keeps for a task other than `id`. */
export function keptForAnother(model: TaskModel, key: string, id: string): LimitRecord['kept'] {
  const kept = model.limits.get(key)?.kept;
  return kept !== undefined && kept.id !== id && kept.ends > model.now && !isHeldBack(model, kept.id)
    ? kept
    : undefined;
}

/** The task's lender, if the limit keeps a slot for that lender and its borrowers. */
function lenderAt(model: TaskModel, key: string, { lender }: TaskRecord): string | undefined {
  return invitationsOf(model, key).get(lender ?? '')?.route === KEPT ? lender : undefined;
}

/** What a limit has promised to other tasks than this one. Without `route`, only what counts against all routes. */
function promised(model: TaskModel, key: string, record: TaskRecord, route: string | undefined) {
  const { now } = model;
  const { task } = record;
  const except = lenderAt(model, key, record) ?? task.id;
  // P0 does not wait for the agents of a lower class.
  const endOf = ({ route: its, since, ends }: Invitation): number =>
    task.priority === 0 && /^[1-3]/.test(its) ? Math.min(ends, since + HOLD_MS) : ends;
  const all = [...invitationsOf(model, key)].flatMap(([id, invitation]) =>
    id === except ? [] : [{ ...invitation, id }],
  );
  const own = all.filter((invitation) => invitation.route === route);
  const others: Pick<Invitation, 'weight' | 'ends'>[] = all
    .filter((invitation) => invitation.route !== route)
    .filter(({ id, since, ends }) => ends <= since + MIN_RECHECK_MS || !isHeldBack(model, id))
    .map((invitation) => ({ weight: invitation.weight, ends: endOf(invitation) }))
    .filter(({ ends }) => ends > now);
  const kept = keptForAnother(model, key, task.id);
  if (kept !== undefined && model.tasks.get(record.lender ?? '')?.state !== 'running') others.push(kept);
  const age = now - Math.max(...own.map(({ since }) => since));
  const recheckIn = own.length === 0 ? [] : [Math.max(MIN_RECHECK_MS, Math.min(3 * age, MAX_RECHECK_MS))];
  return {
    slots: own.length + others.length,
    tokens: [...own, ...others].reduce((sum, { weight }) => sum + weight, 0),
    own: own.length,
    changesIn: Math.min(...recheckIn, ...others.map(({ ends }) => Math.min(ends - now, MIN_RECHECK_MS))),
  };
}

function msUntilRoomOn(route: string | undefined, model: TaskModel, key: string, record: TaskRecord) {
  const { task } = record;
  const { concurrency, rate } = termsOf(model, key);
  const forSlot = msUntilSlot(model, key);
  if (forSlot !== undefined || (concurrency ?? rate) === undefined) return forSlot;
  const { slots, tokens, own, changesIn } = promised(model, key, record, route);
  if (slots >= freeSlotsOf(model, key) || own >= windowOf(model, task.capability)) return changesIn;
  const weight = weightAt(record, key);
  const wait = msUntilTokens(model, key, weight);
  if (rate === undefined || weight === 0 || tokens === 0) return wait;
  const forAll =
    tokens + weight > burstOf(rate) ? Number.POSITIVE_INFINITY : msUntilTokens(model, key, tokens + weight);
  return forAll === undefined ? undefined : Math.max(wait ?? 0, Math.min(changesIn, forAll));
}

/** undefined: the task may be invited now. 0: it must wait until a slot is freed. Otherwise when to check again, in ms. */
export const msUntilRoom = (model: TaskModel, key: string, record: TaskRecord): number | undefined =>
  msUntilRoomOn(routeOf(record.task), model, key, record);

/** The same, as if the task's agents had taken all older invitations. */
export const msUntilSharedRoom = (model: TaskModel, key: string, record: TaskRecord): number | undefined =>
  msUntilRoomOn(undefined, model, key, record);

/** Removes what the limit held for lenders that did not come back in time. */
export function dropLapsedLoans(model: TaskModel, key: string): void {
  for (const [id, { route, ends }] of invitationsOf(model, key))
    if ((route === ASKED || route === KEPT) && ends <= model.now) withdrawInvitation(model, key, id);
}

/** Called for a task that has room at all its limits, and is about to become ready. */
export function invite(model: TaskModel, record: TaskRecord): void {
  const { task, refusals = 0, rescuedAt } = record;
  const ends = model.now + HOLD_MS * 4 ** Math.min(refusals, MAX_REFUSALS);
  const slotEnds = rescuedAt === undefined ? ends : Math.max(ends, rescuedAt + RESCUE_HOLD_MS);
  for (const key of keysOf(record)) {
    const { concurrency, rate } = termsOf(model, key);
    const weight = weightAt(record, key);
    const lender = lenderAt(model, key, record);
    if (lender !== undefined) withdrawInvitation(model, key, lender);
    if ((concurrency ?? rate) !== undefined)
      addInvitation(model, key, task.id, {
        weight,
        ends: concurrency === undefined ? ends : slotEnds,
        route: routeOf(task),
      });
  }
}
