// Operations on schedules: add, list, show, remove, pause, resume and run them.
import { z } from 'zod';
import { digestOf } from '../../base/json/digest.js';
import { taskId } from '../../base/names.js';
import { pageInStore, pageQuery, tenantFilter } from '../../base/paging.js';
import { gives, page, takes } from '../../base/validation/named-schemas.js';
import { nextMoments, Schedules } from '../../core/schedules/client.js';
import { schedule, scheduleName, scheduleSpec } from '../../core/schedules/contract.js';
import { ScheduleNotFound } from '../../core/schedules/errors.js';
import { schedulesOf, toSchedule } from '../../core/schedules/prepare.js';
import { type BaseCaller, sdkOperation, storeQuery } from './definition.js';
import type { Change } from './journaled.js';

const spec = takes('ScheduleSpec', scheduleSpec);
const stored = gives('Schedule', schedule);
const shown = gives(
  'ScheduleWithMoments',
  schedule.extend({
    next: z.array(z.string()).meta({ description: 'The next times it is due. While it is paused, it skips them.' }),
  }),
);
const params = z.strictObject({ name: scheduleName });

const schedulesFor = ({ instance, callerContext }: BaseCaller['client']) => new Schedules(instance, callerContext);

export const scheduleChange = (action: string, name: string): Change => ({
  action,
  object: name,
  async state({ schedules }) {
    const found = await schedules.find(name);
    if (found === undefined) return undefined;
    if (action === 'schedule.run') return { last_task: found.lastTask };
    const { name: _, task, ...timing } = found.spec;
    const { parameters, ...options } = task;
    // The erasure of a tenant does not reach the journal.
    const taskOptions =
      task.tenant === undefined ? options : { capability: task.capability, options: digestOf(options) };
    return { ...timing, ...taskOptions, input: digestOf(parameters ?? {}), paused: found.paused };
  },
});

export const addSchedule = sdkOperation({
  id: 'addSchedule',
  path: 'POST /api/v1/schedules',
  command: 'schedule add',
  role: 'operator',
  summary: 'Add a schedule; managers submit its tasks',
  input: spec,
  output: stored,
  answer: 'The stored schedule.',
  creates: { location: '/api/v1/schedules/{name}', locationMeans: 'The path of the schedule.' },
  errors: ['SCHEDULE_EXISTS', 'PAYLOAD_TOO_LARGE'],
  changes: ({ name }) => scheduleChange('schedule.add', name),
  run: ({ client }, given) => schedulesFor(client).add(given),
});

export const listSchedules = storeQuery({
  id: 'listSchedules',
  path: 'GET /api/v1/schedules',
  command: 'schedule list',
  role: 'viewer',
  summary: 'Schedules, in the order of their names',
  input: z.strictObject({ tenant: tenantFilter, ...pageQuery }),
  output: page('SchedulePage', stored),
  answer: 'A page of schedules.',
  run: async ({ schedules }, { tenant, ...at }) =>
    pageInStore(
      'schedules',
      (range) => schedulesOf(schedules, tenant, range),
      ({ name }) => name,
      at,
    ),
});

export const putSchedule = sdkOperation({
  id: 'putSchedule',
  path: 'PUT /api/v1/schedules/{name}',
  command: 'schedule add',
  role: 'operator',
  summary: 'Add a schedule, or replace the one with this name and keep its counters',
  params,
  input: spec,
  output: stored,
  answer: 'The stored schedule.',
  errors: ['PAYLOAD_TOO_LARGE'],
  changes: ({ name }) => scheduleChange('schedule.put', name),
  run: ({ client }, given) => schedulesFor(client).add(given, { replace: true }),
});

export const showSchedule = storeQuery({
  id: 'showSchedule',
  path: 'GET /api/v1/schedules/{name}',
  command: 'schedule show',
  role: 'viewer',
  summary: 'A schedule with all its fields, and the next times it is due',
  params,
  input: z.strictObject({
    next: z.coerce
      .number()
      .int()
      .min(1)
      .max(100)
      .default(5)
      .meta({ description: 'How many of the next times to list.' }),
  }),
  output: shown,
  answer: 'The schedule.',
  errors: ['SCHEDULE_NOT_FOUND'],
  async run({ schedules, now }, { name, next }) {
    const found = await schedules.find(name);
    if (found === undefined) throw ScheduleNotFound(name);
    return { ...toSchedule(found), next: nextMoments(found, await now(), next) };
  },
});

export const removeSchedule = sdkOperation({
  id: 'removeSchedule',
  path: 'DELETE /api/v1/schedules/{name}',
  command: 'schedule remove',
  role: 'operator',
  summary: 'Remove a schedule; the tasks it submitted stay',
  params,
  answer: 'The schedule was removed.',
  errors: ['SCHEDULE_NOT_FOUND'],
  changes: ({ name }) => scheduleChange('schedule.remove', name),
  run: ({ client }, { name }) => schedulesFor(client).remove(name),
});

export const pauseSchedule = sdkOperation({
  id: 'pauseSchedule',
  path: 'POST /api/v1/schedules/{name}/pause',
  command: 'schedule pause',
  role: 'operator',
  summary: 'Pause a schedule: it submits no tasks until it is resumed',
  params,
  output: stored,
  answer: 'The schedule.',
  errors: ['SCHEDULE_NOT_FOUND'],
  changes: ({ name }) => scheduleChange('schedule.pause', name),
  run: ({ client }, { name }) => schedulesFor(client).pause(name),
});

export const resumeSchedule = sdkOperation({
  id: 'resumeSchedule',
  path: 'POST /api/v1/schedules/{name}/resume',
  command: 'schedule resume',
  role: 'operator',
  summary: 'Resume a paused schedule, from the next time it is due',
  params,
  output: stored,
  answer: 'The schedule.',
  errors: ['SCHEDULE_NOT_FOUND'],
  changes: ({ name }) => scheduleChange('schedule.resume', name),
  run: ({ client }, { name }) => schedulesFor(client).resume(name),
});

export const runSchedule = sdkOperation({
  id: 'runSchedule',
  path: 'POST /api/v1/schedules/{name}/run',
  command: 'schedule run',
  role: 'operator',
  summary: 'Submit the task of a schedule now, whether it is due or not',
  params,
  output: gives('ScheduledTask', z.strictObject({ id: taskId })),
  answer: 'The submitted task.',
  creates: { location: '/api/v1/tasks/{id}', locationMeans: 'The path of the task.' },
  idempotency: 'Repeating a request with the same key returns the same task. Keys are scoped to the caller.',
  errors: ['SCHEDULE_NOT_FOUND', 'ORDER_KEY_FULL', 'BACKLOG_FULL'],
  changes: ({ name }) => scheduleChange('schedule.run', name),
  async run({ client, idempotencyKey }, { name }) {
    const { id } = await schedulesFor(client).run(name, { idempotencyKey });
    return { id };
  },
});

export const operations = [
  addSchedule,
  listSchedules,
  putSchedule,
  showSchedule,
  removeSchedule,
  pauseSchedule,
  resumeSchedule,
  runSchedule,
];
