// Code that throws on a model's answer, such as in JSON.parse(), would get the same answer in every retry, since the
// answer is a finished step. The first failure may have another cause, so the answer is kept once.
//
// Invariant: an answer on which the code has failed twice is dropped, unless the code has acted on it.
import type { Numbered, StepEntry } from '../histories/history.js';
import type { Progress } from '../histories/progress/progress.js';

/** The last finished step, if it is a model call. */
export function lastAnswer(progress: Progress): Numbered<StepEntry> | undefined {
  const last = [...progress.steps.values()].findLast(
    ({ name, error }) => error === undefined && progress.roleOf(name) !== 'bookkeeping',
  );
  return last !== undefined && progress.roleOf(last.name) === 'model' ? last : undefined;
}

/** The advice for a task that dies with that answer still recorded. */
export function recordedAnswerAdvice(id: string, progress: Progress, isWorkflow: boolean): string | undefined {
  const answer = lastAnswer(progress);
  if (answer === undefined) return undefined;
  const before = [...progress.steps.values()].findLast(
    ({ name, number, error }) =>
      number < answer.number && error === undefined && progress.roleOf(name) !== 'bookkeeping',
  );
  const remedy = isWorkflow
    ? `run 'muster workflow restore ${id} ${before?.number ?? 0}'`
    : 'submit a new task, which also repeats the finished steps';
  return `A replay gets the recorded answer of '${answer.label ?? answer.name}'. If it causes this error, ask the model again: ${remedy}.`;
}
