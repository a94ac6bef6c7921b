// client.schedules: tasks that managers submit at regular times.

import { InvalidInput } from '../../base/errors/errors.js';
import { digestOf } from '../../base/json/digest.js';
import { checkJson } from '../../base/json/encode.js';
import { listTenant } from '../../base/paging.js';
import { newTraceparent } from '../../base/telemetry/tracing.js';
import { checkFilter, checkOptions } from '../../base/validation/options.js';
import { SCHEDULE_ALTERNATIVES } from '../../base/wire/task-alternatives.js';
import type { CallerContext } from '../context/caller-context.js';
import { InputNotMovable } from '../data/values/errors.js';
import type { CoreInstance } from '../instance.js';
import { applyChange, type PerformChange } from '../journal/changes.js';
import { mayAccess, requireAccess } from '../permissions.js';
import { POLICIES } from '../policies/index.js';
import { refusalError } from '../queue/policy.js';
import { MAX_PER_ORDER_KEY } from '../queue/submit/rules/order.js';
import { isForeign, type Owned, requireOwn, storedName } from '../queue/submit/tenant-names.js';
import { OrderKeyFull } from '../queue/task/errors.js';
import type { SubmitOptions } from '../tasks/client.js';
import { TaskHandle } from '../tasks/client.js';
import { withFields } from '../tasks/option-fields.js';
import { inTaskOptions } from '../tasks/option-problems.js';
import type { Schedule, ScheduleSpec } from './contract.js';
import { scheduledTask } from './contract.js';
import { cronAmbiguity } from './cron-dialects.js';
import { ScheduleExists, ScheduleNotFound } from './errors.js';
import {
  prepareScheduled,
  scheduleDigest,
  scheduledBudget,
  schedulesOf,
  toSchedule,
  validateSchedule,
} from './prepare.js';
import { momentAfter, momentsAfter } from './recurrence.js';
import type { StoredSchedule } from './redis-store.js';
import { countBetween, holdingStep, recurrenceOf } from './rules.js';
import { announceFired } from './scheduler.js';

/** The options of submit() that the task of a schedule cannot have, since they concern one submission. */
type OfOneTask =
  | 'after'
  | 'dependencies'
  | 'onFailure'
  | 'key'
  | 'parent'
  | 'step'
  | 'detached'
  | 'unique'
  | 'idempotencyKey'
  | 'notBefore'
  | 'delayMs'
  | 'deadlineAt'
  | 'deadlineMs';

/** The argument of schedules.add(). */
export interface ScheduleOptions extends Omit<ScheduleSpec, 'task'> {
  /** The task to submit at each occurrence: its `capability` and `parameters`, and the options of submit(). */
  readonly task: Omit<SubmitOptions, OfOneTask> & Omit<ScheduleSpec['task'], keyof SubmitOptions>;
}

/** Recurring tasks, as `client.schedules`. See docs/guides/scheduling.md. */
export class Schedules {
  readonly #instance: CoreInstance;
  readonly #caller: CallerContext;
  readonly #perform: PerformChange;

  /** Use client.schedules. */
  constructor(instance: CoreInstance, caller: CallerContext, perform = applyChange) {
    this.#perform = perform;
    this.#caller = caller;
    this.#instance = instance;
  }

  /**
   * Stores a schedule. Managers submit a task at each occurrence. Rejects with INVALID_INPUT, or with SCHEDULE_EXISTS
   * unless `replace` is set. A replaced schedule keeps its counters, due occurrences and paused state. It also keeps its next
   * occurrence if the interval or cron expression is unchanged, so a program can add its schedules at every start. Its
   * tasks belong to the tenant of the handler that adds it, unless they name one.
   */
  async add(given: ScheduleOptions, options: { readonly replace?: boolean } = {}): Promise<Schedule> {
    checkOptions('schedules.add', options, { replace: true });
    const { schedules } = this.#instance.ports;
    const spec = (given?.task ? { ...given, task: withFields('The schedule', given.task) } : given) as ScheduleSpec;
    checkJson(spec, 'The schedule');
    const namer = this.#caller.namerFor(spec?.task?.tenant);
    const tenant = spec?.task?.tenant ?? namer.tenant;
    const owned = tenant === undefined ? spec : { ...spec, task: { ...spec.task, tenant } };
    const reword = inTaskOptions(given, { shape: scheduledTask.shape, alternatives: SCHEDULE_ALTERNATIVES });
    const valid = validateSchedule(owned, await schedules.now(), this.#limits, reword);
    const checked = { ...valid, spec: { ...valid.spec, name: await this.#storedName(valid.spec.name, namer) } };
    const { name, task } = checked.spec;
    const ambiguity = cronAmbiguity(checked.spec.cron ?? '');
    // A program adds its schedules at every start, and a stored one keeps its times.
    if (ambiguity !== undefined && (await schedules.find(name))?.spec.cron !== checked.spec.cron)
      throw InvalidInput(`The schedule '${valid.spec.name}'`, ambiguity);
    const replace = options.replace === true;
    const before = replace ? await schedules.find(name) : undefined;
    requireOwn('schedule', name, before?.spec.task, task);
    if (before !== undefined && digestOf(before.spec) === digestOf(checked.spec)) return toSchedule(before);
    // If the schedule fires between these two calls, its time is set back. The task id exists, so no duplicate is
    // created.
    const isRetimed = before !== undefined && recurrenceDigest(before.spec) !== recurrenceDigest(checked.spec);
    if (isRetimed) await this.#holdDue(name);
    const times = before === undefined || isRetimed ? checked : timesAfter(before, checked);
    const put = async () => (await schedules.put(checked.spec, times, before !== undefined)) !== 'exists';
    if (!(await this.#perform(replace ? 'schedule.put' : 'schedule.add', name, put))) {
      // It was added concurrently, possibly by another tenant.
      if (replace) return this.add(spec, options);
      throw ScheduleExists(name);
    }
    this.#instance.emitter.emit('schedule.added', { schedule: name, capability: task.capability });
    return this.#shown(name);
  }

  /** Returns a schedule with its next occurrence and counters, or undefined if it does not exist. */
  async get(name: string): Promise<Schedule | undefined> {
    const stored = await this.#instance.ports.schedules.find(await this.#storedName(name));
    return stored === undefined ? undefined : toSchedule(stored);
  }

  /** Returns the next occurrences (ISO 8601), even if the schedule is paused. Rejects with SCHEDULE_NOT_FOUND. */
  async moments(name: string, count: number): Promise<readonly string[]> {
    return nextMoments(
      await this.#found(await this.#storedName(name)),
      await this.#instance.ports.schedules.now(),
      count,
    );
  }

  /** All schedules that this login may access, or those whose tasks belong to `tenant`, sorted by name. */
  async list(options: { readonly tenant?: string } = {}): Promise<readonly Schedule[]> {
    checkOptions('schedules.list', options, { tenant: true });
    checkFilter('schedules.list', options);
    await requireAccess(this.#instance.ports, 'schedules', "'schedules.list'");
    const all = await schedulesOf(this.#instance.ports.schedules, listTenant(options.tenant));
    return all.filter(({ task }) => !isForeign(task, this.#caller));
  }

  /** Stops submitting tasks until the schedule is resumed. Rejects with SCHEDULE_NOT_FOUND. */
  async pause(name: string): Promise<Schedule> {
    name = await this.#storedName(name);
    await this.#holdDue(name);
    const { schedules } = this.#instance.ports;
    if (!(await this.#perform('schedule.pause', name, () => schedules.pause(name)))) throw ScheduleNotFound(name);
    this.#instance.emitter.emit('schedule.paused', { schedule: name });
    return this.#shown(name);
  }

  /** Resumes a paused schedule, skipping the occurrences that it missed. Rejects with SCHEDULE_NOT_FOUND. */
  async resume(name: string): Promise<Schedule> {
    name = await this.#storedName(name);
    const { schedules } = this.#instance.ports;
    const { spec, anchorAt } = await this.#found(name);
    await this.#holdDue(name);
    const nextAt = momentAfter(recurrenceOf(spec, anchorAt), await schedules.now());
    if (!(await this.#perform('schedule.resume', name, () => schedules.resume(name, nextAt))))
      throw ScheduleNotFound(name);
    this.#instance.emitter.emit('schedule.resumed', { schedule: name });
    return this.#shown(name);
  }

  /**
   * Submits the schedule's task immediately, even if the schedule is paused or its previous task is still running.
   * Repeating an idempotency key returns the original task while that task is stored. Rejects with SCHEDULE_NOT_FOUND
   * or ORDER_KEY_FULL.
   */
  async run(name: string, options: { readonly idempotencyKey?: string } = {}): Promise<TaskHandle> {
    name = await this.#storedName(name);
    checkOptions('schedules.run', options, { idempotencyKey: true });
    const fire = () => this.#fire(name, options.idempotencyKey);
    const { id } = await this.#perform('schedule.run', name, fire, ({ isRepeat }) => !isRepeat);
    return new TaskHandle(id);
  }

  async #fire(name: string, key: string | undefined): Promise<{ id: string; isRepeat: boolean }> {
    const { ports, emitter, dispatcher } = this.#instance;
    const { schedules, clock, random, names } = ports;
    for (;;) {
      const { spec, revision } = await this.#found(name);
      const moment = await schedules.now();
      // The longest suffix that fits in a task id together with the longest schedule name.
      const own = key === undefined ? names.name(8) : digestOf([this.#caller.keyScope, key]).slice(0, 11);
      const id = `${name}-hand-${own}`;
      const traceparent = newTraceparent(random, true);
      const task = prepareScheduled(spec, id, moment, undefined, traceparent, this.#limits);
      const step = { name, revision, kind: 'by_hand', overlap: spec.overlap ?? 'skip', moment, skipped: 0 } as const;
      const context = { owner: '', traceparent, root: id, hops: 0 };
      const digest = scheduleDigest(name, moment);
      const { backup } = this.#instance;
      if (key !== undefined) await this.#instance.ports.recovery?.recall([id]);
      await backup?.prepare(task, key !== undefined);
      const budget = scheduledBudget(spec);
      const answer = await schedules.fire(step, task, context, digest, budget);
      if (answer.outcome === 'order_full') throw OrderKeyFull(task.orderKey!, MAX_PER_ORDER_KEY);
      if (answer.outcome === 'refused') throw refusalError(answer, POLICIES);
      const isRepeat = answer.outcome === 'fired_before' && key !== undefined;
      // The schedule was changed between the two calls: read it again.
      if (answer.outcome !== 'fired' && !isRepeat) continue;
      if (answer.outcome === 'fired') announceFired({ emitter, dispatcher, clock }, name, task, moment, answer);
      await backup?.save(task, { traceparent, root: id, hops: 0, digest, ...budget }, isRepeat);
      return { id, isRepeat };
    }
  }

  /** Deletes a schedule, but not the tasks that it submitted. Rejects with SCHEDULE_NOT_FOUND. */
  async remove(name: string): Promise<void> {
    name = await this.#storedName(name);
    const { schedules } = this.#instance.ports;
    if (!(await this.#perform('schedule.remove', name, () => schedules.remove(name)))) throw ScheduleNotFound(name);
    this.#instance.emitter.emit('schedule.removed', { schedule: name });
  }

  /** Call before the next occurrence is replaced, so that those which are due by then still run. */
  async #holdDue(name: string): Promise<void> {
    const { schedules } = this.#instance.ports;
    for (;;) {
      const [found, now] = await Promise.all([this.#found(name), schedules.now()]);
      if (found.nextAt === undefined || found.nextAt > now) return;
      const { step, moments } = holdingStep(found, found.nextAt, now);
      const recurrence = recurrenceOf(found.spec, found.anchorAt);
      const nextAt = momentAfter(recurrence, now);
      const surplus = countBetween(recurrence, step.nextAt ?? now, nextAt ?? now);
      if ((await schedules.skip({ ...step, nextAt, skipped: step.skipped + surplus }, moments)) !== 'stale') return;
    }
  }

  async #storedName(name: string, namer: Owned = this.#caller): Promise<string> {
    const { ports } = this.#instance;
    const find = async (schedule: string) =>
      (await mayAccess(ports, { schedule })) ? (await ports.schedules.find(schedule))?.spec.task : undefined;
    const schedule = await storedName('schedule', name, namer, find);
    // The given name first, since it is the one that belongs in the roster.
    for (const each of new Set([name, schedule])) await requireAccess(ports, { schedule: each }, 'The call');
    return schedule;
  }

  async #found(name: string): Promise<StoredSchedule> {
    const stored = await this.#instance.ports.schedules.find(name);
    if (stored === undefined) throw ScheduleNotFound(name);
    return stored;
  }

  async #shown(name: string): Promise<Schedule> {
    return toSchedule(await this.#found(name));
  }

  get #limits() {
    return { maxPayload: this.#instance.config.MUSTER_MAX_PAYLOAD, tooLarge: InputNotMovable };
  }
}

export function nextMoments(stored: StoredSchedule, now: number, count: number): readonly string[] {
  const from = stored.nextAt === undefined ? now : stored.nextAt - 1;
  return momentsAfter(recurrenceOf(stored.spec, stored.anchorAt), from, count).map((ms) => new Date(ms).toISOString());
}

const recurrenceDigest = ({ cron, every_ms, time_zone }: ScheduleSpec) => digestOf([cron, every_ms, time_zone]);

/** The timing of a replaced schedule whose recurrence is unchanged. */
function timesAfter(before: StoredSchedule, { spec, anchorAt, nextAt }: ReturnType<typeof validateSchedule>) {
  return {
    anchorAt: before.anchorAt,
    nextAt: before.nextAt ?? momentAfter(recurrenceOf(spec, before.anchorAt), anchorAt) ?? nextAt,
  };
}
