// The steps of `context` that the code of another step begins. That code may outlast the code of the workflow, and an attempt
// that fails waits for it. Nested code therefore still returns then. A nested wait cannot, so the steps around it are abandoned.
import type { Progress, StepEntry } from '../../features/workflows/history.js';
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

  /** The entries with their field `within`. */
  marked(entries: readonly StepEntry[]): readonly StepEntry[] {
    if (this.#within.size === 0) return entries;
    return entries.map((entry) => ({ ...entry, within: this.#within.get(entry.name) }));
  }

  onRecorded({ name }: StepEntry): void {
    if (this.#isOver) for (const pending of this.#pending) if (pending.step.name === name) this.#conclude(pending);
  }

  /** The code of the workflow has ended. */
  end(): void {
    this.#isOver = true;
    for (const pending of this.#pending) this.#conclude(pending);
  }

  #conclude(pending: Pending): void {
    const { step, within, resolve } = pending;
    const recorded = this.#progress.steps.get(step.name);
    if (step.kind === 'step' && recorded === undefined) return;
    this.#pending.delete(pending);
    if (step.kind === 'step') return resolve(recorded!);
    // A set, since once() may be called with its own key.
    const around = new Set([within]);
    for (const name of around) {
      this.#abandon(name);
      around.add(this.#within.get(name) ?? name);
    }
  }
}
