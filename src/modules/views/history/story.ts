// Tells an execution as a list of events. Pure functions.
//
// Invariant: the attempts and deaths in the events of a task add up to the numbers in its record.

import { splitTaskId } from '../../../base/names.js';
import { redactLabels } from '../../../base/telemetry/redact.js';
import { formatDuration } from '../../../base/time/duration.js';
import { count } from '../../../base/wording.js';
import type { TaskLog } from '../../../core/queue/task/acts.js';
import { labelsText } from '../../../core/queue/task/labels.js';
import type { TreeTask } from '../../../core/queue/task/lookup.js';
import { isFinal, type PastAttempt, type Run } from '../../../core/tasks/contract.js';
import { repairsOf } from '../../../core/tasks/rules/attempt-count.js';
import type { Assembled } from '../executions/assemble.js';
import { causeOf } from '../executions/causes.js';
import type { ExecutionNode, Segment } from '../executions/contract.js';
import type { HistoryEvent } from './contract.js';
import { actText, attemptsText, endText, WAITS } from './text.js';

/** An event of one task. `at` is in Unix ms. */
type Fact = Omit<HistoryEvent, 'at' | 'tasks' | 'name'> & { readonly at: number };
export type DatedEvent = Fact & Pick<HistoryEvent, 'tasks' | 'name'>;

export interface Story {
  readonly execution: Assembled;
  /** By id, each with its details. */
  readonly tasks: ReadonlyMap<string, TreeTask>;
  readonly logs: ReadonlyMap<string, TaskLog>;
  readonly runs: ReadonlyMap<string, Run>;
}

/** Shorter waits of a task are ordinary. */
const MIN_WAIT_MS = 1000;
const MIN_QUEUED_MS = 60_000;
const MAX_PAST_ATTEMPTS = 20;

/** In no particular order, except that events of the same ms are in the order in which they happened. */
export function eventsOf({ execution, tasks, logs, runs }: Story): DatedEvent[] {
  const startMs = Date.parse(execution.started_at);
  const stepsOf = Map.groupBy(execution.nodes, (node) => node.task);
  const submissions: DatedEvent[] = [];
  const events: DatedEvent[] = [];
  for (const node of execution.nodes) {
    const task = tasks.get(node.id);
    if (task === undefined) continue;
    const { run } = splitTaskId(task.path[0] ?? task.id);
    const about = { tasks: [task.id], name: task.parent === undefined ? task.id : `${run} / ${node.name}` };
    submissions.push({ ...submission(task, runs.get(run)), ...about });
    const waits = waitsOf(node, startMs);
    const steps = (stepsOf.get(task.id) ?? []).flatMap((step) => stepFact(step, startMs) ?? []);
    for (const fact of [...waits, ...steps, ...factsOf(task, logs.get(task.id) ?? [])])
      events.push({ ...fact, ...about });
  }
  return [...submissions, ...events];
}

/** Sorts the events, and joins those that happened to several tasks of a run in succession. */
export function inOrder(events: readonly DatedEvent[]): HistoryEvent[] {
  const joined: DatedEvent[] = [];
  const runOf = ({ tasks: [id = ''] }: DatedEvent): string => splitTaskId(id).run;
  for (const event of events.toSorted((a, b) => a.at - b.at)) {
    const last = joined.at(-1);
    const [id] = event.tasks;
    const isSame = last?.kind === event.kind && last.text === event.text && runOf(last) === runOf(event);
    if (isSame && id !== undefined && !last.tasks.includes(id)) {
      last.tasks.push(id);
      last.name = `${runOf(last)} (${last.tasks.length} tasks)`;
    } else joined.push({ ...event, tasks: [...event.tasks] });
  }
  return joined.map((event) => ({ ...event, at: new Date(event.at).toISOString() }));
}

function submission({ id, submittedAt, capability, parent }: TreeTask, run: Run | undefined): Fact {
  const title = run?.name === undefined ? id === run?.id && capability : `'${run.name}'`;
  const terms = parent === undefined ? [title, labelsText(redactLabels(run?.labels ?? {}))].filter(Boolean) : [];
  return {
    at: submittedAt,
    kind: 'submitted',
    text: terms.length === 0 ? 'submitted' : `submitted: ${terms.join(', ')}`,
  };
}

/** The waits before its first attempt, and those for a budget. Any other wait is a step. */
function waitsOf({ segments }: ExecutionNode, startMs: number): Fact[] {
  const firstRun = segments.findIndex(({ kind }) => kind === 'running');
  const isGate = ({ reason }: Segment, i: number): boolean => reason === 'budget' || firstRun < 0 || i < firstRun;
  return segments.filter(isGate).flatMap(({ kind, reason, from, to }) => {
    const what = kind === 'queued' ? 'an agent' : reason && WAITS[reason];
    if (what === undefined || to - from < (kind === 'queued' ? MIN_QUEUED_MS : MIN_WAIT_MS)) return [];
    return { at: startMs + from, kind: 'waited', text: `waited ${formatDuration(to - from)} for ${what}` };
  });
}

function stepFact(
  { kind, name, state, segments, attempts, error, outcome }: ExecutionNode,
  startMs: number,
): Fact | undefined {
  const [from, to] = [startMs + segments[0]!.from, startMs + segments.at(-1)!.to];
  const took = formatDuration(to - from);
  if (kind === 'restore') return { at: to, kind: 'step', text: name };
  if (kind === 'checkpoint') return { at: to, kind: 'step', text: `saved the checkpoint '${name}'` };
  if (kind === 'sleep') return { at: from, kind: 'waited', text: `slept ${took} in '${name}'` };
  if (kind === 'event' || kind === 'approval' || kind === 'vote' || kind === 'lock') {
    const end = outcome === 'expired' ? ', until the wait expired' : state === 'suspended' ? ' so far' : '';
    return { at: from, kind: 'waited', text: `waited ${took} for the ${kind} '${name}'${end}` };
  }
  const tries = attempts === undefined ? '' : ` after ${attempts} attempts`;
  if (state === 'completed') return { at: to, kind: 'step', text: `step '${name}' completed in ${took}${tries}` };
  if (error === undefined) return undefined;
  const { code, message } = error;
  return { at: to, kind: 'step', text: `step '${name}' failed${tries}: ${message}`, error: { code, message } };
}

/** What may be done to a task while it is dead. A death is stored only when it is taken back, and so after these. */
const AFTER_DEATH: ReadonlySet<Fact['kind']> = new Set(['edited', 'discarded', 'reprioritized']);

/** By the reason with which a task has ended: the act that already tells that. */
const ENDING_ACTS: Readonly<Record<string, Fact['kind']>> = {
  cancelled_by_request: 'cancelled',
  refused: 'refused',
  skipped_by_request: 'skipped',
  completed_by_request: 'supplied',
};

/** The attempts of a task, the acts on it, and its ends. */
function factsOf(task: TreeTask, log: TaskLog): Fact[] {
  const { status, reason, startedAt = task.submittedAt, finishedAt = startedAt } = task;
  const { attempts, deaths, error, readyAt = startedAt } = task.details!;
  const facts: Fact[] = [];
  const isTrimmed = log.filter((entry) => !('act' in entry)).length === MAX_PAST_ATTEMPTS;
  let told = 0;

  const addGap = (last: number, at: number): void => {
    if (last <= told) return;
    const range = { first: told + 1, last };
    const how = isTrimmed && told === 0 ? 'no longer recorded' : 'deferred or handed back, without a failure';
    facts.push({ at, kind: 'unrecorded', attempts: range, text: `${attemptsText(range)}: ${how}` });
    told = last;
  };
  const addAttempt = ({ attempt, number = attempt, started_at, ended_at, error: thrown }: PastAttempt): void => {
    // It has only reported that the previous attempt was interrupted.
    if (number <= told) return;
    addGap(number - 1, Date.parse(started_at ?? ended_at));
    const cause = causeOf(thrown);
    const previous = facts.at(-1);
    const isRepeat = previous?.kind === 'failed' && previous.error?.message === cause.message;
    const range = { first: isRepeat ? facts.pop()!.attempts!.first : number, last: number };
    const text = `${attemptsText(range)} failed: ${cause.message}`;
    facts.push({ at: Date.parse(ended_at), kind: 'failed', attempts: range, error: cause, text });
    told = number;
  };
  const addEnd = (kind: 'died' | 'cancelled', at: number, why: string | undefined, thrown: typeof error): void => {
    const before = facts.findLastIndex((fact) => fact.at < at || !AFTER_DEATH.has(fact.kind));
    const cause = thrown && causeOf(thrown);
    const isNew = facts[before]?.error?.message !== cause?.message;
    const text = endText(kind, why, isNew ? cause?.message : undefined);
    facts.splice(before + 1, 0, { at, kind, reason: why, error: cause, text });
  };

  for (const entry of log) {
    if (!('act' in entry)) addAttempt(entry);
    else if (entry.act === 'died') addEnd('died', entry.at, entry.outcome.reason, entry.outcome.error);
    else {
      const { at, act: kind, by, reason: given, changes } = entry;
      facts.push({ at, kind, by, reason: given, changes: changes && [...changes], text: actText(entry) });
    }
  }
  // Release 0.7 recorded no death that a replay has taken back, and the oldest acts are dropped.
  const untold = repairsOf({ status, reason, deaths }) - facts.filter(({ kind }) => kind === 'died').length;
  if (untold > 0)
    facts.push({ at: readyAt, kind: 'unrecorded', text: `had died and been replayed ${count(untold, 'time')} before` });
  addGap(attempts - 1, startedAt);
  if (!isFinal(status) || facts.some(({ kind }) => kind === ENDING_ACTS[reason ?? ''])) return facts;
  if (status !== 'completed') addEnd(status === 'dead' ? 'died' : status, finishedAt, reason, error);
  else if (reason !== undefined) facts.push({ at: finishedAt, kind: 'supplied', text: 'completed by an operator' });
  else {
    const took = task.suspensions === undefined ? ` in ${formatDuration(Math.max(0, finishedAt - startedAt))}` : '';
    const text = attempts > 1 ? `attempt ${attempts} completed${took}` : `completed${took}`;
    facts.push({ at: finishedAt, kind: 'completed', attempts: { first: attempts, last: attempts }, text });
  }
  return facts;
}
