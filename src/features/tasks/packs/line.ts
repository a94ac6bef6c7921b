// The tasks of one queue that came in packs, and that this process has not passed on yet. Its consumers get as many at once as their prefetch
// says, as they would from the broker.
import type { Delivery } from '../../../base/bus/port.js';
import type { Cancel, Clock } from '../../../base/clock.js';
import type { PackedDelivery } from './delivery.js';

/** If the first pack is not used up within this time, all tasks go back to their queue: other agents could begin them sooner. */
const HOLD_MS = 1000;

export interface LineConsumer {
  prefetch: number;
  readonly onDelivery: (delivery: Delivery) => void;
}

export class PackLine {
  readonly #clock: Clock;
  /** What is left of each pack, the oldest first. */
  readonly #packs: PackedDelivery[][] = [];
  /** With what each has got from here and not settled. */
  readonly #consumers = new Map<LineConsumer, Set<PackedDelivery>>();
  #cancelHold: Cancel | undefined;
  #isScheduled = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#packs.reduce((sum, tasks) => sum + tasks.length, 0);
  }

  get isUnused(): boolean {
    return this.#packs.length === 0 && this.#consumers.size === 0;
  }

  add(tasks: PackedDelivery[]): void {
    if (this.#packs.push(tasks) === 1) this.#holdFirst();
    // Deliveries of a lost channel need not be settled.
    for (const unsettled of this.#consumers.values())
      for (const task of unsettled) if (task.lost) unsettled.delete(task);
    this.deliverSoon();
  }

  /** Takes the next task out. */
  next(): PackedDelivery | undefined {
    for (let first = this.#packs[0]; first !== undefined; first = this.#packs[0]) {
      const task = first.shift()!;
      if (first.length === 0) {
        this.#packs.shift();
        this.#holdFirst();
      }
      if (!task.lost) return task;
    }
    return undefined;
  }

  join(consumer: LineConsumer): Cancel {
    this.#consumers.set(consumer, new Set());
    this.deliverSoon();
    return () => void this.#consumers.delete(consumer);
  }

  /** Not at once: a consumer that settles a delivery does not expect the next one within that call. */
  deliverSoon(): void {
    if (this.#isScheduled || this.#packs.length === 0) return;
    this.#isScheduled = true;
    queueMicrotask(() => {
      this.#isScheduled = false;
      for (const [consumer, unsettled] of this.#consumers) this.#deliver(consumer, unsettled);
    });
  }

  #deliver(consumer: LineConsumer, unsettled: Set<PackedDelivery>): void {
    const onSettled = (task: PackedDelivery): void => {
      unsettled.delete(task);
      this.deliverSoon();
    };
    while (unsettled.size < consumer.prefetch) {
      const task = this.next();
      if (task === undefined) return;
      unsettled.add(task);
      task.onSettled = onSettled;
      consumer.onDelivery(task);
    }
  }

  #holdFirst(): void {
    this.#cancelHold?.();
    this.#cancelHold = this.#packs.length === 0 ? undefined : this.#clock.after(HOLD_MS, () => this.giveBack());
  }

  giveBack(): void {
    this.#cancelHold?.();
    for (const task of this.#packs.splice(0).flat()) task.requeue();
  }
}
