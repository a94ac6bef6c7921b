// A step that a retry or replay repeats keeps the place of its first end in the order of completions, so that it wins the
// races that it would have won. What ended later overtakes it only as it would have overtaken the first run: once the step
// has been running for as long. A time limit therefore neither runs out while the workflow is dead, nor moves.
import type { Cancel } from '../../base/clock.js';
import { type Numbered, placeOf, type StepEntry } from '../../features/workflows/history.js';
import type { History } from './history.js';

export interface OvertakingDeps {
  readonly history: History;
  /** By the clock of the task store. */
  readonly now: () => number;
  /** Calls `next` at that time. The task may be suspended meanwhile. */
  readonly at: (time: number, next: () => Promise<void>) => Cancel;
}

export class Overtaking {
  readonly #deps: OvertakingDeps;
  /** The repeated steps that the code has reached, and when each began again. undefined: it waits for the end of a pause. */
  readonly #repeated = new Map<string, number | undefined>();
  #scheduled: { readonly place: number; readonly time: number; readonly cancel: Cancel } | undefined;
  #delivered = 0;

  constructor(deps: OvertakingDeps) {
    this.#deps = deps;
  }

  /** No completion with a later place may be delivered. */
  get barrier(): number {
    const { places } = this.#deps.history.progress;
    let barrier = Number.POSITIVE_INFINITY;
    for (const name of this.#repeated.keys()) barrier = Math.min(barrier, places.get(name)?.place ?? barrier);
    return barrier;
  }

  /** The code has reached a step that has not ended. */
  async onAsked(name: string): Promise<void> {
    const { history } = this.#deps;
    const place = history.progress.places.get(name)?.place;
    if (place === undefined) return;
    this.#repeated.set(name, undefined);
    // It cannot come before what the code has already seen.
    if (place < this.#delivered) await history.append([{ kind: 'overtake', place: this.#delivered }]);
  }

  onBegan(name: string): void {
    const { waits, retries } = this.#deps.history.progress;
    if (this.#repeated.has(name))
      this.#repeated.set(name, (retries.get(name) ?? waits.get(name))?.at ?? this.#deps.now());
  }

  onDelivered(step: Numbered<StepEntry>): void {
    this.#delivered = Math.max(this.#delivered, placeOf(step));
    this.#repeated.delete(step.name);
    this.#cancel();
  }

  /** `step` is the next completion, and is behind the barrier. */
  onHeld(step: Numbered<StepEntry>): void {
    const { history, at } = this.#deps;
    const place = placeOf(step);
    let time = 0;
    for (const [name, againAt] of this.#repeated) {
      const first = history.progress.places.get(name);
      if (first === undefined || first.place >= place) continue;
      time = Math.max(time, againAt === undefined ? Number.POSITIVE_INFINITY : dueAt(step, first.beganAt, againAt));
    }
    if (this.#scheduled?.place === place && this.#scheduled.time === time) return;
    this.#cancel();
    if (time === Number.POSITIVE_INFINITY) return;
    this.#scheduled = { place, time, cancel: at(time, () => history.append([{ kind: 'overtake', place }])) };
  }

  #cancel(): void {
    this.#scheduled?.cancel();
    this.#scheduled = undefined;
  }
}

/** When a completion overtakes a step that began at `firstAt`, and again at `againAt`. */
function dueAt({ kind, at = 0, ms = 0, output, message }: StepEntry, firstAt: number, againAt: number): number {
  const isExpiry = kind === 'sleep' || (kind === 'event' && output === undefined && message === undefined);
  const isOld = (isExpiry ? at - ms : at) < againAt;
  return isOld ? at + againAt - firstAt : 0;
}
