// All that the engine does about code that has changed since its history began. The engine reports the steps that the
// code reaches, and asks doubts() before a step starts.
//
// Work that is pinned to a release is examined too: nothing ties the name of a release to its code.

import type { Numbered, StepEntry } from '../../histories/history.js';
import type { Replayed } from '../../histories/progress/progress.js';
import type { Step } from '../step.js';
import { Comparison, type ComparisonDeps } from './comparison.js';
import type { Fit } from './fit.js';
import { Probation } from './probation.js';

export type ComparisonOptions = Pick<ComparisonDeps, 'isStrict' | 'resumed'>;

export interface CodeChangesDeps extends Omit<ComparisonDeps, keyof ComparisonOptions> {
  readonly replayed: Replayed;
  /** Set if the engine sees every step that the code reaches. */
  readonly compare: ComparisonOptions | undefined;
}

export class CodeChanges {
  readonly probation: Probation;
  readonly #comparison: Comparison | undefined;

  constructor({ replayed, compare, ...deps }: CodeChangesDeps) {
    this.probation = new Probation({
      clock: deps.host.client.instance.ports.clock,
      progress: deps.history.progress,
      replayed,
      hold: deps.hold,
      fail: deps.fail,
    });
    this.#comparison = compare && new Comparison({ ...deps, ...compare });
  }

  /** For trials and the turns of HTTP agents, which drive the comparison themselves. */
  get fit(): Fit | undefined {
    return this.#comparison?.fit;
  }

  get isComparing(): boolean {
    return this.#comparison !== undefined;
  }

  /** See Comparison.keepsDoing. */
  get keepsDoing(): boolean {
    return this.#comparison?.keepsDoing === true;
  }

  /** The error with which the attempt fails if its code ends now. */
  get doubt(): Error | undefined {
    return this.probation.doubt;
  }

  /** See Flow.patched. */
  patched(name: string, within: string | undefined): boolean {
    if (within === undefined) return this.#comparison!.patches.applies(name);
    // The code of a step is not replayed, so it is always at the end of the history.
    this.#comparison?.nested?.release(within);
    return true;
  }

  /** Whether a step that is about to start may come from changed code. */
  doubts(step: Step): boolean {
    return this.probation.doubts(step.name) || this.#comparisonOf(step)?.doubts(step.name) === true;
  }

  /** Calls `next` when a doubted step may continue: immediately, later, or never if the attempt fails instead. */
  examine(step: Step, next: () => void): void {
    this.probation.admit(step.name, () => {
      const comparison = this.#comparisonOf(step);
      if (comparison === undefined) next();
      else comparison.admit(step.name, next);
    });
  }

  /** See Comparison.admitNested. */
  examineNested(name: string, within: string, next: () => void, abandon: () => void): void {
    if (this.#comparison === undefined) next();
    else this.#comparison.admitNested(name, within, next, abandon);
  }

  /** It may abort the attempt. `superseded`: the recorded decision of an approval whose question has changed. */
  onAsked(name: string, within: string | undefined, superseded: Numbered<StepEntry> | undefined): void {
    if (within !== undefined) this.#comparison?.nested?.onAsked(name, within);
    this.#comparison?.onAsked(name);
    if (superseded !== undefined) this.#comparison?.onAskedAgain(superseded);
  }

  /** The code waits for a step that has not ended. */
  onOpen(name: string): void {
    this.probation.onReached(name);
  }

  onDelivered(step: Numbered<StepEntry>): void {
    this.probation.onReached(step.name);
    this.#comparison?.onDelivered(step);
  }

  onDropped(name: string): void {
    this.probation.onReached(name);
    this.#comparison?.onDropped(name);
  }

  /** The code only waits for steps. */
  onIdle(): void {
    this.fit?.conclude(false);
  }

  /** It may abort the attempt. */
  onCodeEnded(hasReturned: boolean): void {
    if (this.doubt !== undefined) return;
    if (hasReturned) this.fit?.conclude(true);
    else this.fit?.convictSuspects();
  }

  /** The code need not reach the steps of its history. */
  skipReplay(): void {
    this.fit?.stop();
  }

  stop(): void {
    this.probation.stop();
    this.fit?.stop();
  }

  #comparisonOf(step: Step): Comparison | undefined {
    return step.kind === 'step' && step.isBookkeeping ? undefined : this.#comparison;
  }
}
