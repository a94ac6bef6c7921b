// Delivers the ends of steps to the code in the order of the history, one at a time. Between two deliveries the code
// runs until it has to wait. The first run and every replay therefore see the same interleaving, and a race has the
// same winner.
import { afterMicrotasks, nextTurn } from '../../../base/async/event-loop.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import { byPlace, type Numbered, placeOf, type StepEntry } from '../histories/history.js';
import type { Replayed } from '../histories/progress/progress.js';

/**
 * How long to wait for the code to reach the next step of the history. It may be awaiting something that is not a step.
 * If it does not arrive, the code has changed, and steps that it does not ask for are skipped from then on.
 */
const GAP_MS = 500;
/** A long replay lets timers and sockets run after this many deliveries, or after they have taken this time. */
const YIELD_EVERY = 1000;
const YIELD_MS = 20;

interface Asked {
  readonly resolve: (entry: StepEntry) => void;
  readonly reject: (error: unknown) => void;
}

export interface DeliveryListener {
  /** Completions with a later place are held back. */
  readonly barrier: () => number;
  /** These completions are held back, the latest first. Call poke() when the barrier may have moved. */
  readonly onHeld: (steps: readonly Numbered<StepEntry>[]) => void;
  readonly onDelivered: (step: Numbered<StepEntry>) => void;
}

export class Deliveries {
  readonly #clock: Clock;
  readonly #listener: DeliveryListener | undefined;
  readonly #asked = new Map<string, Asked>();
  /** Steps that ended before this attempt and that the code has not asked for, in order. */
  readonly #expected: Map<string, Numbered<StepEntry>>;
  /** Waits that began before this attempt and that the code has not asked for. */
  readonly #expectedWaits: Set<string>;
  /** Iterates over `#expected`. `#next` is its current item. */
  readonly #cursor: Iterator<Numbered<StepEntry>>;
  #next: Numbered<StepEntry> | undefined;
  /** Steps that have ended and that the code has asked for, latest first. */
  readonly #ready: Numbered<StepEntry>[] = [];
  readonly #onCaughtUp: (() => void)[] = [];
  #isScheduled = false;
  #cancelGap: Cancel | undefined;
  #delivered = 0;
  #busyMs = 0;
  #isStopped = false;

  constructor({ steps, waits }: Replayed, clock: Clock, listener?: DeliveryListener) {
    this.#clock = clock;
    this.#listener = listener;
    const reached = [...steps.values()].filter(({ within }) => within === undefined);
    this.#expected = new Map(reached.sort(byPlace).map((step) => [step.name, step]));
    this.#expectedWaits = new Set(waits.keys());
    this.#cursor = this.#expected.values();
    this.#next = this.#cursor.next().value;
  }

  /** Whether the code can continue without anything new happening. */
  get isBusy(): boolean {
    const step = this.#ready.at(-1);
    return this.#isScheduled || (step !== undefined && placeOf(step) <= this.#barrier);
  }

  /** Resolves when the step has been passed to offer(), and its turn has come. */
  ask(name: string): Promise<StepEntry> {
    this.skip(name);
    return new Promise((resolve, reject) => this.#asked.set(name, { resolve, reject }));
  }

  /** Deliveries no longer wait for the code to reach this step. */
  skip(name: string): void {
    if (!this.#expected.delete(name) && !this.#expectedWaits.delete(name)) return;
    this.#endGap();
    this.#schedule();
  }

  /** No effect if the code has not asked for the step. */
  offer(step: Numbered<StepEntry>): void {
    if (!this.#asked.has(step.name)) return;
    const before = this.#ready.findIndex((other) => byPlace(other, step) < 0);
    this.#ready.splice(before < 0 ? this.#ready.length : before, 0, step);
    this.#schedule();
  }

  /** Resolves when the code has received every result that it asked for, and has reached every step of the history. */
  caughtUp(): Promise<void> {
    if (this.#isStopped) return Promise.resolve();
    return new Promise((resolve) => {
      this.#onCaughtUp.push(resolve);
      this.#schedule();
    });
  }

  /** Deliveries no longer wait for steps of the history that the code has not asked for. */
  skipUnasked(): void {
    this.#endGap();
    this.#expected.clear();
    this.#expectedWaits.clear();
    this.#schedule();
  }

  /** Stops all deliveries. With `error`, the steps that the code is waiting for reject. */
  stop(error?: unknown): void {
    this.#isStopped = true;
    this.#endGap();
    this.#ready.length = 0;
    if (error !== undefined) for (const { reject } of this.#asked.values()) reject(error);
    this.#asked.clear();
    for (const resolve of this.#onCaughtUp.splice(0)) resolve();
  }

  poke(): void {
    if (this.#ready.length > 0) this.#schedule();
  }

  get #barrier(): number {
    return this.#listener?.barrier() ?? Number.POSITIVE_INFINITY;
  }

  #schedule(): void {
    if (this.#isScheduled || this.#isStopped) return;
    this.#isScheduled = true;
    if (this.#delivered % YIELD_EVERY === YIELD_EVERY - 1) {
      void nextTurn().then(this.#turn);
      return;
    }
    if (this.#busyMs >= YIELD_MS) {
      this.#busyMs = 0;
      this.#clock.after(1, this.#turn);
      return;
    }
    const beganAt = this.#clock.monotonic();
    afterMicrotasks(() => {
      this.#busyMs += this.#clock.monotonic() - beganAt;
      this.#turn();
    });
  }

  readonly #turn = (): void => {
    this.#isScheduled = false;
    if (this.#isStopped) return;
    while (this.#next !== undefined && !this.#expected.has(this.#next.name)) this.#next = this.#cursor.next().value;
    const barrier = this.#barrier;
    const next = this.#next !== undefined && placeOf(this.#next) <= barrier ? this.#next : undefined;
    const step = this.#ready.at(-1);
    if (step !== undefined && placeOf(step) <= barrier) {
      if (next !== undefined && byPlace(next, step) < 0) this.#awaitGap();
      else this.#deliver(this.#ready.pop()!);
      return;
    }
    if (step !== undefined) this.#listener!.onHeld(this.#ready);
    if (this.#onCaughtUp.length === 0) return;
    // The code may reach the other waits only after a repeated step.
    if (next !== undefined || (this.#expectedWaits.size > 0 && barrier === Number.POSITIVE_INFINITY)) this.#awaitGap();
    else for (const resolve of this.#onCaughtUp.splice(0)) resolve();
  };

  #deliver(step: Numbered<StepEntry>): void {
    const { resolve } = this.#asked.get(step.name)!;
    this.#asked.delete(step.name);
    this.#delivered += 1;
    this.#listener?.onDelivered(step);
    resolve(step);
    this.#schedule();
  }

  #awaitGap(): void {
    this.#cancelGap ??= this.#clock.after(GAP_MS, () => this.skipUnasked());
  }

  #endGap(): void {
    this.#cancelGap?.();
    this.#cancelGap = undefined;
  }
}
