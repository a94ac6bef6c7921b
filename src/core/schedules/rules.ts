// Decides which occurrence of a due schedule fires, which are skipped, and when the schedule is next due.
import type { ScheduleSpec } from './contract.js';
import { momentAfter, momentsUpTo, type Recurrence } from './recurrence.js';
import type { ScheduleStep, StoredSchedule } from './redis-store.js';

/** With catch_up 'none', an occurrence this late still fires. That leaves time for a manager failover. */
export const GRACE_MS = 30_000;
/** Skipped cron occurrences are counted one by one, up to this many. */
const MAX_COUNTED = 200;
/** While a schedule holds this many occurrences, later ones stay due. */
export const MAX_HELD = 1000;

export interface ScheduleDecision {
  /** The occurrence to fire, or undefined if all are skipped. */
  readonly moment?: number;
  /** The number of earlier occurrences that are skipped. */
  readonly skipped: number;
  readonly nextAt?: number;
}

export function recurrenceOf(spec: ScheduleSpec, anchorAt: number): Recurrence {
  return {
    timeZone: spec.time_zone ?? 'UTC',
    anchorAt,
    cron: spec.cron,
    everyMs: spec.every_ms,
  };
}

/**
 * `nextAt` is the oldest unfired occurrence, not after `now`. Returns one occurrence per call, even with catch_up
 * 'all'.
 *
 *   due                  none                     last        all, limit 2
 *   09:00 (now 09:00)    09:00                    09:00       09:00
 *   06:00 07:00 08:00    nothing, 3 skipped       08:00       07:00, then 08:00
 *   (now 08:30)
 */
export function decideSchedule(spec: ScheduleSpec, anchorAt: number, nextAt: number, now: number): ScheduleDecision {
  const recurrence = recurrenceOf(spec, anchorAt);
  const policy = spec.catch_up ?? 'last';
  const limit = policy === 'all' ? spec.catch_up_limit : 1;
  const kept = limit === undefined ? [] : momentsUpTo(recurrence, now, nextAt, limit);
  // Fire the stored occurrence even if another version of croner does not compute it again.
  const moment = kept.at(-1) ?? nextAt;
  const next = momentAfter(recurrence, moment);
  const rest = next === undefined ? {} : { nextAt: next };
  const before = countBetween(recurrence, nextAt, moment);
  if (policy === 'none' && now - moment > GRACE_MS) return { skipped: before + 1, ...rest };
  return { moment, skipped: before, ...rest };
}

/** Whether the due occurrences were missed and must all run, so that the overlap policy would skip them for each other. */
export function mustCatchUp({ spec, anchorAt }: StoredSchedule, nextAt: number, now: number): boolean {
  if (spec.catch_up !== 'all' || spec.overlap === 'allow' || spec.overlap === 'cancel_previous') return false;
  return now - nextAt > GRACE_MS || (momentAfter(recurrenceOf(spec, anchorAt), nextAt) ?? now + 1) <= now;
}

/**
 * The step that passes the due occurrences, and holds those that the catch-up policy keeps. The ones for which there is
 * no room stay due.
 */
export function holdingStep({ spec, anchorAt, revision, held }: StoredSchedule, nextAt: number, now: number) {
  const recurrence = recurrenceOf(spec, anchorAt);
  const decision = decideSchedule(spec, anchorAt, nextAt, now);
  const moments: number[] = [];
  let next = decision.moment ?? decision.nextAt;
  while (next !== undefined && next <= now && held.length + moments.length < MAX_HELD) {
    moments.push(next);
    next = momentAfter(recurrence, next);
  }
  const step: Omit<ScheduleStep, 'moment'> = {
    name: spec.name,
    revision,
    kind: 'due',
    overlap: spec.overlap ?? 'skip',
    decidedOn: nextAt,
    skipped: decision.skipped,
    nextAt: next,
  };
  return { step, moments };
}

/** The number of occurrences in [from, until). */
export function countBetween(recurrence: Recurrence, from: number, until: number): number {
  if (until <= from) return 0;
  if (recurrence.everyMs !== undefined) return Math.round((until - from) / recurrence.everyMs);
  return momentsUpTo(recurrence, until - 1, from, MAX_COUNTED).length;
}

/** The id is deterministic, so that concurrent managers cannot create two tasks for one occurrence. */
export function scheduledTaskId(name: string, moment: number): string {
  const stamp = new Date(moment).toISOString().slice(0, 19).replace(/[-:]/g, '').toLowerCase();
  return `${name}-${stamp}z`;
}

/** The schedule that gives this id to an occurrence or to a manual run, if any. */
export const scheduleOfTask = (id: string): string | undefined =>
  /^(.+)-(?:\d{8}t\d{6}z|hand-[\w-]{8,11})$/.exec(id)?.[1];

/** The tasks of a schedule whose trees may be unfinished. */
export function tasksOf({ earlierTasks = [], lastTask }: Pick<StoredSchedule, 'earlierTasks' | 'lastTask'>): string[] {
  return lastTask === undefined ? [...earlierTasks] : [...new Set([...earlierTasks, lastTask])];
}
