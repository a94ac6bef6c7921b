// The steps of a history that were undone, and those that depended on them.
import { Followers } from '../followers.js';
import type { Note, RunningUndo } from '../notes.js';

export class Compensation {
  /** How many times steps were undone. */
  undone = 0;
  /** See Notes.undid. */
  readonly undoneEnds = new Set<number>();
  /** See Notes.undoing. */
  runningUndo: RunningUndo | undefined;
  /** The position of the last `undo` entry. */
  undoneAt = 0;
  /** The steps that were undone the last time. */
  lastUndone: readonly string[] = [];
  /**
   * The steps that may have used the result of an undone step, since they began after it had ended. A replay discards
   * them. Empty once the workflow has continued.
   */
  outdated: readonly string[] = [];
  /** The work that began after the steps of `lastUndone`, whether or not those had results. */
  later: readonly string[] = [];
  /** Whether steps were undone, and no replay has begun since. */
  awaitsReplay = false;
  readonly followers = new Followers();
  /** See Notes.renewsKeys. */
  renewsKeys = false;
  /** The model calls and tool calls that have been kept although they followed an undone step. */
  readonly mayBeOutdated = new Set<string>();
  /** By step: how many times it was undone. */
  readonly #undos = new Map<string, number>();

  add({ kind, value }: Note): void {
    if (kind === 'renewsKeys') this.renewsKeys = true;
    if (kind === 'undoing') this.runningUndo = value ?? undefined;
    if (kind === 'undid') {
      this.undoneEnds.add(value);
      this.runningUndo = undefined;
    }
    if (kind === 'followers') {
      this.followers.add(value);
      this.awaitsReplay = false;
    }
  }

  timesUndone(name: string): number {
    return this.#undos.get(name) ?? 0;
  }

  onContinued(): void {
    this.outdated = [];
    this.awaitsReplay = false;
  }

  /** `number`: the position of the entry. */
  onUndo(number: number, names: readonly string[], dependents: readonly string[]): void {
    this.undone += 1;
    this.undoneAt = number;
    this.awaitsReplay = true;
    this.lastUndone = names;
    this.outdated = [...new Set([...this.outdated, ...dependents])];
  }

  countUndo(name: string): void {
    this.#undos.set(name, this.timesUndone(name) + 1);
  }
}
