// Reads the waitlists of caps for a repair. From open() until close(), it holds a message of each, which stops the managers
// from storing their tasks. Otherwise a repair would make room for the very tasks that it has yet to reach.

import { waitForAll } from '../../../../base/async/wait-for-all.js';
import type { Delivery } from '../../../../base/bus/port.js';
import { isStoreFull } from '../../../../base/redis/memory.js';
import { sleep } from '../../../../base/time/clock.js';
import type { CoreInstance } from '../../../instance.js';
import { isWorthRetrying } from '../../../queue/attempt/store-message.js';
import { type FilteredTask, isWantedTask } from '../../../tasks/queries/records.js';
import type { PageFilter } from '../../../tasks/queries/store.js';
import { subjectOf } from '../caps.js';
import { type Admitted, admit, type Entry, readEntry } from './entry.js';
import { queueOf } from './message.js';
import { outlinesOf } from './outline.js';
import { capOf, hasRuns } from './store.js';

type Filter = Omit<PageFilter, 'limit'>;

export interface Waitlisted {
  /** Its tasks that match the filter: at least one. */
  readonly outlines: readonly FilteredTask[];
  readonly entry: Entry;
  readonly delivery: Delivery;
}

/** If a repair is killed after it has stored a task, the task starts after this time. */
const HOLD_MS = 60_000;

/** A manager holds a refused message for a moment, so an empty queue is read again. */
const RETRIES = 10;
const RETRY_MS = 50;

/** Sorted messages are in memory together. */
const MAX_SORTED = 10_000;
const MAX_SORTED_BYTES = 16 * 1024 * 1024;

interface List {
  readonly name: string;
  /** Its length at the start. Later arrivals are past the cutoff. */
  size: number;
  readonly held: Delivery[];
}

export class HeldWaitlists {
  readonly #instance: CoreInstance;
  readonly #filter: Filter;
  readonly #lists: List[];
  /** By waitlist: the tasks that do not match, or that the caller has counted and left there. */
  readonly #passed = new Map<string, number>();
  #unstorable = 0;

  private constructor(instance: CoreInstance, filter: Filter, lists: List[]) {
    this.#instance = instance;
    this.#filter = filter;
    this.#lists = lists;
  }

  static async open(instance: CoreInstance, filter: Filter): Promise<HeldWaitlists> {
    const all = [...(await instance.ports.tasks.waitlists())];
    const lists = all.filter(([name]) => mayMatch(name, filter)).map(([name, size]) => ({ name, size, held: [] }));
    const waitlists = new HeldWaitlists(instance, filter, lists);
    await waitForAll(lists.map((list) => waitlists.#take(list))).catch((error) => {
      waitlists.close();
      throw error;
    });
    return waitlists;
  }

  get size(): number {
    return this.#lists.reduce((sum, { size }) => sum + size, 0);
  }

  /**
   * Yields the matching tasks, at most `batchSize` at a time. Those that the caller does not store stay waitlisted.
   * RabbitMQ reorders the messages that are returned to it, so `isSorted` reads ahead, and yields the oldest first.
   */
  async *matches(
    batchSize: number,
    isSorted = false,
  ): AsyncGenerator<{ readonly found: Waitlisted[]; readonly read: number }> {
    for (const list of this.#lists) {
      const found: Waitlisted[] = [];
      let bytes = 0;
      for (let from = 0; from < list.held.length;) {
        const end = Math.min(from + batchSize, list.size);
        // The message after the batch keeps the managers out while the batch is acknowledged.
        while (list.held.length <= end && list.held.length < list.size && (await this.#take(list)));
        const batch = list.held.slice(from, end);
        const matching = batch.flatMap((delivery) => this.#match(delivery) ?? []);
        for (const { entry } of matching) bytes += entry.message.body.length;
        for (const delivery of batch) delivery.lighten();
        found.push(...matching);
        from += batch.length;
        yield { found: [], read: batch.length - matching.length };
        if (isSorted && from < list.held.length && found.length < MAX_SORTED && bytes < MAX_SORTED_BYTES) continue;
        found.sort((a, b) => a.entry.since - b.entry.since);
        while (found.length > 0) {
          const oldest = found.splice(0, batchSize);
          yield { found: oldest, read: oldest.length };
        }
        bytes = 0;
        this.#passed.set(list.name, from);
      }
    }
  }

  /**
   * Stores messages regardless of their caps, and omits the tasks that were merged into others or cannot be stored.
   * With `heldUntil`, a task that could start is delayed until then, and the caller must end that delay.
   */
  async store(messages: readonly Waitlisted[], heldUntil?: number): Promise<Admitted[]> {
    return (await waitForAll(messages.map((message) => this.#storeOne(message, heldUntil)))).flat();
  }

  /** The time until which to hold the tasks that are stored now. */
  async holdingTime(): Promise<number> {
    return (await this.#instance.ports.schedules.now()) + HOLD_MS;
  }

  async #storeOne({ outlines, entry, delivery }: Waitlisted, heldUntil: number | undefined): Promise<Admitted[]> {
    const mayStart = 'run' in entry || outlines[0]!.status === 'ready';
    try {
      const terms = { isUncapped: true, heldUntil: mayStart ? heldUntil : undefined };
      const stored = await admit(this.#instance, entry, terms);
      delivery.ack();
      return stored;
    } catch (error) {
      if (isWorthRetrying(error) && !isStoreFull(error)) throw error;
      this.#unstorable += outlines.length;
      return [];
    }
  }

  /** The number of tasks that are still waitlisted, and could not be read or stored. */
  async missed(): Promise<number> {
    const current = await this.#instance.ports.tasks.waitlists();
    const unread = ({ name, size }: List) => Math.min(size - (this.#passed.get(name) ?? 0), current.get(name) ?? 0);
    return this.#lists.reduce((sum, list) => sum + unread(list), this.#unstorable);
  }

  close(): void {
    // Has no effect on a delivery that was acknowledged.
    for (const delivery of this.#lists.flatMap(({ held }) => held)) delivery.requeue();
  }

  /** Holds the next message. Resolves to false if there is none, or it cannot be read. */
  async #take(list: List): Promise<boolean> {
    const { name, held } = list;
    const { ports, config } = this.#instance;
    const queue = queueOf(config.MUSTER_PREFIX, name);
    for (let tries = 0; tries < RETRIES && ports.bus.state !== 'connecting'; tries++) {
      const delivery = await ports.bus.get(queue);
      if (delivery !== undefined) {
        // The tickets count a task once, but an interrupted manager may have waitlisted it twice.
        if (held.length === 0) list.size = Math.max(list.size, delivery.behind + 1);
        held.push(delivery);
        return true;
      }
      await sleep(ports.clock, RETRY_MS);
    }
    return false;
  }

  #match(delivery: Delivery): Waitlisted | undefined {
    const entry = readEntry(this.#instance, delivery.message);
    const all = outlinesOf(entry, this.#instance.ports.clock.now());
    const outlines = all.filter((outline) => isWantedTask(outline, this.#filter));
    return outlines.length === 0 ? undefined : { outlines, entry, delivery };
  }
}

function mayMatch(list: string, { capability, tenant }: Filter): boolean {
  if (hasRuns(list)) return true;
  const subject = subjectOf(capOf(list));
  if ('tenant' in subject) return (tenant ?? subject.tenant) === subject.tenant;
  return (capability ?? subject.capability) === subject.capability;
}
