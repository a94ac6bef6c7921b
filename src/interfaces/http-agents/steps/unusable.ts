// Sorts the steps whose results the code of an HTTP agent has rejected by how each runs again.
import { beganAt } from '../../../core/workflows/engine/repeats.js';
import type { Progress } from '../../../core/workflows/histories/progress/progress.js';

interface Unusable {
  /** They run again in the next attempt, in their places. */
  readonly results: string[];
  /** Another answer of the model may not need these steps, so they keep no place in the order. */
  readonly withAnswer: string[];
  /** The tool calls among those. They may get other arguments, so they need new idempotency keys. */
  readonly calls: string[];
  /** An approval with invalid data, unless the code has continued after it. */
  readonly approval: string | undefined;
}

export function unusableSteps(progress: Progress, reported: readonly string[]): Unusable {
  const { steps, waits } = progress;
  const approvals = reported.filter((name) => steps.get(name)?.kind === 'approval');
  const names = reported.filter((name) => steps.has(name) && !approvals.includes(name));
  const withRole = (role: string): string[] => names.filter((name) => progress.roleOf(name) === role);
  const calls = withRole('model').length === 0 ? [] : withRole('tool');
  const withAnswer = [...withRole('bookkeeping'), ...calls];
  const isLast = (name: string): boolean => {
    const { number, at = 0 } = steps.get(name)!;
    return (
      [...steps.values()].every((step) => step.number <= number || beganAt(step) < at) &&
      [...waits.values()].every((wait) => wait.number < number)
    );
  };
  const results = names.filter((name) => !withAnswer.includes(name));
  return { results, withAnswer, calls, approval: approvals.find(isLast) };
}
