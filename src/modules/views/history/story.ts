// Tells an execution as a list of events. Pure functions.
//
// Invariant: the attempts and deaths in the events of a task add up to the numbers in its record.

import { splitTaskId } from '../../../base/names.js';
import { redactLabels } from '../../../base/telemetry/redact.js';
import { formatDuration } from '../../../base/time/duration.js';
import { count } from '../../../base/wording.js';
import { messageForUser } from '../../../core/data/output/public-errors.js';
import type { Act, PastRefusal, TaskLog } from '../../../core/queue/task/acts.js';
import { addedEntries, labelsText, statedLabels } from '../../../core/queue/task/labels.js';
import type { TreeTask } from '../../../core/queue/task/lookup.js';
import { isFinal, type PastAttempt, type Run } from '../../../core/tasks/contract.js';
import { repairsOf } from '../../../core/tasks/rules/attempt-count.js';
import type { Assembled } from '../executions/assemble.js';
import { causeOf } from '../executions/causes.js';
import type { ExecutionNode, Segment } from '../executions/contract.js';
import type { History } from '../executions/nodes.js';
import { endOf } from '../executions/segments.js';
import type { HistoryEvent } from './contract.js';
import { type Fact, type StepFact, stepFacts } from './steps.js';
import { actText, attemptsText, endText, shortId, WAITS } from './text.js';

export type DatedEvent = Fact & Pick<HistoryEvent, 'tasks' | 'name'>;
type Placed = DatedEvent & StepFact;
type DatedAct = Act & { readonly at: number };

export interface Story {
  readonly execution: Assembled;
  /** By id, each with its details. */
  readonly tasks: ReadonlyMap<string, TreeTask>;
  readonly histories: ReadonlyMap<string, History>;
  readonly logs: ReadonlyMap<string, TaskLog>;
  readonly runs: ReadonlyMap<string, Run>;
  readonly nowMs: number;
}

/** Shorter waits of a task are ordinary. */
const MIN_WAIT_MS = 1000;
const MIN_QUEUED_MS = 60_000;
const MAX_PAST_ATTEMPTS = 20;

/** In no particular order, except that events of the same ms are in the order in which they happened. */
export function eventsOf({ execution, tasks, histories, logs, runs, nowMs }: Story): DatedEvent[] {
  const startMs = Date.parse(execution.started_at);
  const stepsOf = Map.groupBy(execution.nodes, (node) => node.task);
  /** By task: the events of its subtasks, each with the position of that subtask in its history. */
  const below = new Map<string, Placed[][]>();
  /** By task: the events of its compensation. */
  const undos = new Map<string, DatedEvent[][]>();
  const openings: DatedEvent[][] = [];
  const others: DatedEvent[][] = [];
  // A task is listed after its parent, so its events are complete before those of the parent need them.
  for (const node of execution.nodes.toReversed()) {
    const task = tasks.get(node.id);
    if (task === undefined) continue;
    const { id, parent } = task;
    const { run } = splitTaskId(task.path[0] ?? id);
    const name = parent === undefined ? shortId(id) : `${shortId(run)} / ${node.name}`;
    const own = <T extends Fact>(fact: T) => ({ ...fact, tasks: [id], name });
    const log = logs.get(id) ?? [];
    const history = histories.get(id);
    const steps = history === undefined ? [] : stepFacts(stepsOf.get(id) ?? [], history, endOf(task, nowMs));
    const inner = [...steps.map(own), ...(below.get(id) ?? []).flat()];
    const opening = [...replayOfMessage(task, log), own(submission(task, runs.get(run)))];
    const facts = [...waitsOf(node, startMs), ...factsOf(task, log)].map(own);
    const rest = [...interleave(facts, inner), ...(undos.get(id) ?? []).flat()];
    if (parent === undefined || !tasks.has(parent)) {
      openings.unshift(opening);
      others.unshift(rest);
    } else if (node.kind === 'undo') undos.getOrInsert(parent, []).unshift(rest);
    else {
      const position = (node.history?.began ?? Number.MAX_SAFE_INTEGER) + 0.5;
      below.getOrInsert(parent, []).unshift([...opening, ...rest].map((event) => ({ ...event, position })));
    }
  }
  return [...openings.flat(), ...others.flat()];
}

const ENDS: ReadonlySet<Fact['kind']> = new Set(['failed', 'completed', 'died', 'cancelled']);

/** Within one ms, the steps and subtasks of a task follow what has let it run, and precede the end of its attempt. */
function interleave(facts: readonly DatedEvent[], inner: readonly Placed[]): DatedEvent[] {
  const sorted = inner
    .toSorted((a, b) => a.at - b.at || a.position - b.position)
    .map(({ position: _, ...event }) => event);
  const events: DatedEvent[] = [];
  let next = 0;
  for (const fact of facts) {
    const isBefore = ({ at }: Fact): boolean => at < fact.at || (at === fact.at && ENDS.has(fact.kind));
    while (next < sorted.length && isBefore(sorted[next]!)) events.push(sorted[next++]!);
    events.push(fact);
  }
  return [...events, ...sorted.slice(next)];
}

/** The refusal of a message and its edits. */
export function refusalFacts({ at, error: thrown, edits }: PastRefusal): Fact[] {
  const error = causeOf(thrown);
  // A tenant gets only the code of most errors.
  const why = error.message === messageForUser(undefined) ? error.code : error.message;
  return [
    { at, kind: 'rejected', error, text: `message refused: ${why}` },
    ...edits.map((edit) => actFact({ ...edit, act: 'edited' })),
  ];
}

/** What has happened to a dead letter before its replay stored this task. The first task of a run has that of the run. */
function replayOfMessage({ id, parent, submittedAt }: TreeTask, log: TaskLog): DatedEvent[] {
  return log.filter(storesAgain).flatMap((act) => {
    const { refusal } = act;
    // The act is added after the task is stored. A task that is older than the refusal was not stored by this replay.
    const at = (refusal?.at ?? 0) <= submittedAt ? Math.min(act.at, submittedAt) : act.at;
    const subject = refusal !== undefined && parent === undefined ? splitTaskId(id).run : id;
    const facts = [...(refusal === undefined ? [] : refusalFacts(refusal)), actFact(act)];
    return facts.map((fact) => ({ ...fact, at: Math.min(fact.at, at), tasks: [subject], name: shortId(subject) }));
  });
}

/** Whether a replay has stored the task again, rather than taken back one of its deaths. */
export const storesAgain = (entry: TaskLog[number]): entry is DatedAct =>
  'letter' in entry && entry.letter !== undefined;

function actFact(act: DatedAct): Fact {
  const { at, act: kind, by, reason, changes } = act;
  return { at, kind, by, reason, changes: changes && [...changes], text: actText(act) };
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
      last.name = `${shortId(runOf(last))} (${last.tasks.length} tasks)`;
    } else joined.push({ ...event, tasks: [...event.tasks] });
  }
  // Names and messages may come from an input, which must not be able to fake a line.
  return joined.map((event) => ({
    ...event,
    at: new Date(event.at).toISOString(),
    text: event.text.replace(/\p{Cc}+/gu, ' '),
  }));
}

function submission({ id, submittedAt: at, capability, parent }: TreeTask, run: Run | undefined): Fact {
  if (parent !== undefined) return { at, kind: 'submitted', text: `submitted: ${capability}` };
  const title = run?.name === undefined ? id === run?.id && capability : `'${run.name}'`;
  const labels = { ...run, labels: redactLabels(run?.labels ?? {}) };
  const terms = [title, labelsText(statedLabels(labels.labels, labels.added_labels))].filter(Boolean).join(', ');
  // Only the latest value of an added label is stored.
  const added = labelsText(Object.fromEntries(addedEntries(labels)));
  const wholeId = run === undefined || shortId(run.id) === run.id ? '' : ` as ${run.id}`;
  return { at, kind: 'submitted', text: `submitted${wholeId}${terms && `: ${terms}`}${added && ` (now ${added})`}` };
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
    else if (entry.letter === undefined) facts.push(actFact(entry));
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
