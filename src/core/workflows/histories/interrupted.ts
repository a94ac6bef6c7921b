// Finds the runs of code whose start is in a history, and whose attempt ended before they did. A crashed agent records
// nothing, so this follows from the entries after the start.
import { z } from 'zod';
import { agentOf } from '../../../base/instances.js';
import { isoTime } from '../../../base/time/clock.js';
import type { TaskStore } from '../../stores.js';
import type { WorkflowStep } from './contract.js';
import { StepInterrupted } from './errors.js';
import type { Entry, Numbered, WaitEntry } from './history.js';
import type { StoredEntry, StoredWorkflow, WorkflowStore } from './store.js';

export interface TimelineStores {
  readonly workflows: WorkflowStore;
  readonly tasks: Pick<TaskStore, 'find'>;
}

/** Most steps end within a few entries of their start. */
const FIRST_READ = 8;
const MAX_READ = 1000;

/** 'last': only if the step has not started again, so that a program finds the result of a step as its first entry. */
export type Interrupted = 'all' | 'last';
export const whichInterrupted = z.enum(['all', 'last']).optional();

/** The timeline entries of the interrupted runs that start in `page`, by position. */
export async function interruptedSteps(
  { workflows, tasks }: TimelineStores,
  { id }: StoredWorkflow,
  page: readonly StoredEntry[],
  which: Interrupted,
): Promise<ReadonlyMap<number, WorkflowStep>> {
  const open = new Map<string, Numbered<WaitEntry>>();
  const interrupted: Numbered<WaitEntry>[] = [];
  const read = ({ number, text }: StoredEntry, isInPage: boolean): void => {
    const entry = JSON.parse(text) as Entry;
    if (entry.kind === 'step') open.delete(entry.name);
    else if (entry.kind === 'retry' || (entry.kind === 'wait' && (entry.ended ?? entry.saved))) open.delete(entry.step);
    else if (entry.kind === 'wait') {
      const earlier = open.get(entry.step);
      if (earlier !== undefined && which === 'all') interrupted.push(earlier);
      // Compensation concludes a step with `undo`.
      if (isInPage && entry.for === 'step' && !entry.undo) open.set(entry.step, { ...entry, number });
      else open.delete(entry.step);
    }
  };
  for (const entry of page) read(entry, true);
  // Read first: an attempt records its steps before it ends.
  const isRunning = open.size > 0 && (await tasks.find(id))?.status === 'running';
  for (let some = page, count = FIRST_READ; open.size > 0 && some.length > 0; count = Math.min(MAX_READ, count * 4)) {
    some = await workflows.log(id, some.at(-1)!.number, count);
    for (const entry of some) read(entry, false);
  }
  if (!isRunning) interrupted.push(...open.values());
  return new Map(interrupted.map((start) => [start.number, viewInterrupted(start)]));
}

function viewInterrupted({ number, step: name, at, target }: Numbered<WaitEntry>): WorkflowStep {
  const { code, message } = StepInterrupted(name);
  return { number, kind: 'step', at: isoTime(at), name, agent: agentOf(target!), error: { code, message } };
}
