// The calls of once() inside steps that an earlier attempt left unfinished. Such a step runs again on the current code,
// in which a renamed once() would repeat its effect.
//
// Invariant: a new once() starts only after its step has reached every once() that another instance has recorded,
// or has called flow.patched(). An equal checksum of the step would prove nothing about the functions that it calls.
import type { Cancel, Clock } from '../../../../base/time/clock.js';
import type { Progress } from '../../histories/progress/progress.js';

/** How long a new effect waits for other branches of its step. */
const STALL_MS = 5000;

/** The number in the name counts failures. */
const keyOf = (name: string): string | undefined => /^#once \d+:(.*)$/s.exec(name)?.[1];

interface Unfinished {
  /** The names of the recorded effects, by key. */
  readonly recorded: Map<string, string>;
  readonly unreached: Map<string, string>;
  readonly delayed: { readonly start: () => void; readonly cancel: Cancel }[];
}

export class NestedEffects {
  readonly #clock: Clock;
  /** By step. */
  readonly #unfinished = new Map<string, Unfinished>();

  constructor(progress: Progress, clock: Clock, ownInstance: string) {
    this.#clock = clock;
    // A step that follows an undone one may get other values, and so use other keys.
    if (progress.compensation.undoneAt > 0) return;
    for (const { name, within, error, instance } of progress.steps.values()) {
      const key = keyOf(name);
      if (key === undefined || within === undefined || error !== undefined) continue;
      if (progress.steps.has(within) || !progress.isOfApplication(within)) continue;
      const step: Unfinished = this.#unfinished.getOrInsertComputed(within, () => ({
        recorded: new Map(),
        unreached: new Map(),
        delayed: [],
      }));
      step.recorded.set(key, name);
      if (instance !== ownInstance) step.unreached.set(key, name);
    }
  }

  onAsked(name: string, within: string): void {
    const step = this.#unfinished.get(within);
    const key = keyOf(name);
    if (step === undefined || key === undefined) return;
    step.unreached.delete(key);
    if (step.unreached.size === 0) this.release(within);
  }

  /** Calls `start` when the nested step may start, or `hold` with the name of an effect that the code has not reached. */
  admit(name: string, within: string, start: () => void, hold: (unreached: string) => void): void {
    const step = this.#unfinished.get(within);
    const key = keyOf(name);
    if (step === undefined || key === undefined || step.recorded.has(key) || step.unreached.size === 0)
      return void start();
    const cancel = this.#clock.after(STALL_MS, () => hold([...step.unreached.values()][0]!));
    step.delayed.push({ start, cancel });
  }

  release(within: string): void {
    const delayed = this.#unfinished.get(within)?.delayed ?? [];
    this.#unfinished.delete(within);
    for (const { start, cancel } of delayed) {
      cancel();
      start();
    }
  }
}
