// The sections of a history in which the workflow holds a lock.
import { type Ends, type Numbered, type StepEntry, unlockStepOf } from '../history.js';

export class LockSections {
  /** Whether the workflow has ever asked for a lock of its own. */
  hasLocks = false;
  /** By the names of the steps that begin and end a section: its lock step. */
  readonly #locks = new Map<string, string>();
  /** Includes every lock step whose section has not ended well. */
  readonly #openSections = new Set<string>();
  readonly #steps: Ends;

  constructor(steps: Ends) {
    this.#steps = steps;
  }

  /** The lock steps whose sections are in progress or have failed, in the order of the history. */
  get sections(): Numbered<StepEntry>[] {
    for (const name of this.#openSections) {
      const unlock = this.#steps.get(unlockStepOf(name));
      if (this.#steps.get(name)?.error !== undefined || (unlock && unlock.error === undefined))
        this.#openSections.delete(name);
    }
    return [...this.#openSections].flatMap((name) => this.#steps.get(name) ?? []).sort((a, b) => a.number - b.number);
  }

  /** Undone steps run again, and need their locks again. So do the sections that end after the first of them. */
  sectionsAround(undone: readonly string[]): string[] {
    const first = undone.reduce((min, name) => Math.min(min, this.#steps.get(name)?.number ?? min), Infinity);
    if (first === Infinity) return [];
    return [...this.#steps.values()].flatMap(({ kind, name, error }) => {
      const end = this.#steps.get(unlockStepOf(name))?.number ?? Infinity;
      return kind !== 'lock' || error !== undefined || end < first ? [] : [name, unlockStepOf(name)];
    });
  }

  onEnded(step: StepEntry): void {
    if (step.kind === 'lock') this.#locks.set(step.name, step.name).set(unlockStepOf(step.name), step.name);
  }

  onChanged(name: string): void {
    if (this.#locks.has(name)) this.#openSections.add(this.#locks.get(name)!);
  }
}
