// Decides which failed steps run again after the code has thrown.
import type { StepKind } from '../histories/contract.js';
import type { Numbered, StepEntry } from '../histories/history.js';
import type { Progress } from '../histories/progress/progress.js';

/** Whether the end of such a step commonly makes the code give up on other work. */
export const canOutrun = (kind: StepKind): boolean => kind === 'sleep' || kind === 'event' || kind === 'approval';

/** `causes`: the failed steps whose errors the code has thrown. */
export function repeatsOfHandler(progress: Progress, failed: readonly string[], causes: readonly string[]): string[] {
  // A handler waits for the same task again, so that repeat has no effect of its own. Code may have failed with an
  // error that reached the handler in another form.
  const mayRepeat = ({ kind, task }: StepEntry): boolean => kind === 'step' || task !== undefined;
  return failed.filter(
    (name) => causes.includes(name) || (!progress.isFinal(name) && mayRepeat(progress.steps.get(name)!)),
  );
}

/** `last`: the completion that the code received last before it threw. */
export function repeatsOfWorkflow(
  progress: Progress,
  failed: readonly string[],
  causes: readonly string[],
  last: Numbered<StepEntry> | undefined,
): string[] {
  const waits = [...progress.steps.values()].filter(({ kind }) => canOutrun(kind));
  /** The code threw an error of its own in the branch of a wait that overtook the step. A repeat would go unnoticed. */
  const hasLost = (step: Numbered<StepEntry>): boolean =>
    causes.length === 0 &&
    last !== undefined &&
    last.error === undefined &&
    waits.some(
      (wait) =>
        wait.number < step.number &&
        (wait.at ?? 0) > beganAt(step) &&
        (wait.number === last.number || (wait.number < last.number && (wait.at ?? 0) <= beganAt(last))),
    );
  return failed.filter((name) => {
    const step = progress.steps.get(name)!;
    // A task whose result does not fit has taken effect, and compensation must find it.
    if (progress.isFinal(name) || step.undo === true || hasLost(step)) return false;
    return step.task === undefined || causes.includes(name) || !isOutrun(progress, step, causes);
  });
}

/** Whether another wait ended while this one was open, and all of the steps `later` began only after that. */
function isOutrun(progress: Progress, wait: Numbered<StepEntry>, later: readonly string[]): boolean {
  const [from, until] = [beganAt(wait), wait.number];
  const next = Math.min(...later.map((name) => beganAt(progress.steps.get(name)!)));
  return (
    later.length > 0 &&
    [...progress.steps.values()].some(
      ({ kind, number, at = 0 }) => canOutrun(kind) && number < until && at > from && at <= next,
    )
  );
}

export const beganAt = ({ at = 0, ms = 0 }: StepEntry): number => at - ms;
