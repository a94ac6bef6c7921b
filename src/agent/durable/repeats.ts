// Decides which failed steps run again after the code has thrown.
import type { StepKind } from '../../features/workflows/contract.js';
import type { Numbered, Progress, StepEntry } from '../../features/workflows/history.js';

/** Whether the end of such a step commonly makes the code give up on other work. */
export const canOutrun = (kind: StepKind): boolean => kind === 'sleep' || kind === 'event' || kind === 'approval';

/** `causes`: the failed steps whose errors the code has thrown. */
export function repeatsOfHandler(progress: Progress, failed: readonly string[], causes: readonly string[]): string[] {
  // A handler waits for the same task again, so a repeat has no effect of its own.
  return failed.filter(
    (name) => causes.includes(name) || (!progress.isFinal(name) && progress.steps.get(name)!.task !== undefined),
  );
}

/** What the code of a workflow has received in one attempt. */
export class Received {
  /** The sleeps, events and approvals. */
  readonly #waits: Numbered<StepEntry>[] = [];
  /** How many of these it had received when it last began a step. */
  #actedOn = 0;
  readonly #failures = new Set<string>();
  #last: string | undefined;

  onDelivered(step: Numbered<StepEntry>): void {
    this.#last = step.name;
    if (step.error !== undefined) this.#failures.add(step.name);
    else if (canOutrun(step.kind)) this.#waits.push(step);
  }

  onAsked(): void {
    this.#actedOn = this.#waits.length;
  }

  repeats(progress: Progress, failed: readonly string[], causes: readonly string[]): string[] {
    return failed.filter((name) => {
      const step = progress.steps.get(name)!;
      // A task whose result does not fit has taken effect, and compensation must find it.
      if (progress.isFinal(name) || step.undo === true) return false;
      return causes.includes(name) || name === this.#last || !this.#hasLost(step);
    });
  }

  /** Whether the code continued or ended because of a wait, without this step. A repeat would take effect unnoticed. */
  #hasLost({ name, number, at = 0, ms = 0 }: Numbered<StepEntry>): boolean {
    const waits = this.#failures.has(name) ? this.#waits.slice(0, this.#actedOn) : this.#waits;
    return waits.some((wait) => wait.number < number && (wait.at ?? 0) > at - ms);
  }
}
