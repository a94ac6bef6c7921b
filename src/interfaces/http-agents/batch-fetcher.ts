// Fetches the queued messages for one claim, in the order of RoundRobin. It polls each queue once to learn its depth,
// plans which queue fills each remaining slot, and fetches the planned messages concurrently. It never fetches more than
// the claim takes, since a returned message counts towards its delivery limit.
import type { Delivery } from '../../base/bus/port.js';
import type { TaskQueues } from '../../core/queue/tasks/dispatch/packs/unpacker.js';
import type { RoundRobin } from '../../core/runtime/agent/intake/round-robin.js';

const ALL_CLASSES = [true, true, true, true];

/** A message that has been fetched, or the queue from which to fetch one. */
type Slot = Delivery | string;

export class BatchFetcher {
  readonly #queues: Pick<TaskQueues, 'take'>;
  readonly #turns: RoundRobin;
  /** By queue: an estimate of the messages that no slot has been planned for. A queue is polled if it has no entry. */
  readonly #depths = new Map<string, number>();
  /** An estimate has run out. The step ends, since that queue may have more and may be the most urgent. */
  #isUncertain = false;

  constructor(queues: Pick<TaskQueues, 'take'>, turns: RoundRobin) {
    this.#queues = queues;
    this.#turns = turns;
  }

  /** Up to `max` messages; none if the queues are empty. Rejects only if it has fetched nothing. */
  async next(max: number, skipped: ReadonlySet<string>): Promise<Delivery[]> {
    for (;;) {
      const slots = await this.#plan(max, skipped);
      const deliveries = await this.#fill(slots);
      if (deliveries.length > 0 || slots.length === 0) return deliveries;
    }
  }

  async #plan(max: number, skipped: ReadonlySet<string>): Promise<Slot[]> {
    const slots: Slot[] = [];
    this.#isUncertain = false;
    try {
      while (slots.length < max && !this.#isUncertain) {
        const slot = await this.#turns.get({ get: (queue) => this.#slotFrom(queue) }, ALL_CLASSES, skipped);
        if (slot === undefined) break;
        slots.push(slot);
      }
    } catch (error) {
      // Fetched messages must reach the caller. A persistent failure surfaces in the next call.
      if (slots.length === 0) throw error;
    }
    return slots;
  }

  async #slotFrom(queue: string): Promise<Slot | undefined> {
    const depth = this.#depths.get(queue);
    if (depth === undefined) return (await this.#take(queue, 1))[0];
    if (depth === 0) return undefined;
    this.#depths.set(queue, depth - 1);
    this.#isUncertain ||= depth === 1;
    return queue;
  }

  async #fill(slots: readonly Slot[]): Promise<Delivery[]> {
    const counts = new Map<string, number>();
    for (const slot of slots) if (typeof slot === 'string') counts.set(slot, (counts.get(slot) ?? 0) + 1);
    const fetched = new Map<string, Delivery[]>();
    // A queue that fails here has no depth, so the next step polls it and reports the failure.
    await Promise.allSettled(
      [...counts].map(async ([queue, count]) => fetched.set(queue, await this.#take(queue, count))),
    );
    return slots.flatMap((slot) => (typeof slot === 'string' ? (fetched.get(slot)?.shift() ?? []) : slot));
  }

  async #take(queue: string, count: number): Promise<Delivery[]> {
    const depth = count + (this.#depths.get(queue) ?? 0);
    this.#depths.delete(queue);
    const { deliveries, remaining } = await this.#queues.take(queue, count, depth);
    this.#depths.set(queue, deliveries.length === 0 ? 0 : remaining);
    return [...deliveries];
  }
}
