// Code that throws on a model's answer, such as in JSON.parse(), gets the same answer in every retry and replay, since
// the answer is a finished step. Only a restore asks the model again.
import type { Progress } from '../histories/progress/progress.js';

/** The advice for a task that dies, if its last finished step is a model call. Call it after the repeats are stored. */
export function recordedAnswerAdvice(id: string, progress: Progress, isWorkflow: boolean): string | undefined {
  const finished = [...progress.steps.values()].filter(
    ({ name, error }) => error === undefined && progress.roleOf(name) !== 'bookkeeping',
  );
  const answer = finished.at(-1);
  if (answer === undefined || progress.roleOf(answer.name) !== 'model') return undefined;
  const remedy = isWorkflow
    ? `run 'muster workflow restore ${id} ${finished.at(-2)?.number ?? 0}'`
    : 'submit a new task, which also repeats the finished steps';
  return `Retries and replays get the recorded answer of '${answer.label ?? answer.name}'. If it causes this error, ask the model again: ${remedy}.`;
}
