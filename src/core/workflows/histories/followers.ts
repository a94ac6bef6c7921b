// Decides which steps need a new idempotency key when a workflow is replayed after compensation or an edit.
//
// Invariant: equal keys mean the same effect. A step that had begun after an undone step keeps its key while every
// repeated step before it has its earlier result, since the code then passes it the same values. An edit of
// the input may change the values of any step.
import type { StepEntry } from './history.js';
import type { Follower } from './notes.js';

export const hasResult = ({ output, output_blob, files }: StepEntry): boolean =>
  (output ?? output_blob ?? files ?? null) !== null;

const resultOf = ({ kind, output, output_blob, types, files, state }: StepEntry): string =>
  // The result of a lock step is a ticket, which the code does not use.
  kind === 'lock' ? '' : JSON.stringify([output ?? output_blob, types, files?.changes, state]);

export class Followers {
  /** Those that have not begun again, and whose values are unchanged so far. */
  readonly #unchanged = new Map<string, number>();
  readonly #changed = new Set<string>();
  readonly #ended = new Set<string>();

  add(followers: readonly Follower[]): void {
    for (const [name, beganAt, hadEnded] of followers) {
      if (!this.#changed.has(name) && !this.#unchanged.has(name)) this.#unchanged.set(name, beganAt);
      if (hadEnded) this.#ended.add(name);
    }
  }

  onEdited(names: readonly string[]): void {
    for (const name of names) this.#changed.add(name);
  }

  /** The step has a new key, or has used its old one again. */
  delete(name: string): void {
    this.#unchanged.delete(name);
    this.#changed.delete(name);
    this.#ended.delete(name);
  }

  /** `earlier`: the results that this step had before, the first one first. */
  onEnded(step: StepEntry, earlier: readonly StepEntry[] | undefined): void {
    this.delete(step.name);
    if (this.#unchanged.size === 0 || earlier === undefined || step.error !== undefined) return;
    if (resultOf(step) === resultOf(earlier.at(-1)!)) return;
    for (const [name, beganAt] of this.#unchanged)
      if (beganAt >= (earlier[0]!.at ?? 0)) {
        this.#unchanged.delete(name);
        this.#changed.add(name);
      }
  }

  /** The steps that had ended, have not begun again, and get the same values so far. */
  get repeating(): string[] {
    return [...this.#ended].filter((name) => !this.#changed.has(name));
  }

  /** `renewsKeys`: the workflow's option. */
  needsNewKey(name: string, renewsKeys: boolean): boolean {
    return this.#changed.has(name) || (renewsKeys && this.#ended.has(name));
  }
}
