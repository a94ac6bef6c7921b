// A mismatch between a history and the code that continues it.

export interface Mismatch {
  /**
   * 'behind': the history does not know this step, and had already continued past its place. 'unreached': the history
   * has this step, and the code no longer reaches it.
   */
  readonly kind: 'behind' | 'unreached';
  /** As the history names it. */
  readonly step: string;
}

/** One sentence without a full stop. */
export const mismatchText = ({ kind, step }: Mismatch, shownStep: (name: string) => string): string =>
  kind === 'behind'
    ? `step '${shownStep(step)}' is new, and comes before steps that have already run`
    : `the code no longer reaches the recorded step '${shownStep(step)}'`;
