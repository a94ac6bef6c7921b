// Holds back the steps that the code begins while its workflow is paused, and admits them when it is resumed.
import { resumeTarget } from '../histories/rules.js';
import type { History } from './history.js';
import { isWork, type Step } from './step.js';
import type { OutsideWait } from './suspender.js';

export interface PauseDeps {
  readonly history: History;
  /** Has the wait for the end of the pause while steps are held back. */
  readonly outside: Set<OutsideWait>;
  /** Decides again whether the step may start. */
  readonly readmit: (step: Step) => void;
  readonly onHeld: () => void;
}

export class Pause {
  readonly #deps: PauseDeps;
  #held: { readonly wait: { readonly target: string }; readonly steps: Step[] } | undefined;

  constructor(deps: PauseDeps) {
    this.#deps = deps;
  }

  get isHolding(): boolean {
    return this.#held !== undefined;
  }

  /** What to wait for, if a step that is held back must start even though the code has returned. */
  get awaitedByWork(): string | undefined {
    return this.#held?.steps.some(isWork) ? this.#held.wait.target : undefined;
  }

  /** Call when the workflow was read again. It may have been resumed, and paused again since. */
  onRefreshed(): void {
    const { workflow } = this.#deps.history;
    const held = this.#held;
    if (held === undefined || (workflow.isPaused && held.wait.target === resumeTarget(workflow))) return;
    this.#held = undefined;
    this.#deps.outside.delete(held.wait);
    for (const step of held.steps) this.#deps.readmit(step);
  }

  hold(step: Step): void {
    const { history, outside, onHeld } = this.#deps;
    this.#held ??= { wait: { target: resumeTarget(history.workflow) }, steps: [] };
    this.#held.steps.push(step);
    outside.add(this.#held.wait);
    onHeld();
  }
}
