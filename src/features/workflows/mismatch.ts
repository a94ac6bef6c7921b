// A mismatch between a history and the code that continues it.
import { readableName } from './model-steps.js';

export interface Mismatch {
  /**
   * 'behind': the history does not know this step, and had already continued past its place. 'unreached': the history
   * has this step, and the code no longer reaches it.
   */
  readonly kind: 'behind' | 'unreached';
  /** As the history names it. */
  readonly step: string;
}

/** '#once 1:mail' -> 'mail', 'model 1.2' -> 'model call 2'. */
export const shownStep = (name: string): string => readableName(name.replace(/^#[a-z]+( \d+)?:/, ''));

/** One sentence without a full stop. */
export const mismatchText = ({ kind, step }: Mismatch): string =>
  kind === 'behind'
    ? `step '${shownStep(step)}' is new, and comes before steps that have already run`
    : `the code no longer reaches the recorded step '${shownStep(step)}'`;
