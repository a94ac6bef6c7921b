// Checks an assumption that a library has made about changed code, such as that a reworded prompt is the recorded call.
//
// Invariant: from the assumption until the code reaches the last step of the history, no step starts that the history
// does not know. If the code ends or stalls before that step, the assumption was wrong, and has had no effect.
import type { Cancel, Clock } from '../../../../base/time/clock.js';
import type { Progress, Replayed } from '../../histories/progress/progress.js';

/** How long new steps wait for the rest of the code to reach another recorded step. */
const STALL_MS = 5000;

export interface ProbationDeps {
  readonly clock: Clock;
  readonly progress: Progress;
  readonly replayed: Replayed;
  /** Keeps the task from being suspended. */
  readonly hold: () => Cancel;
  readonly fail: (doubt: Error) => void;
}

export class Probation {
  /** The error with which the attempt ends if the code does not reach the last step. */
  doubt: Error | undefined;
  readonly #deps: ProbationDeps;
  /** The last step of the history, until the code reaches it. */
  #last: string | undefined;
  /** The steps whose code has finished a nested step. */
  readonly #entered = new Set<string>();
  readonly #delayed: (() => void)[] = [];
  #cancelStall: Cancel | undefined;
  #release: Cancel | undefined;

  constructor(deps: ProbationDeps) {
    this.#deps = deps;
    const { steps, waits } = deps.replayed;
    let number = 0;
    for (const [name, entry] of [...steps, ...waits]) {
      if ('within' in entry && entry.within !== undefined) this.#entered.add(entry.within);
      else if (entry.number > number) [this.#last, number] = [name, entry.number];
    }
  }

  /** Whether the code has reached the last step of the history. */
  get hasCaughtUp(): boolean {
    return this.#last === undefined;
  }

  assume(doubt: Error): void {
    if (!this.hasCaughtUp) this.doubt ??= doubt;
  }

  /** The code has received the end of this step, or has begun it if it has not ended. */
  onReached(name: string): void {
    if (name === this.#last) this.#last = undefined;
    if (this.doubt === undefined) return;
    if (this.hasCaughtUp) {
      this.doubt = undefined;
      for (const start of this.#delayed.splice(0)) start();
      this.stop();
    } else if (this.#delayed.length > 0) this.#watch();
  }

  doubts(name: string): boolean {
    return this.doubt !== undefined && !this.#deps.progress.knows(name) && !this.#entered.has(name);
  }

  /** Calls `start` when the step may start. */
  admit(name: string, start: () => void): void {
    if (!this.doubts(name)) {
      start();
      return;
    }
    this.#delayed.push(start);
    this.#release ??= this.#deps.hold();
    this.#watch();
  }

  stop(): void {
    this.#cancelStall?.();
    this.#release?.();
    this.#release = undefined;
  }

  #watch(): void {
    this.#cancelStall?.();
    this.#cancelStall = this.#deps.clock.after(STALL_MS, () => this.#deps.fail(this.doubt!));
  }
}
