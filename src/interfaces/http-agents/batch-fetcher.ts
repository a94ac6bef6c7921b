// Fetches the queued messages for one claim, in the order of RoundRobin. It polls each queue once to learn its depth,
// plans which queue fills each remaining slot, and fetches the planned messages concurrently. It never fetches more than
// the claim takes, since a returned message counts towards its delivery limit.
import type { Delivery } from '../../base/bus/port.js';
import type { PriorityClass } from '../../base/priority.js';
import type { TaskQueues } from '../../core/queue/deliver/task-queues.js';
import { afterPick, NO_PICKS, type PickCounts, type PickKind } from '../../core/queue/routing/pick-lists.js';
import type { Turn } from '../../core/tasks/rules/turns.js';
import type { RoundRobin } from '../../core/worker/intake/round-robin.js';

const ALL_CLASSES = [true, true, true, true];

/** The turn of a pick list. */
export interface PickTurn {
  readonly kind: PickKind;
  readonly priority: PriorityClass;
  readonly turn: Turn;
}

export type Fetched = Delivery | PickTurn;

/** What has been fetched, or the queue from which to fetch a message. */
type Slot = Fetched | string;

export class BatchFetcher {
  readonly #queues: Pick<TaskQueues, 'take'>;
  readonly #turns: RoundRobin;
  /** By queue: an estimate of the messages that no slot has been planned for. A queue is polled if it has no entry. */
  readonly #depths = new Map<string, number>();
  /** An estimate has run out. The step ends, since that queue may have more and may be the most urgent. */
  #isUncertain = false;
  #picks: PickCounts;

  constructor(queues: Pick<TaskQueues, 'take'>, turns: RoundRobin, picks = NO_PICKS) {
    this.#queues = queues;
    this.#turns = turns;
    this.#picks = picks;
  }

  /** Call it for a pick that has found no task. */
  wasEmpty({ kind, priority, turn }: PickTurn): void {
    this.#picks = afterPick(this.#picks, kind, priority, Infinity);
    this.#turns.restore(turn);
  }

  /** Up to `max` messages and picks; none if the queues are empty. Rejects only if it has fetched nothing. */
  async next(max: number, skipped: ReadonlySet<string>): Promise<Fetched[]> {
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
        const source = await this.#turns.get<Slot>(
          { get: (queue) => this.#slotFrom(queue), picks: this.#picks, pick: (...args) => this.#pick(...args) },
          ALL_CLASSES,
          skipped,
        );
        if (source === undefined) break;
        slots.push(source);
      }
    } catch (error) {
      // Fetched messages must reach the caller. A persistent failure surfaces in the next call.
      if (slots.length === 0) throw error;
    }
    return slots;
  }

  #pick(kind: PickKind, turn: Turn): PickTurn {
    this.#picks = afterPick(this.#picks, kind, turn.class);
    return { kind, priority: turn.class, turn };
  }

  async #slotFrom(queue: string): Promise<Delivery | string | undefined> {
    const depth = this.#depths.get(queue);
    if (depth === undefined) return (await this.#take(queue, 1))[0];
    if (depth === 0) return undefined;
    this.#depths.set(queue, depth - 1);
    this.#isUncertain ||= depth === 1;
    return queue;
  }

  async #fill(slots: readonly Slot[]): Promise<Fetched[]> {
    const queues = slots.filter((slot) => typeof slot === 'string');
    const planned = Map.groupBy(queues, (queue) => queue);
    const fetched = new Map<string, Delivery[]>();
    // A queue that fails here has no depth, so the next step polls it and reports the failure.
    await Promise.allSettled(
      [...planned].map(async ([queue, { length }]) => fetched.set(queue, await this.#take(queue, length))),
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
