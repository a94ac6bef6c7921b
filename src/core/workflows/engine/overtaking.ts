// A step that a retry or replay repeats keeps the place of its first end in the order of completions, so that it wins
// the races that it would have won. What ended later overtakes it only as it would have overtaken the first run: once
// the step has been running for as long. A time limit therefore neither runs out while the workflow is dead, nor moves.
// Timers are not moved, because the engine cannot know which steps a timer limits.
import type { Cancel } from '../../../base/time/clock.js';
import { type Numbered, placeOf, type StepEntry } from '../histories/history.js';
import type { History } from './history.js';
import { canOutrun } from './repeats.js';

export interface OvertakingDeps {
  readonly history: History;
  /** By the clock of the task store. */
  readonly now: () => number;
  /** Calls `next` at that time. The task may be suspended meanwhile. */
  readonly at: (time: number, next: () => Promise<void>) => Cancel;
}

export class Overtaking {
  readonly #deps: OvertakingDeps;
  /**
   * The repeated steps that the code has reached, and when each began again. undefined: it waits for the end of a
   * pause.
   */
  readonly #repeated = new Map<string, number | undefined>();
  #scheduled: { readonly place: number; readonly time: number; readonly cancel: Cancel } | undefined;
  #delivered = 0;

  constructor(deps: OvertakingDeps) {
    this.#deps = deps;
  }

  /** No completion with a later place may be delivered. */
  get barrier(): number {
    const { places } = this.#deps.history.progress.repeats;
    let barrier = Number.POSITIVE_INFINITY;
    for (const name of this.#repeated.keys()) barrier = Math.min(barrier, places.get(name)?.place ?? barrier);
    return barrier;
  }

  /** The code has reached a step that has not ended. */
  async onAsked(name: string): Promise<void> {
    const { history } = this.#deps;
    const place = history.progress.repeats.places.get(name)?.place;
    if (place === undefined) return;
    this.#repeated.set(name, undefined);
    // It cannot come before what the code has already seen.
    if (place < this.#delivered) await history.append([{ kind: 'overtake', place: this.#delivered }]);
  }

  /** `since`: set if its code is already running. */
  onBegan(name: string, since?: number): void {
    const { waits, retries } = this.#deps.history.progress;
    if (this.#repeated.has(name))
      this.#repeated.set(name, (retries.get(name) ?? waits.get(name))?.at ?? since ?? this.#deps.now());
  }

  onDelivered(step: Numbered<StepEntry>): void {
    this.#delivered = Math.max(this.#delivered, placeOf(step));
    this.#repeated.delete(step.name);
    this.#cancel();
  }

  /** `held`: the completions behind the barrier, the latest first. */
  onHeld(held: readonly Numbered<StepEntry>[]): void {
    const { history, at } = this.#deps;
    // A new event or answer must not wait behind older completions. They cannot follow it, so they overtake with it.
    const step =
      held.findLast((each) => canOutrun(each.kind) && !isExpiry(each) && this.#dueAt(each) === 0) ?? held.at(-1)!;
    const [place, time] = [placeOf(step), this.#dueAt(step)];
    if (this.#scheduled?.place === place && this.#scheduled.time === time) return;
    this.#cancel();
    if (time === Number.POSITIVE_INFINITY) return;
    this.#scheduled = { place, time, cancel: at(time, () => history.append([{ kind: 'overtake', place }])) };
  }

  /** When a completion has overtaken all repeated steps before it. 0: it happened after they began again. */
  #dueAt(step: Numbered<StepEntry>): number {
    const { at = 0, ms = 0 } = step;
    let time = 0;
    for (const [name, againAt = Number.POSITIVE_INFINITY] of this.#repeated) {
      const first = this.#deps.history.progress.repeats.places.get(name);
      const isOld = (isExpiry(step) ? at - ms : at) < againAt;
      if (isOld && first !== undefined && first.place < placeOf(step))
        time = Math.max(time, at + againAt - first.beganAt);
    }
    return time;
  }

  #cancel(): void {
    this.#scheduled?.cancel();
    this.#scheduled = undefined;
  }
}

const isExpiry = ({ kind, output, message }: StepEntry): boolean =>
  kind === 'sleep' || (kind === 'event' && output === undefined && message === undefined);
