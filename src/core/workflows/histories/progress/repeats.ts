// The steps of a history that run again, with their places, tasks and idempotency keys.
import { addCount } from '../../../../base/counts.js';
import { type Ends, type Entry, type Numbered, placeOf, type StepEntry } from '../history.js';

export class Repeats {
  /** Steps that are repeated and have not ended again, by name: their places, and when they began the first time. */
  readonly places = new Map<string, { readonly place: number; readonly beganAt: number }>();
  /** By step that was repeated although it had a result: those ends, the first one first. */
  readonly earlierEnds = new Map<string, Numbered<StepEntry>[]>();
  /** The tasks of steps that failed and run again, by the name of the step. */
  readonly failedTasks = new Map<string, string>();
  /** Approvals that were requested again with another question after they had ended: their first places. */
  readonly askedAgain = new Map<string, number>();
  /** The tasks of steps without a result that the code may have done without, since it then failed for another reason. */
  abandoned: readonly string[] = [];
  /** The dead letter of the last Notes.edit. */
  editedIn: string | undefined;
  /** The tasks that had failed before an edit of the input. Their steps get new ones, even with a fixed key. */
  readonly outdatedTasks = new Set<string>();
  /** By step: how many times it was dropped. Each new run of the step gets a new task. */
  readonly dropped = new Map<string, number>();
  /**
   * By step: how many times it was dropped without having failed. Code that fails and runs again keeps its idempotency
   * key.
   */
  readonly #renewed = new Map<string, number>();
  /** The code and votes that had ended when they were dropped, and have kept their keys. */
  readonly keptKeys = new Set<string>();
  /** The steps whose result was discarded as unusable. */
  readonly #discarded = new Set<string>();
  /** When a step that has ended again began the first time. */
  readonly #firstBeganAt = new Map<string, number>();
  /** The number of restores. Tasks that begin after a restore are new tasks. */
  #restores = 0;
  /**
   * The number of restores that dropped finished steps. After any other restore, code in progress keeps its idempotency
   * key.
   */
  #restoresThatDropped = 0;
  readonly #steps: Ends;

  constructor(steps: Ends) {
    this.#steps = steps;
  }

  /** The number of the task that runs a step now, from 1. A task that failed has ended, so a repeat needs another. */
  taskNumber(name: string): number {
    return (this.dropped.get(name) ?? 0) + 1 + this.#restores;
  }

  /** The same for other effects, which keep their number until they are undone or restored. */
  effectNumber(name: string): number {
    return (this.#renewed.get(name) ?? 0) + 1 + this.#restoresThatDropped;
  }

  /** Whether an earlier end of this step was dropped. */
  isRepeated(name: string): boolean {
    return this.dropped.has(name);
  }

  /** A step that only replaces its discarded result is no progress, or its attempts would have no limit. */
  isAdvance({ name, error }: StepEntry): boolean {
    return error === undefined && !this.#discarded.has(name);
  }

  /** Returns the end of a step that is about to be dropped, if it has a result. */
  keepEnd(name: string): Numbered<StepEntry> | undefined {
    const step = this.#steps.get(name);
    if (step === undefined || step.error !== undefined) return undefined;
    this.earlierEnds.set(name, [...(this.earlierEnds.get(name) ?? []), step]);
    return step;
  }

  keepPlace(name: string): void {
    const step = this.#steps.get(name);
    if (step?.at === undefined) return;
    const beganAt = (step.place !== undefined && this.#firstBeganAt.get(name)) || step.at - (step.ms ?? 0);
    this.#firstBeganAt.set(name, beganAt);
    this.places.set(name, { place: placeOf(step), beganAt });
  }

  /** Records that a step runs again. `drop` removes it from all parts of the state. */
  repeat(name: string, entry: Extract<Entry, { kind: 'repeat' }>, drop: () => void): void {
    const { kind, task, output_blob, output = output_blob } = this.#steps.get(name) ?? {};
    if (kind === 'step' || kind === 'vote') this.keptKeys.add(name);
    if (entry.keepsKeys && !entry.outdated && this.#steps.has(name) && this.#steps.get(name)!.error === undefined)
      this.#discarded.add(name);
    if (entry.keepsPlaces) this.keepPlace(name);
    const end = this.keepEnd(name);
    const first =
      end?.kind === 'approval' && !entry.keepsPlaces ? (this.askedAgain.get(name) ?? placeOf(end)) : undefined;
    drop();
    if (first !== undefined) this.askedAgain.set(name, first);
    if (task !== undefined && !(entry.renewsTasks && output !== undefined)) this.failedTasks.set(name, task);
  }

  onDropped(name: string, keepsKey: boolean): void {
    this.failedTasks.delete(name);
    this.askedAgain.delete(name);
    addCount(this.dropped, name);
    if (keepsKey) return;
    this.keptKeys.delete(name);
    addCount(this.#renewed, name);
  }

  /** `last`: the place up to which the history is kept. */
  onRestored(last: number, dropped: readonly StepEntry[], renews = false): void {
    if (renews) {
      this.#restores += 1;
      this.failedTasks.clear();
      if (dropped.length > 0) this.#restoresThatDropped += 1;
    }
    for (const [name, [first]] of this.earlierEnds) if (placeOf(first!) > last) this.earlierEnds.delete(name);
    for (const [name, { place }] of this.places) if (place > last) this.places.delete(name);
  }

  /** The tables that an entry 'reinstate' sets back. */
  get revocable(): Map<string, unknown>[] {
    return [this.failedTasks, this.places, this.dropped, this.#renewed];
  }
}
