// Schemas of schedules, which submit tasks by cron expression or interval. schemas/schedule.json is generated from this
// file.
import { z } from 'zod';
import { retryPolicy } from '../../base/async/retry.js';
import { json } from '../../base/json/value.js';
import { agentName, limitKey, limitKeyWithWeight, name } from '../../base/names.js';
import { priorityInput } from '../../base/priority.js';
import { withAlternatives } from '../../base/validation/alternatives.js';
import { SCHEDULE_ALTERNATIVES } from '../../base/wire/task-alternatives.js';
import { requiredTags } from '../queue/routing/contract.js';
import { constraints, expirationMs, limitKeys, lockNames, orderKey, rootFields } from '../tasks/contract.js';

/** Leaves room for the timestamp in a task id, which starts with the schedule's name. */
export const MAX_SCHEDULE_NAME = 47;
export const MAX_CATCH_UP = 100;

export const scheduleName = name
  .max(MAX_SCHEDULE_NAME)
  .meta({ description: 'The name of the schedule, and the prefix of its task ids.' });

export const overlap = z.enum(['skip', 'allow', 'cancel_previous', 'queue']).meta({
  description:
    'What to do if an earlier task or one of its descendants has not finished. skip (default): skip this occurrence. allow: run both. cancel_previous: cancel the earlier tasks and their descendants. queue: run one occurrence afterwards and skip any others.',
});
export const catchUp = z.enum(['none', 'last', 'all']).meta({
  description:
    'Which occurrences to run that were missed while no manager was running: none, last (default), or all. They run one at a time, unless overlap is allow or cancel_previous.',
});

/** What a schedule submits each time. */
export const scheduledTask = z.strictObject({
  capability: name.meta({ description: 'The capability that an agent must offer.' }),
  parameters: json.optional().meta({ description: "The handler's input." }),
  priority: priorityInput.optional(),
  constraints: constraints.optional(),
  assigned_to: agentName.optional().meta({ description: 'The only agent that may run the task.' }),
  requires: requiredTags.optional(),
  route: z.enum(['queue', 'least-connections']).optional(),
  limits: limitKeys.optional(),
  locks: lockNames.optional(),
  tenant: limitKey.optional(),
  order_key: orderKey.optional(),
  retry: retryPolicy.optional(),
  expiration_ms: expirationMs.optional(),
  // Each task is the root of a new tree, with a budget of its own.
  ...rootFields,
});

/** A schedule as a client defines it, with either cron or every_ms. */
export const scheduleSpec = z.strictObject({
  name: scheduleName,
  cron: z.string().min(1).max(128).optional().meta({
    description: "Five fields (minute hour day month weekday), six with leading seconds, or an alias such as '@daily'.",
  }),
  every_ms: z
    .int()
    .min(1000)
    .max(31_536_000_000)
    .optional()
    .meta({ description: 'An interval, counted from the creation of the schedule.' }),
  time_zone: z.string().min(1).max(64).optional().meta({ description: 'The IANA time zone of `cron`. Default UTC.' }),
  /** The task to submit at each occurrence, with the fields of a task in a run. */
  task: withAlternatives(scheduledTask, SCHEDULE_ALTERNATIVES),
  overlap: overlap.optional(),
  catch_up: catchUp.optional(),
  catch_up_limit: z.int().min(1).max(MAX_CATCH_UP).optional().meta({
    description: 'With catch_up all: runs only this many of the newest missed occurrences. Default: no limit.',
  }),
  jitter_ms: z.int().min(1).max(86_400_000).optional().meta({
    description: 'Delays each task by a random time of up to this many ms, to spread out schedules that fire together.',
  }),
});
export type ScheduleSpec = z.infer<typeof scheduleSpec>;

/** A stored schedule as `muster schedule show --json` prints it. */
export const schedule = z.strictObject({
  ...scheduleSpec.shape,
  /** Schedules that a version before 0.2 stored may have other constraints. */
  task: scheduledTask.extend({
    constraints: constraints.loose().optional(),
    limits: z.array(limitKeyWithWeight).optional(),
  }),
  /** Whether the schedule is paused. */
  paused: z.boolean(),
  next_at: z.string().optional().meta({ description: 'The next occurrence. Absent while the schedule is paused.' }),
  queued_at: z.string().optional().meta({
    description: 'The oldest occurrence that waits for the previous task to finish, or for room under a cap.',
  }),
  waits_for: z.string().optional().meta({
    description: 'The task that this occurrence waits for. If it is cancelled, its handler has not returned.',
  }),
  /** The last occurrence that submitted a task. */
  last_at: z.string().optional(),
  /** The id of that task. */
  last_task: z.string().optional(),
  fired: z.int().meta({ description: 'The number of tasks submitted.' }),
  skipped: z.int().meta({
    description: 'The number of occurrences skipped by the overlap or catch-up policy.',
  }),
  /** When it was added. */
  created_at: z.string(),
  /** When it last changed. */
  updated_at: z.string(),
});
export type Schedule = z.infer<typeof schedule>;
