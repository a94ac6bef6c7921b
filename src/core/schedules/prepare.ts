// Validates a schedule before it is stored, and builds its tasks.

import { InvalidInput } from '../../base/errors/errors.js';
import { digestOf } from '../../base/json/digest.js';
import type { NameRange } from '../../base/name-range.js';
import { isoTime } from '../../base/time/clock.js';
import { type Reword, validateConverted } from '../../base/validation/validate.js';
import type { BudgetTerms } from '../policies/budgets/contract.js';
import { checkBudgetTerms } from '../policies/budgets/open.js';
import { POLICIES } from '../policies/index.js';
import { withLimitTexts } from '../policies/limits/uses.js';
import { type Limits, prepareTask } from '../queue/submit/prepare.js';
import type { NewTask } from '../queue/submit/store.js';
import { type Schedule, type ScheduleSpec, scheduleSpec } from './contract.js';
import { cronAmbiguity } from './cron-dialects.js';
import { momentAfter, recurrenceProblem } from './recurrence.js';
import type { ScheduleStore, StoredSchedule } from './redis-store.js';
import { recurrenceOf, scheduledTaskId } from './rules.js';

/** Throws INVALID_INPUT for invalid fields, a cron expression that is invalid or never fires, or an oversized task. */
export function validateSchedule(
  value: unknown,
  now: number,
  limits: Limits,
  reword?: Reword,
): { readonly spec: ScheduleSpec; readonly anchorAt: number; readonly nextAt: number } {
  const spec = validateConverted(scheduleSpec, value, 'The schedule', reword);
  checkBudgetTerms(spec.task);
  // Round to whole seconds, the resolution of the timestamps in task ids.
  const anchorAt = Math.floor(now / 1000) * 1000;
  const recurrence = recurrenceOf(spec, anchorAt);
  const problem = recurrenceProblem(recurrence, now);
  if (problem !== undefined)
    throw InvalidInput(`The schedule '${spec.name}'`, cronAmbiguity(spec.cron ?? '') ?? problem);
  prepareScheduled(spec, scheduledTaskId(spec.name, now), now, undefined, sampleTraceparent, limits);
  return { spec, anchorAt, nextAt: momentAfter(recurrence, now)! };
}

const sampleTraceparent = `00-${'1'.repeat(32)}-${'1'.repeat(16)}-01`;

/**
 * Builds the task for one occurrence. `notBefore` is the start time after jitter. The task's message names the
 * schedule.
 */
export function prepareScheduled(
  spec: ScheduleSpec,
  id: string,
  moment: number,
  notBefore: number | undefined,
  traceparent: string,
  limits: Limits,
): NewTask {
  const later = notBefore === undefined ? {} : { not_before: isoTime(notBefore) };
  const schedule = { name: spec.name, at: isoTime(moment) };
  // The next occurrence waits for the cancelled handlers of this tree.
  const awaited = spec.overlap === 'cancel_previous' && { replaceable: true as const };
  return prepareTask(id, { ...spec.task, ...later, ...awaited, schedule }, traceparent, limits, POLICIES);
}

/** The budget that each task of the schedule gets, if any. */
export function scheduledBudget({ task: { budget, on_budget_spent } }: ScheduleSpec): BudgetTerms | undefined {
  return budget === undefined ? undefined : { budget, on_budget_spent };
}

/** Identifies a stored task as the one that this schedule submitted for this occurrence. */
export function scheduleDigest(name: string, moment: number): string {
  return digestOf({ schedule: name, moment });
}

export function toSchedule(stored: StoredSchedule): Schedule {
  const times = {
    next_at: stored.nextAt,
    queued_at: stored.held[0],
    last_at: stored.lastAt,
    created_at: stored.createdAt,
    updated_at: stored.updatedAt,
  };
  const known = Object.entries(times).filter((entry): entry is [string, number] => entry[1] !== undefined);
  return {
    ...stored.spec,
    task: withLimitTexts(stored.spec.task),
    paused: stored.paused,
    fired: stored.fired,
    skipped: stored.skipped,
    ...(stored.waitsFor !== undefined && { waits_for: stored.waitsFor }),
    last_task: stored.lastTask,
    ...(Object.fromEntries(known.map(([name, ms]) => [name, isoTime(ms)])) as Pick<
      Schedule,
      'created_at' | 'updated_at'
    >),
  };
}

/** The schedules whose tasks belong to the tenant, or all of them. */
export async function schedulesOf(
  store: ScheduleStore,
  tenant: string | undefined,
  range: NameRange = {},
): Promise<Schedule[]> {
  return (await store.list({ ...range, tenant }))
    .map(toSchedule)
    .filter(({ task }) => tenant === undefined || task.tenant === tenant);
}
