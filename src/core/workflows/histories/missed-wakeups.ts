// Finds what a suspended workflow waits for, although its history already has it.

import { RESUMED } from '../../queue/task/rules/of-workflow.js';
import { APPROVAL, EVENT, INBOX } from '../../queue/task/rules/reserved-keys.js';
import type { Task } from '../../tasks/contract.js';
import type { Progress } from './progress/progress.js';
import { hasAnswer } from './recovered-approvals.js';
import { resumeTarget } from './rules.js';
import type { StoredWorkflow } from './store.js';

export const isMessage = (target: string): boolean => [EVENT, INBOX, APPROVAL].some((kind) => target.startsWith(kind));

/** A target for which the task is suspended, although its history has it. */
export const arrivedFor = (task: Task, history: StoredWorkflow, progress: Progress): string | undefined =>
  task.waiting_for.find((target) => isMessage(target) && hasArrived(target, history, progress));

function hasArrived(target: string, history: StoredWorkflow, progress: Progress): boolean {
  if (target.startsWith(`${EVENT}:${RESUMED}`)) return !history.isPaused || target !== resumeTarget(history);
  const name = target.slice(target.indexOf(':') + 1);
  if (target.startsWith(EVENT)) return progress.messages.events.has(name);
  // Without an open wait, the history is ahead of the task. Format 1 records no waits, but has no answers either.
  const waits = [...progress.waits.values()];
  if (target.startsWith(INBOX))
    return !progress.messages.unread(name).next().done || !waits.some(({ inbox }) => inbox === name);
  const wait = waits.find((each) => each.for === 'approval' && each.target === name);
  return wait === undefined ? progress.messages.answers.has(name) : hasAnswer(progress, wait);
}
