// Translates between the history of a task, and the completions and failures that HTTP agents see.
import { errorRecord, propertyOf } from '../../../base/errors/record.js';
import { reportedAdvice } from '../../../base/errors/reported-advice.js';
import { adviceWithSource, ERROR_CLASSES } from '../../../base/errors/retry-advice.js';
import type { Json } from '../../../base/json/value.js';
import { placeAfter } from '../../../core/workflows/engine/changes/patches.js';
import { errorOf } from '../../../core/workflows/engine/failures.js';
import { ErrorClasses, Unstorable } from '../../../core/workflows/engine/values.js';
import { byPlace, type Numbered, placeOf, type StepEntry } from '../../../core/workflows/histories/history.js';
import type { Progress } from '../../../core/workflows/histories/progress/progress.js';
import type { Completion, Failure, Outcome, StepError } from './contract.js';

/** The limits of the completions in one response. The agent gets the others when its code asks for them. */
const MAX_COMPLETIONS = 1000;
const MAX_CHARS = 4 * 1024 * 1024;

export const isUnlock = (name: string): boolean => name.startsWith('#unlock ');

/** The error that an SDK agent's code would have thrown. */
export function thrownBy(failure: Failure): Error {
  const { message, ...error } = failure.error;
  return Object.assign(new Error(message), { stack: undefined }, error, reportedAdvice(failure), {
    data: failure.data,
    [ERROR_CLASSES]: failure.classes,
  });
}

export const hasReturned = (outcome: Outcome): boolean => !('error' in outcome) || outcome.partial !== undefined;

/** What an SDK agent's code would have returned. Throws what it would have thrown. */
export function resultOf(outcome: Outcome): unknown {
  if (!('error' in outcome)) return outcome.output;
  if (outcome.partial !== undefined) return new Unstorable(thrownBy(outcome), outcome.partial);
  throw thrownBy(outcome);
}

export function stepError(error: unknown): StepError {
  const { code, message } = errorRecord(error);
  const [details, data] = [propertyOf(error, 'details'), propertyOf(error, 'data')] as (Json | undefined)[];
  const { retryable, isExhausted } = adviceWithSource(error, 0);
  return { code, message, retryable, is_exhausted: isExhausted, details, data };
}

export function completionOf(entry: StepEntry): Completion {
  const { name, state, decision } = entry;
  const kind = isUnlock(name) ? 'unlock' : entry.kind;
  if (entry.error !== undefined) return { name, kind, error: stepError(errorOf(entry, new ErrorClasses())) };
  return { name, kind, output: (decision ?? state ?? entry.output) as Json | undefined };
}

/** For an agent that answers flow.patched(). */
export const withPlace = (progress: Progress, completion: Completion): Completion => ({
  ...completion,
  place: placeAfter(progress, progress.steps.get(completion.name)!),
});

/**
 * The completions after `last` that the agent may pass to its code without asking. They end before an approval, which
 * counts only if the code still asks the same question, and before the place of a step that runs again.
 */
export function replayable(
  progress: Progress,
  last?: Numbered<StepEntry>,
): { completions: Completion[]; isAll: boolean } {
  let barrier = Number.POSITIVE_INFINITY;
  for (const { place } of progress.repeats.places.values()) barrier = Math.min(barrier, place);
  const all = progress.completions;
  const steps = last === undefined ? all : all.slice(all.findLastIndex((step) => byPlace(step, last) <= 0) + 1);
  const end = steps.findIndex((step) => step.kind === 'approval' || placeOf(step) > barrier);
  const completions = firstPage(end < 0 ? steps : steps.slice(0, end));
  return { completions, isAll: completions.length === steps.length && progress.repeats.places.size === 0 };
}

/** As many completions as one response may have. */
export function firstPage(steps: readonly StepEntry[]): Completion[] {
  const completions: Completion[] = [];
  let chars = 0;
  for (const step of steps) {
    if (completions.length === MAX_COMPLETIONS || chars > MAX_CHARS) break;
    completions.push(completionOf(step));
    chars += JSON.stringify(completions.at(-1)).length;
  }
  return completions;
}
