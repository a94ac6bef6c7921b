// Buffers the unpacked tasks of one queue until a consumer in this process takes them. Like the broker, it limits each
// consumer's unsettled deliveries to its prefetch.
import { nextMicrotask } from '../../../../../base/async/event-loop.js';
import type { Delivery } from '../../../../../base/bus/port.js';
import type { Cancel, Clock } from '../../../../../base/time/clock.js';
import type { PackedDelivery } from './delivery.js';

/** After this time the rest of a pack is returned to its queue, where other agents can start it sooner. */
const HOLD_MS = 1000;

export interface BufferConsumer {
  prefetch: number;
  readonly onDelivery: (delivery: Delivery) => void;
  /**
   * Called with true when tasks have been buffered too long, and with false when the consumer has drained the buffer
   * and has spare capacity.
   */
  readonly onSurplus: (hasSurplus: boolean) => void;
}

interface HeldPack {
  /** The remaining tasks. */
  readonly tasks: PackedDelivery[];
  isBegun: boolean;
  readonly cancelHold: Cancel;
}

export class PackBuffer {
  readonly #clock: Clock;
  /** Oldest first. */
  readonly #packs: HeldPack[] = [];
  /** Consumer -> its unsettled deliveries from this buffer. */
  readonly #consumers = new Map<BufferConsumer, Set<PackedDelivery>>();
  #isScheduled = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#packs.reduce((sum, { tasks }) => sum + tasks.length, 0);
  }

  get isUnused(): boolean {
    return this.#packs.length === 0 && this.#consumers.size === 0;
  }

  add(tasks: PackedDelivery[]): void {
    const cancelHold = this.#clock.after(HOLD_MS, () => {
      for (const consumer of this.#consumers.keys()) consumer.onSurplus(true);
      this.#giveBack(pack);
      this.deliverSoon();
    });
    const pack = { tasks, isBegun: false, cancelHold };
    this.#packs.push(pack);
    this.refresh();
  }

  /** Call after a delivery from the broker: deliveries from an earlier channel may never be settled. */
  refresh(): void {
    for (const unsettled of this.#consumers.values())
      for (const task of unsettled) if (task.lost) unsettled.delete(task);
    this.deliverSoon();
  }

  /** Removes and returns the next task. */
  next(): PackedDelivery | undefined {
    for (let first = this.#packs[0]; first !== undefined; first = this.#packs[0]) {
      const task = first.tasks.shift()!;
      first.isBegun = true;
      if (first.tasks.length === 0) this.#remove(first);
      if (!task.lost) return task;
    }
    return undefined;
  }

  join(consumer: BufferConsumer): Cancel {
    this.#consumers.set(consumer, new Set());
    this.deliverSoon();
    return () => void this.#consumers.delete(consumer);
  }

  /** Deferred, because a consumer does not expect the next delivery inside its call to settle the previous one. */
  deliverSoon(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    nextMicrotask(() => {
      this.#isScheduled = false;
      for (const [consumer, unsettled] of this.#consumers) this.#deliver(consumer, unsettled);
    });
  }

  #deliver(consumer: BufferConsumer, unsettled: Set<PackedDelivery>): void {
    const onSettled = (task: PackedDelivery): void => {
      unsettled.delete(task);
      this.deliverSoon();
    };
    while (unsettled.size < consumer.prefetch) {
      const task = this.next();
      if (task === undefined) {
        consumer.onSurplus(false);
        return;
      }
      unsettled.add(task);
      task.onSettled = onSettled;
      consumer.onDelivery(task);
    }
  }

  #remove(pack: HeldPack): void {
    pack.cancelHold();
    this.#packs.splice(this.#packs.indexOf(pack), 1);
  }

  /** A partly consumed pack may hold long tasks, so they are republished individually to spread them over agents. */
  #giveBack(pack: HeldPack): void {
    this.#remove(pack);
    for (const task of pack.tasks) task.giveBack(pack.isBegun ? 'alone' : 'packed');
  }

  giveBackAll(): void {
    for (const pack of [...this.#packs]) this.#giveBack(pack);
  }
}
