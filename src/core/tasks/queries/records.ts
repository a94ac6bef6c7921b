// Converts stored tasks and runs to the records that clients see.

import { agentOf } from '../../../base/instances.js';
import { splitTaskId } from '../../../base/names.js';
import { PRIORITIES, type PriorityClass } from '../../../base/priority.js';
import type { Values } from '../../../base/redis/fields.js';
import type { RUN, TASK } from '../../policies/keys.js';
import { viewUses } from '../../policies/limits/uses.js';
import type { RunningAttempt } from '../../queue/attempt/store.js';
import { isConfirmed } from '../../queue/deliver/rules/outbox.js';
import { readTags } from '../../queue/routing/names.js';
import type { StoredAct, TaskLog } from '../../queue/task/acts.js';
import { pathOf, rootOfTask } from '../../queue/task/lineage.js';
import type { PastAttemptTimes, RunCursor, StoredHandoff, TreeTask, TreeTaskDetails } from '../../queue/task/lookup.js';
import { levelOfTask } from '../../queue/task/rules/level.js';
import { patternNameOf } from '../../queue/task/rules/of-pattern.js';
import { splitLines } from '../../queue/task/rules/tool-errors.js';
import type { Overdue } from '../../queue/timers/store.js';
import type { FailureRule, Labels, PastAttempt, Run, Task, TaskOutcome, TaskState } from '../contract.js';
import { isSkipped } from '../contract.js';
import { attemptsBegun, deathsOf, repairsOf } from '../rules/attempt-count.js';
import type { ListedRun, PageFilter, RunFilter } from './store.js';

type TaskFields = Values<typeof TASK>;
type StoredAttempt = PastAttemptTimes & Pick<PastAttempt, 'agent' | 'error'>;

const RULES: Record<string, FailureRule> = { f: 'fail', s: 'skip', c: 'continue' };

export const iso = (ms: number | undefined): string | undefined =>
  ms === undefined ? undefined : new Date(ms).toISOString();

/** All stored data of one task. */
export interface StoredTask {
  readonly fields: TaskFields;
  /** The message and the outcome as JSON; null if missing or not read. */
  readonly body: string | null;
  readonly outcome: string | null;
  /** What it still waits for. */
  readonly open: Iterable<string>;
  readonly after: Task['after'];
  /** Its score in the sorted set `timers`, in Unix ms. */
  readonly dueAt: number | undefined;
  /** Its score in the sorted set of ready tasks; see rules/outbox.ts. */
  readonly dispatchAt: number | undefined;
}

/**
 * Whether the task is standalone although its id has the form '<run>.<key>'. Another program published it with that id.
 */
export function isAlone(id: string, { digest }: TaskFields): boolean {
  return digest !== undefined && splitTaskId(id).key !== '';
}

/** A move uses up the number of a death (move.lua). undefined: the task has never died. */
export const latestDeath = ({ deaths, moved_from }: Pick<TaskFields, 'deaths' | 'moved_from'>): number | undefined =>
  deaths === moved_from?.split(' ').length ? undefined : deaths;

/** Whether its handler has started or it has been replayed, so that it cannot expire (task/expiration.lua). */
const hasBegun = (fields: TaskFields): boolean =>
  (fields.attempt ?? 0) > (fields.unstarted ?? 0) || (fields.state !== 'dead' && latestDeath(fields) !== undefined);

export function toTask(id: string, { fields, body, outcome, open, after, dueAt, dispatchAt }: StoredTask): Task {
  const ended = outcome === null ? undefined : (JSON.parse(outcome) as TaskOutcome);
  const message =
    body === null
      ? {}
      : (JSON.parse(body) as Pick<Task, 'parameters' | 'parameters_blob' | 'schedule' | 'constraints'>);
  const { state, progress, progress_note, limit, locks } = fields;
  const optional = {
    reason: fields.reason === '' ? undefined : fields.reason,
    rate_limited: fields.rate_limited,
    outage: fields.outage,
    waits_for_breaker: fields.waits_for_breaker,
    suspensions: fields.suspensions,
    interruptions: fields.interruptions,
    deaths: latestDeath(fields),
    moved_from: fields.moved_from?.split(' '),
    retired_by: fields.retired_by,
    locks: locks?.split('\n'),
    submitted_priority: fields.submitted_priority === undefined ? undefined : PRIORITIES[fields.submitted_priority],
    tenant: fields.tenant,
    order_key: fields.order_key,
    merged: (fields.merged ?? 0) > 0 ? fields.merged : undefined,
    risk: fields.risk,
    constraints: message.constraints && constraintsOf(message.constraints),
    root: fields.root,
    parent: fields.parent,
    step: fields.step,
    source_id: fields.source_id,
    labels: fields.labels,
    added_labels: fields.added_labels,
    detached: fields.detached,
    budgeted: fields.budgeted,
    untrusted: fields.untrusted,
    defaults: levelOfTask({ defaults: fields.defaults ? '0.3' : undefined }, message).defaults,
    assigned_to: fields.assigned_to,
    requires: fields.requires === undefined ? undefined : readTags(fields.requires),
    release: fields.release ?? (fields.ran_on || undefined),
    first_release: fields.first_release || undefined,
    pinned: fields.release === undefined ? undefined : true,
    agent: fields.holder,
    schedule: message.schedule,
    parameters: message.parameters_blob === undefined ? message.parameters : undefined,
    parameters_blob: message.parameters_blob,
    progress:
      progress === undefined ? undefined : { fraction: progress, ...(progress_note ? { note: progress_note } : {}) },
    result: ended?.output,
    result_blob: ended?.output_blob as Task['result_blob'],
    // A completed task has no error, even if an earlier attempt failed.
    error: ended === undefined ? fields.error : ended.error,
    ready_at: iso(fields.ready_at),
    started_at: iso(fields.started_at),
    suspended_at: iso(fields.suspended_at),
    finished_at: iso(fields.finished_at),
    // Release 0.7 set the timer of a retry 2 s later than its due_at.
    due_at: iso(state === 'suspended' ? fields.resumes_at : state === 'retrying' ? (fields.due_at ?? dueAt) : dueAt),
    deadline_at: iso(fields.deadline_at),
    expiration_ms: fields.expiration,
    expires_at: hasBegun(fields) ? undefined : iso(fields.start_by),
    traceparent: fields.traceparent,
  };
  const { run, key } = splitTaskId(id);
  const task: Task = {
    id,
    run,
    key,
    capability: fields.capability!,
    priority: PRIORITIES[fields.priority as PriorityClass],
    status: (state === 'ready' && isConfirmed(dispatchAt ?? 0) ? 'dispatched' : state) as TaskState,
    attempt: fields.attempt ?? 0,
    max_attempts: fields.max_attempts!,
    failed_attempts: fields.failed_attempts ?? 0,
    lost_attempts: fields.lost_attempts ?? 0,
    // A task that ended because of a dependency keeps its list of open dependencies, but does not wait for them.
    waiting_for: state === 'blocked' || state === 'suspended' ? [...open].sort() : [],
    after,
    submitted_at: iso(fields.submitted_at)!,
  };
  for (const more of [optional, viewUses(limit), splitLines(fields.tool_errors)]) addDefined(task, more);
  return task;
}

/** Several times faster than filtering the entries, which matters when a repair reads 100,000 tasks. */
function addDefined<T extends Record<string, unknown>>(target: T, fields: Record<string, unknown> = {}): T {
  for (const name in fields) if (fields[name] !== undefined) (target as Record<string, unknown>)[name] = fields[name];
  return target;
}

/** The message of another program may have further fields. */
const constraintsOf = ({ timeout, requires_approval }: NonNullable<Task['constraints']>): Task['constraints'] => ({
  ...(timeout !== undefined && { timeout }),
  ...(requires_approval !== undefined && { requires_approval }),
});

export function toRunningAttempt(id: string, fields: TaskFields, body: string | null): RunningAttempt | undefined {
  if (fields.state !== 'running') return undefined;
  return {
    id,
    capability: fields.capability!,
    attempt: fields.attempt!,
    token: fields.token!,
    holder: fields.holder!,
    failedAttempts: fields.failed_attempts ?? 0,
    maxAttempts: fields.max_attempts!,
    body: body ?? '{}',
    startedAt: iso(fields.started_at),
    root: fields.root,
    pausable: viewUses(fields.limit).limits ?? [],
  };
}

export function toTreeTask(id: string, fields: TaskFields): TreeTask {
  const { parent, step, detached, detached_ancestor, suspensions, reason, started_at, finished_at } = fields;
  // Without spreads, which are slow for the 100,000 tasks of a tree.
  const task: { -readonly [Name in keyof TreeTask]: TreeTask[Name] } = {
    id,
    capability: fields.capability!,
    status: fields.state as TaskState,
    path: pathOf({ parent, ancestors: fields.ancestors?.split(' ') }),
    attempt: fields.attempt ?? 0,
    submittedAt: fields.submitted_at!,
  };
  if (parent !== undefined) task.parent = parent;
  if (step !== undefined) task.step = step;
  if (fields.tenant !== undefined) task.tenant = fields.tenant;
  if (detached === true) task.detached = detached;
  if (detached_ancestor !== undefined) task.detachedAncestor = detached_ancestor;
  if (suspensions !== undefined) task.suspensions = suspensions;
  if (reason !== undefined && reason !== '') task.reason = reason;
  if (started_at !== undefined) task.startedAt = started_at;
  if (finished_at !== undefined) task.finishedAt = finished_at;
  return task;
}

/** `outcome` is needed only for a dead or cancelled task. */
export function toTreeDetails(
  fields: TaskFields,
  after: readonly string[],
  past: readonly PastAttemptTimes[],
  outcome: string | undefined,
): TreeTaskDetails {
  const { state } = fields;
  const ended = (state === 'dead' || state === 'cancelled') && outcome !== undefined;
  const lastError = state === 'retrying' ? (fields.error as Task['error']) : undefined;
  return {
    readyAt: fields.ready_at,
    suspendedAt: fields.suspended_at,
    gate: gateOf(fields),
    awaitsBudget: state === 'suspended' && fields.awaits_budget === true,
    after,
    attempts: attemptsBegun({
      status: state as TaskState,
      attempt: fields.attempt ?? 0,
      suspensions: fields.suspensions,
      interruptions: fields.interruptions,
      started_at: fields.started_at,
      suspended_at: fields.suspended_at,
    }),
    deaths: deathsOf({ deaths: fields.deaths, moved_from: fields.moved_from?.split(' ') }),
    past,
    error: ended ? (JSON.parse(outcome) as TaskOutcome).error : lastError,
  };
}

function gateOf({ approval, suspensions, not_before, locks, limit }: TaskFields): TreeTaskDetails['gate'] {
  // The field is also set once the handler has asked for an approval.
  if (approval !== undefined && suspensions === undefined) return 'approval';
  if (not_before !== undefined) return 'schedule';
  if (locks !== undefined) return 'lock';
  return limit === undefined ? undefined : 'limit';
}

/** Reads a dependency as the scripts store it. 'f:build': rule 'fail', key 'build'. */
export function toDependency(entry: string): Task['after'][number] {
  return { task: entry.slice(2), on_failure: RULES[entry[0]!]! };
}

/** Reads the history of a task as history.lua stores it. */
export function toTaskLog(entries: readonly string[]): TaskLog {
  return entries.map((text) => {
    const entry = JSON.parse(text) as StoredAttempt | StoredAct;
    if ('act' in entry) return entry;
    const { attempt, number, agent, began, at, error } = entry;
    const started = began === undefined ? {} : { started_at: iso(began)! };
    return { attempt, ...(number !== undefined && { number }), agent, ...started, ended_at: iso(at)!, error };
  });
}

export const toPastAttempts = (entries: readonly string[]): PastAttempt[] =>
  toTaskLog(entries).filter((entry): entry is PastAttempt => !('act' in entry));

export const timesOfAttempt = ({ attempt, number, began, at }: PastAttemptTimes): PastAttemptTimes => ({
  attempt,
  number,
  began,
  at,
});

export function toRun(id: string, run: Values<typeof RUN>): Run {
  return {
    id,
    ...(run.name !== undefined && { name: run.name }),
    ...(run.priority !== undefined && { priority: PRIORITIES[run.priority]! }),
    ...(run.deadline_at !== undefined && { deadline_at: iso(run.deadline_at)! }),
    ...(run.replaces === true && { replaceable: true }),
    ...(run.replaced_by !== undefined && { replaced_by: run.replaced_by }),
    status: run.state as Run['status'],
    total: run.total!,
    done: run.done!,
    failed: run.failed!,
    ...(run.repairs !== undefined && { repairs: run.repairs }),
    labels: (run.labels ?? {}) as Run['labels'],
    ...(run.added_labels !== undefined && { added_labels: run.added_labels as string[] }),
    ...(run.budgeted === true && { budgeted: true }),
    submitted_at: iso(run.submitted_at)!,
    ...(run.finished_at === undefined ? {} : { finished_at: iso(run.finished_at)! }),
  };
}

/** The fields that a filter reads. */
export type FilteredTask = Pick<Task, 'id' | 'status' | 'capability' | 'submitted_at'> & Partial<Task>;

/** Whether the task matches the filter. `error` is the message of its last or final error. */
export function isWantedTask(task: FilteredTask, filter: Omit<PageFilter, 'limit'>, error?: string): boolean {
  const { states, capability, agent, since = 0, until = Number.POSITIVE_INFINITY, text } = filter;
  const submittedAt = Date.parse(task.submitted_at);
  return (
    (states?.includes(task.status) ?? true) &&
    (capability === undefined || task.capability === capability) &&
    (agent === undefined || (task.agent !== undefined && [task.agent, agentOf(task.agent)].includes(agent))) &&
    (filter.requires?.every((tag) => task.requires?.includes(tag)) ?? true) &&
    (filter.ids?.includes(task.id) ?? true) &&
    (filter.pinnedTo === undefined || (task.pinned === true && task.release === filter.pinnedTo)) &&
    (filter.assignedTo === undefined || task.assigned_to === filter.assignedTo) &&
    (filter.tenant === undefined || task.tenant === filter.tenant) &&
    (filter.exceptTenant === undefined || task.tenant !== filter.exceptTenant) &&
    (filter.root === undefined || rootOfTask(task) === filter.root) &&
    (filter.parent === undefined || task.parent === filter.parent) &&
    (filter.sourceId === undefined || task.source_id === filter.sourceId) &&
    (filter.roots !== true || isOfRoot(task)) &&
    hasLabels(task.labels, filter.labels) &&
    submittedAt >= since &&
    submittedAt <= until &&
    (text === undefined || hasText(searchedStrings(task, error, filter.omitsErrors), text))
  );
}

/** Whether the task is a root, or was submitted with a run that is one. */
export const isOfRoot = (task: Pick<Task, 'id' | 'root' | 'parent'>): boolean =>
  task.parent === undefined && rootOfTask(task) === splitTaskId(task.id).run;

/** The strings that the filter `text` searches. */
export function searchedStrings(
  task: Pick<Task, 'id' | 'capability' | 'step' | 'source_id' | 'labels' | 'tool_errors' | 'warnings'> & {
    readonly parameters?: unknown;
  },
  error = '',
  omitsErrors = false,
): string[] {
  const { id, capability, step = '', labels = {}, tool_errors = [], warnings = [] } = task;
  return [
    id,
    capability,
    patternNameOf(task) ?? '',
    task.source_id ?? '',
    step,
    ...(omitsErrors ? [] : [error, ...tool_errors, ...warnings]),
    ...Object.entries(labels).map((label) => label.join('=')),
  ];
}

/** What a text search sees of an error: its code and message, and those of its causes. */
export function searchedError(error: unknown): string {
  const { code, message, cause } = Object(error);
  if (typeof message !== 'string') return '';
  return `${code}: ${message}${cause === undefined ? '' : `\n${searchedError(cause)}`}`;
}

/** Screens differ in their quotes and separators, such as 'team: web' and 'team=web'. */
const comparable = (text: string): string =>
  text
    .toLowerCase()
    .replaceAll('"', '')
    .replace(/[\s:=]+/g, ' ');

/** Whether any of the strings contains `text`, ignoring case. '…' stands for the part that a list has left out. */
export function hasText(places: readonly string[], text: string): boolean {
  const pieces = comparable(text)
    .split('…')
    .map((piece) => piece.trim())
    .filter((piece) => piece !== '');
  // Repairs select by text too, so punctuation alone must not match everything.
  if (pieces.length === 0) return places.some((place) => place.includes(text));
  return places.map(comparable).some((place) => pieces.every((piece) => place.includes(piece)));
}

/** Whether the run matches the filter. */
export function isWantedRun({ run, tenant }: ListedRun, filter: Omit<RunFilter, 'limit'>): boolean {
  return (
    (filter.states?.includes(run.status) ?? true) &&
    hasLabels(run.labels, filter.labels) &&
    (filter.tenant === undefined || tenant === filter.tenant)
  );
}

/** The `tenant` of a listed run whose tasks have these tenants. */
export function sharedTenant(tenants: readonly (string | undefined)[]): Pick<ListedRun, 'tenant'> {
  const [tenant] = tenants;
  return tenant !== undefined && tenants.every((other) => other === tenant) ? { tenant } : {};
}

/** Whether `labels` has all of `wanted`, in which null matches any value. */
export function hasLabels(labels: Labels = {}, wanted: RunFilter['labels'] = {}): boolean {
  return Object.entries(wanted).every(
    ([name, value]) => Object.hasOwn(labels, name) && (value === null || labels[name] === value),
  );
}

/** Whether a run comes first in a list of runs: newest first, and in reverse alphabetical order within one ms. */
export const isNewer = (one: RunCursor, other: RunCursor): boolean =>
  one.at === other.at ? one.run > other.run : Number(one.at) > Number(other.at);

/** A standalone task, shown as a run of one task. What a child inherits does not describe its run. */
export function runOfOne(
  task: Pick<Task, 'id' | 'status' | 'reason' | 'submitted_at' | 'finished_at' | 'parent' | 'budgeted'> &
    Pick<Task, 'labels' | 'added_labels' | 'deaths' | 'moved_from'>,
): Run {
  const { labels = {}, added_labels, budgeted } = task.parent === undefined ? task : {};
  const final = task.finished_at !== undefined;
  const completed = task.status === 'completed' || isSkipped(task);
  const repairs = repairsOf(task);
  return {
    id: task.id,
    status: !final ? 'running' : completed ? 'completed' : 'failed',
    total: 1,
    done: final ? 1 : 0,
    failed: final && !completed ? 1 : 0,
    ...(repairs > 0 && { repairs }),
    labels,
    ...(added_labels && { added_labels }),
    ...(budgeted === true && { budgeted }),
    submitted_at: task.submitted_at,
    finished_at: task.finished_at,
  };
}

/**
 * The record of an attempt that a manager must end. `at` is its expiry time in the sorted set `deadlines`. Returns
 * undefined if the task has finished, or if its agent still has time (`graceMs`) to end the attempt.
 */
export function toOverdue(
  id: string,
  task: TaskFields,
  body: string | null,
  at: number,
  now: number,
  graceMs: number,
): Overdue | undefined {
  const { state, deadline_at } = task;
  if (state === undefined || ['completed', 'dead', 'cancelled'].includes(state)) return undefined;
  const cause = deadline_at !== undefined && deadline_at <= now ? 'deadline' : 'timeout';
  // Agents enforce timeouts themselves. This is the fallback for agents that did not.
  if (cause === 'timeout' && at + graceMs > now) return undefined;
  return {
    id,
    cause,
    capability: task.capability!,
    token: task.token ?? 0,
    holder: task.holder ?? '',
    attempt: task.attempt ?? 0,
    failedAttempts: task.failed_attempts ?? 0,
    maxAttempts: task.max_attempts!,
    timeoutMs: task.timeout ?? 0,
    deadlineAt: deadline_at,
    body: body ?? '{}',
  };
}

/** The handoffs in a task's hash of handoffs, oldest first. */
export function toHandoffs(stored: Readonly<Record<string, string>>): StoredHandoff[] {
  const numbers = Object.keys(stored).filter((name) => !name.endsWith(':answer'));
  return numbers
    .sort((a, b) => Number(a) - Number(b))
    .map((number) => {
      const answer = stored[`${number}:answer`];
      return { request: stored[number]!, ...(answer === undefined ? {} : { answer }) };
    });
}
