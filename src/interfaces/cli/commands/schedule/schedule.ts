// `muster schedule add|list|show|pause|resume|run|remove`: manages schedules, from which managers submit tasks.

import { InvalidInput } from '../../../../base/errors/errors.js';
import { formatDuration } from '../../../../base/time/duration.js';
import { costText } from '../../../../core/policies/costs/report.js';
import { ownedBy } from '../../../../core/queue/submit/tenant-names.js';
import { labelsText } from '../../../../core/queue/task/labels.js';
import { MAX_CATCH_UP, type Schedule, type ScheduleSpec } from '../../../../core/schedules/contract.js';
import { perform } from '../../../operations/operation.js';
import {
  addSchedule,
  listSchedules,
  pauseSchedule,
  putSchedule,
  removeSchedule,
  resumeSchedule,
  runSchedule,
  showSchedule,
} from '../../../operations/schedules.js';
import {
  quote,
  readCount,
  readDuration,
  readInput,
  readName,
  readPriority,
  readTenant,
} from '../../input/option-values.js';
import { readRequires, readRootOptions } from '../../input/task-options.js';
import { warnIfNoAgent } from '../../output/no-agent-warning.js';
import { type Output, paint, painted, pairs, table } from '../../output/output.js';
import { type Args, type Options, optional, text } from '../../program/command.js';
import { performs } from '../../program/performs.js';
import { cliCaller } from '../../runtime/caller.js';
import { withClient } from '../../runtime/connections.js';
import { checkStart } from '../../runtime/starting.js';

export async function scheduleAdd(output: Output, [name = '']: Args, options: Options): Promise<void> {
  // Validate before connecting, so that invalid options fail immediately.
  const spec = readSchedule(readName(name, 'The schedule'), options);
  return withClient(async (client) => {
    await checkStart(options, client);
    const added = await perform(options.replace === true ? putSchedule : addSchedule, cliCaller(client), spec);
    await warnIfNoAgent(output, client, [added.task.capability]);
    output.redactedResult(
      added,
      () =>
        `${added.name} stored; ${added.paused ? 'it is paused, and submits tasks once it is resumed' : `its next task is submitted at ${added.next_at}`}`,
    );
  });
}

export function readSchedule(name: string, options: Options): ScheduleSpec {
  const [cron, every, zone, jitter] = ['cron', 'every', 'tz', 'jitter'].map((option) => text(options, option));
  const [priority, timeout, attempts, agent] = ['priority', 'timeout', 'maxAttempts', 'agent'].map((option) =>
    text(options, option),
  );
  if ((cron === undefined) === (every === undefined)) {
    throw InvalidInput('The schedule', 'use exactly one of --cron and --every');
  }
  if (every !== undefined && zone !== undefined) throw InvalidInput('--tz', 'it has no effect on --every; omit it');
  const overlap = text(options, 'overlap');
  const catchUp = text(options, 'catchUp');
  return {
    name,
    cron,
    ...(every === undefined ? {} : { every_ms: Math.round(readDuration(every, '--every')) }),
    time_zone: zone,
    task: {
      capability: readName(text(options, 'capability') ?? '', '--capability'),
      parameters: readInput(text(options, 'input')) as ScheduleSpec['task']['parameters'],
      ...(priority === undefined ? {} : { priority: readPriority(priority) }),
      ...(timeout === undefined ? {} : { constraints: { timeout: readDuration(timeout, '--timeout') / 1000 } }),
      ...(attempts === undefined ? {} : { retry: { max_attempts: readCount(attempts, '--max-attempts', 100) } }),
      ...(agent === undefined ? {} : { assigned_to: readName(agent, '--agent') }),
      ...readRequires(options),
      order_key: text(options, 'orderKey'),
      expiration_ms: optional(options, 'expiration', readDuration),
      ...ownedBy(readTenant(text(options, 'tenant'))),
      ...readRootOptions(options),
    },
    ...(overlap === undefined ? {} : { overlap: overlap as NonNullable<ScheduleSpec['overlap']> }),
    ...(catchUp === undefined ? {} : readCatchUp(catchUp)),
    ...(jitter === undefined ? {} : { jitter_ms: Math.round(readDuration(jitter, '--jitter')) }),
  };
}

function readCatchUp(given: string): Pick<ScheduleSpec, 'catch_up' | 'catch_up_limit'> {
  const [policy, max] = given.split(':', 2) as [string, string | undefined];
  if (policy === 'all' && max !== undefined) {
    return { catch_up: 'all', catch_up_limit: readCount(max, '--catch-up', MAX_CATCH_UP) };
  }
  if (max === undefined && (policy === 'none' || policy === 'last' || policy === 'all')) return { catch_up: policy };
  throw InvalidInput('--catch-up', `${quote(given)} is not a rule; use none, last, all, or a number such as all:20`);
}

export const scheduleList = performs(listSchedules, ({ output, answer: { items: all } }) => {
  output.redactedResult(all, () =>
    all.length === 0
      ? "No schedules; 'muster schedule add' creates one."
      : table(
          ['schedule', 'when', 'capability', 'next', 'last task', 'tasks', 'skipped', ''],
          all.map((schedule) => [
            schedule.name,
            when(schedule),
            schedule.task.capability,
            schedule.next_at ?? '-',
            schedule.last_task ?? '-',
            String(schedule.fired),
            String(schedule.skipped),
            schedule.paused ? painted('paused') : '',
          ]),
        ),
  );
});

function when({ cron, every_ms, time_zone }: ScheduleSpec): string {
  if (every_ms !== undefined) return `every ${formatDuration(every_ms)}`;
  return `${cron} ${time_zone ?? 'UTC'}`;
}

export const scheduleShow = performs(showSchedule, ({ output, answer: schedule }) => {
  output.redactedResult(schedule, (shown) => scheduleText(shown, schedule.next));
});

function scheduleText(schedule: Schedule, next: readonly string[]): string[] {
  const { task, catch_up: catchUp = 'last', catch_up_limit: limit } = schedule;
  return pairs([
    ['schedule', paint.bold(schedule.name)],
    ['when', when(schedule)],
    ['state', schedule.paused ? painted('paused') : 'on'],
    ['capability', task.capability],
    ['input', JSON.stringify(task.parameters ?? {})],
    ['budget', task.budget && `${costText(task.budget)} per task${task.on_budget_spent === 'ask' ? ', then ask' : ''}`],
    ['labels', task.labels && labelsText(task.labels)],
    ['order key', task.order_key],
    ['expiration', task.expiration_ms === undefined ? undefined : formatDuration(task.expiration_ms)],
    ['requires', task.requires?.join(', ')],
    ['overlap', schedule.overlap ?? 'skip'],
    ['catch-up', catchUp === 'all' && limit !== undefined ? `all, at most ${limit}` : catchUp],
    ['jitter', schedule.jitter_ms === undefined ? undefined : formatDuration(schedule.jitter_ms)],
    ['submitted', `${schedule.fired} tasks, ${schedule.skipped} skipped`],
    ['last', schedule.last_task === undefined ? undefined : `${schedule.last_task}, for ${schedule.last_at}`],
    [
      'queued',
      schedule.queued_at === undefined
        ? undefined
        : `the task for ${schedule.queued_at} waits for ${awaited(schedule)}`,
    ],
    [schedule.paused ? 'next, once resumed' : 'next', next.join('  ')],
    ['stored', schedule.updated_at],
  ]);
}

function awaited({ paused, waits_for: task }: Schedule): string {
  // No manager checks a paused schedule, so its `waits_for` may be outdated.
  if (paused) return 'the schedule to be resumed';
  return task === undefined ? 'the previous one, or for room' : `task ${task} to end, and for its handler to return`;
}

export const schedulePause = performs(pauseSchedule, ({ output, answer: paused }) => {
  output.redactedResult(paused, () => `${paused.name} is paused; tasks already submitted continue`);
});

export const scheduleResume = performs(resumeSchedule, ({ output, answer: resumed }) => {
  const { name, next_at } = resumed;
  output.redactedResult(resumed, () => `${name} is active again; its next task is submitted at ${next_at}`);
});

export const scheduleRun = performs(runSchedule, ({ output, answer: { id } }) => output.result({ id }, () => id));

export const scheduleRemove = performs(removeSchedule, ({ output, given: { name } }) => {
  output.result({ name, removed: true }, () => `${name} removed; tasks already submitted are kept`);
});
