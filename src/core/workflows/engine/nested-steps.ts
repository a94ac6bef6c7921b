// The steps of `context` that the code of another step begins. That code may outlast the code of the workflow, and an
// attempt that fails waits for it. Nested code therefore still returns then. A nested wait or retry cannot, so the
// steps around it are abandoned.
import type { StepEntry } from '../histories/history.js';
import type { Progress } from '../histories/progress/progress.js';
import type { Step } from './step.js';

interface Pending {
  readonly step: Step;
  readonly within: string;
  readonly resolve: (entry: StepEntry) => void;
}

export class NestedSteps {
  readonly #progress: Progress;
  readonly #abandon: (name: string) => void;
  /** By step: the step whose code began it. */
  readonly #within = new Map<string, string>();
  readonly #pending = new Set<Pending>();
  readonly #awaitingRetry = new Set<string>();
  #isOver = false;

  constructor(progress: Progress, abandon: (name: string) => void) {
    this.#progress = progress;
    this.#abandon = abandon;
  }

  /** `delivered`: the end of the step, for as long as the code of the workflow runs. */
  add(step: Step, within: string, delivered: Promise<StepEntry>): Promise<StepEntry> {
    if (!this.#within.has(step.name)) this.#within.set(step.name, within);
    return new Promise((resolve, reject) => {
      const pending = { step, within, resolve };
      this.#pending.add(pending);
      void delivered.then(resolve, reject).then(() => this.#pending.delete(pending));
      if (this.#isOver) this.#conclude(pending);
    });
  }

  /** The entries with their fields `within` and `instance`. */
  marked(entries: readonly StepEntry[], instance: string): readonly StepEntry[] {
    if (this.#within.size === 0) return entries;
    return entries.map((entry) => {
      const within = this.#within.get(entry.name);
      return { ...entry, within, ...(within !== undefined && entry.kind === 'step' && { instance }) };
    });
  }

  /**
   * Whether a step that begins in the code of `within` may be a reaction to a failure. A nested failure reaches other
   * code only through the end of the step around it.
   */
  mayReactTo(failed: string, within: string | undefined): boolean {
    const around = this.#within.get(failed);
    if (around === undefined || (within !== undefined && this.#outwards(within).includes(around))) return true;
    const end = this.#progress.steps.get(around);
    return end !== undefined && (end.error === undefined || this.#progress.isFinal(around));
  }

  /** The nested code that has failed within a step. */
  failedIn(step: string): string[] {
    return [...this.#within.keys()].filter((name) => {
      const end = this.#progress.steps.get(name);
      return end?.kind === 'step' && end.error !== undefined && this.#outwards(name).includes(step, 1);
    });
  }

  /** The steps in whose code a step has begun, at any depth. */
  around(step: string): string[] {
    return this.#outwards(step).slice(1);
  }

  onRecorded({ name }: StepEntry): void {
    if (this.#isOver) for (const pending of this.#pending) if (pending.step.name === name) this.#conclude(pending);
  }

  awaitsRetry(step: string): void {
    if (this.#isOver) this.abandon(step);
    else this.#awaitingRetry.add(step);
  }

  retries(step: string): void {
    this.#awaitingRetry.delete(step);
  }

  /** The code of this step will not continue, and neither will that of the steps around it. */
  abandon(step: string): void {
    for (const name of this.#outwards(step)) this.#abandon(name);
  }

  /** The code of the workflow has ended. */
  end(): void {
    this.#isOver = true;
    for (const step of this.#awaitingRetry) this.abandon(step);
    for (const pending of this.#pending) this.#conclude(pending);
  }

  #conclude(pending: Pending): void {
    const { step, within, resolve } = pending;
    const recorded = this.#progress.steps.get(step.name);
    if (step.kind === 'step' && recorded === undefined) return;
    this.#pending.delete(pending);
    if (step.kind === 'step') resolve(recorded!);
    else this.abandon(within);
  }

  /** A step, and the steps around it. */
  #outwards(step: string): string[] {
    // A set, since once() may be called with its own key.
    const names = new Set([step]);
    for (const name of names) names.add(this.#within.get(name) ?? name);
    return [...names];
  }
}
