// Tells the steps of a task's handler. Pure functions.
//
// Invariant: each end of a step is an event of its own, so a replay adds events and changes none.
//
// An agent only estimates the clock of the store, and errs late. No event is therefore later than the time at which its
// entry was stored, which keeps it before the subtasks and the ends that it has caused.

import { formatDuration } from '../../../base/time/duration.js';
import { list } from '../../../base/wording.js';
import { readableName } from '../../../integrations/ai/history/model-steps.js';
import type { ExecutionNode } from '../executions/contract.js';
import type { History } from '../executions/nodes.js';
import type { StepRecord, StepRun } from '../executions/step-record.js';
import type { HistoryEvent } from './contract.js';

/** An event of one task. `at` is in Unix ms. */
export type Fact = Omit<HistoryEvent, 'at' | 'tasks' | 'name'> & { readonly at: number };
/** `position`: in the history of the handler. It orders the events of one ms. */
export type StepFact = Fact & { readonly position: number };

const LAST = Number.MAX_SAFE_INTEGER;
const WAITS: ReadonlySet<ExecutionNode['kind']> = new Set(['sleep', 'event', 'approval', 'vote', 'lock']);

/** `nodes`: the steps that are shown. `endMs`: the end of the task, or the time of the read. */
export function stepFacts(nodes: readonly ExecutionNode[], history: History, endMs: number): StepFact[] {
  const ofSteps = nodes.flatMap((node) => {
    const step = history.steps.get(node.id.slice(node.task!.length + 1));
    if (step === undefined) return [];
    return WAITS.has(node.kind) ? waitFacts(node, step, endMs) : endFacts(node, step);
  });
  const ofNotes = (history.notes ?? []).flatMap(({ kind, names, at, number: position }): StepFact[] => {
    const quoted = names.map((name) => `'${readableName(name)}'`);
    if (kind === 'event') return [{ at, position, kind: 'step', text: `received the event ${quoted[0]}` }];
    return quoted.length === 0 ? [] : [{ at, position, kind: 'step', text: `undid ${list(quoted, 10)}` }];
  });
  return [...ofSteps, ...ofNotes];
}

function waitFacts({ kind, name, state }: ExecutionNode, step: StepRecord, endMs: number): StepFact[] {
  const fact = ({ from, to, start }: Pick<StepRun, 'from' | 'to' | 'start'>, position: number, end: string) => {
    const took = formatDuration(Math.max(0, to - from));
    const text = kind === 'sleep' ? `slept ${took} in '${name}'` : `waited ${took} for the ${kind} '${name}'${end}`;
    return {
      at: Math.min(from, start?.at ?? from),
      position: start?.number ?? position,
      kind: 'waited',
      text,
    } as const;
  };
  const { runs, since, start } = step;
  const ended = runs.map((run) => fact(run, run.end?.number ?? LAST, run.isExpired ? ', until the wait expired' : ''));
  if (since === undefined) return ended;
  return [...ended, fact({ from: since, to: endMs, start }, LAST, state === 'suspended' ? ' so far' : '')];
}

function endFacts({ kind, name }: ExecutionNode, { runs }: StepRecord): StepFact[] {
  const facts: StepFact[] = [];
  /** The first run after the previous end. */
  let first: StepRun | undefined;
  for (const run of runs) {
    first ??= run;
    const { to, end, error, isFailed, isAbandoned } = run;
    if (isFailed && error === undefined) continue;
    const about = { at: Math.min(to, end?.at ?? to), position: end?.number ?? LAST, kind: 'step' } as const;
    const took = formatDuration(Math.max(0, to - first.from));
    const attempts = run.attempt - first.attempt + 1;
    // The oldest runs of a step are not kept.
    const bound = first === runs[0] && first.attempt > 1 ? 'at least ' : '';
    const tries = attempts > 1 ? ` after ${bound}${attempts} attempts` : '';
    first = undefined;
    if (kind === 'restore') facts.push({ ...about, text: name });
    else if (kind === 'checkpoint') facts.push({ ...about, text: `saved the checkpoint '${name}'` });
    else if (error !== undefined)
      facts.push({ ...about, error, text: `step '${name}' failed${tries}: ${error.message}` });
    else if (!isAbandoned) facts.push({ ...about, text: `step '${name}' completed in ${bound}${took}${tries}` });
  }
  return facts;
}
