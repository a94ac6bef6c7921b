// Reads and ends the waits of a turn for the tools that the page runs. src/integrations/ai/page-wait.ts is the agent's side.
//
// A wait is two steps: the first records the ids of the calls, and the second is an event with their results, in the
// same order. An event without data closes the wait. The answer then completes with those calls open.

import { propertyOf } from '../../../base/errors/record.js';
import { progressOfTask } from '../../ai/history/tool-calls.js';
import type { ChatDeps } from './ports.js';

export type PageResult = { readonly errorText: string } | { readonly output: unknown };

/** The result of the first step. */
export interface PageCalls {
  readonly event: string;
  readonly pageCalls: readonly string[];
}

export interface RecordedPageWait extends PageCalls {
  readonly state: 'open' | 'answered' | 'closed';
}

export async function pageWaitsOf(deps: ChatDeps, task: string): Promise<RecordedPageWait[]> {
  const progress = await progressOfTask(deps.histories, task);
  if (progress === undefined) return [];
  return [...progress.steps.values()].flatMap(({ name, output }) => {
    if (progress.roleOf(name) !== 'bookkeeping' || propertyOf(output, 'pageCalls') === undefined) return [];
    const { event, pageCalls } = output as PageCalls;
    if (pageCalls.length === 0) return [];
    const ended = progress.steps.get(event);
    const sent = progress.messages.events.get(event);
    if (ended === undefined && sent === undefined) return { event, pageCalls, state: 'open' };
    const hasResults = ended === undefined ? sent!.data !== null : (ended.output ?? ended.output_blob) !== undefined;
    return { event, pageCalls, state: hasResults ? 'answered' : 'closed' };
  });
}

/** Empty unless the task waits for nothing but the page. It reads the history only if that is possible. */
export async function openPageWaits(deps: ChatDeps, task: string): Promise<RecordedPageWait[]> {
  const { doing = {}, waits = {} } = (await deps.histories.workflows.find(task)) ?? {};
  const steps = Object.keys(doing);
  if (steps.length === 0 || steps.some((step) => waits[step]?.kind !== 'event')) return [];
  return (await pageWaitsOf(deps, task)).filter(({ state }) => state === 'open');
}

/** The first call counts. `results`: null closes the wait. */
export async function endPageWait(
  deps: ChatDeps,
  task: string,
  { event }: PageCalls,
  results: readonly PageResult[] | null,
): Promise<void> {
  try {
    await deps.histories.sendMessage(task, { to: 'event', topic: event, data: results, agent: deps.identity() });
  } catch (error) {
    // The turn was stopped meanwhile.
    if (propertyOf(error, 'code') !== 'WORKFLOW_ENDED') throw error;
  }
}
