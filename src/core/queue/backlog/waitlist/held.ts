// Reads the waitlists of caps for a repair. From open() until close(), it holds a message of each, which stops the managers
// from storing their tasks. Otherwise a repair would make room for the very tasks that it has yet to reach.

import { waitForAll } from '../../../../base/async/wait-for-all.js';
import type { Delivery, PulledDelivery } from '../../../../base/bus/port.js';
import { BrokerRefused } from '../../../../base/errors/errors.js';
import { errorRecord } from '../../../../base/errors/record.js';
import { isStoreFull } from '../../../../base/redis/memory.js';
import { sleep } from '../../../../base/time/clock.js';
import type { CoreInstance } from '../../../instance.js';
import { isWorthRetrying } from '../../tasks/attempts/store-message.js';
import type { TaskState } from '../../tasks/contract.js';
import { type FilteredTask, isWantedTask } from '../../tasks/records.js';
import type { PageFilter, ReadyTask } from '../../tasks/store-types.js';
import { subjectOf } from '../caps.js';
import { admit, type Entry, readEntry } from './entry.js';
import { queueOf } from './message.js';
import { capOf } from './store.js';

type Filter = Omit<PageFilter, 'limit'>;

export interface Waitlisted {
  readonly outline: FilteredTask;
  readonly entry: Entry;
  readonly delivery: Delivery;
}

export interface Stored {
  readonly id: string;
  readonly isHeld: boolean;
  /** Set if a short delay of its own has ended. The caller must dispatch it. */
  readonly ready: ReadyTask | undefined;
}

/** If a repair is killed after it has stored a task, the task starts after this time. */
const HOLD_MS = 60_000;

/** A manager holds a refused message for a moment, so an empty queue is read again. */
const RETRIES = 10;
const RETRY_MS = 50;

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

  /** Yields the matching tasks among each `batchSize` messages. Those that the caller does not store stay waitlisted. */
  async *matches(batchSize: number): AsyncGenerator<{ readonly found: Waitlisted[]; readonly read: number }> {
    for (const list of this.#lists) {
      for (let from = 0; from < list.held.length; ) {
        const end = Math.min(from + batchSize, list.size);
        // The message after the batch keeps the managers out while the batch is acknowledged.
        while (list.held.length <= end && list.held.length < list.size && (await this.#take(list)));
        const batch = list.held.slice(from, end);
        yield { found: batch.flatMap((delivery) => this.#match(delivery) ?? []), read: batch.length };
        for (const delivery of batch) delivery.lighten();
        from += batch.length;
        this.#passed.set(list.name, from);
      }
    }
  }

  /**
   * Stores tasks regardless of their caps, and omits those that were merged into others or cannot be stored. With
   * `holds`, a task that could start is delayed instead, and the caller must end that delay.
   */
  async store(tasks: readonly Waitlisted[], { holds }: { readonly holds: boolean }): Promise<Stored[]> {
    const heldUntil = holds ? (await this.#instance.ports.schedules.now()) + HOLD_MS : undefined;
    const stored = await waitForAll(tasks.map((task) => this.#storeOne(task, heldUntil)));
    return stored.filter((task) => task !== undefined);
  }

  async #storeOne(
    { outline, entry, delivery }: Waitlisted,
    heldUntil: number | undefined,
  ): Promise<Stored | undefined> {
    const isHeld = heldUntil !== undefined && outline.status === 'ready';
    try {
      const terms = { isUncapped: true, heldUntil: isHeld ? heldUntil : undefined };
      const stored = await admit(this.#instance, entry, terms);
      delivery.ack();
      return stored && { ...stored, isHeld };
    } catch (error) {
      if (isWorthRetrying(error) && !isStoreFull(error)) throw error;
      this.#unstorable += 1;
      return undefined;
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
      let delivery: PulledDelivery | undefined;
      try {
        delivery = await ports.bus.get(queue);
      } catch (error) {
        // The logins of earlier versions may not read waitlists. The report counts these tasks as missed.
        if (errorRecord(error).code === BrokerRefused.code) return false;
        throw error;
      }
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
    const outline = outlineOf(entry, this.#instance.ports.clock.now());
    return isWantedTask(outline, this.#filter) ? { outline, entry, delivery } : undefined;
  }
}

function mayMatch(list: string, { capability, tenant }: Filter): boolean {
  const subject = subjectOf(capOf(list));
  if ('tenant' in subject) return (tenant ?? subject.tenant) === subject.tenant;
  return (capability ?? subject.capability) === subject.capability;
}

/** The task as it would be stored. */
function outlineOf({ task: { id, root, message }, since }: Entry, now: number): FilteredTask {
  const { capability, tenant, labels, requires, assigned_to, constraints, not_before = '' } = message;
  const isDelayed = Date.parse(not_before) > now || ((message as { delay_ms?: number }).delay_ms ?? 0) > 0;
  let status: TaskState = isDelayed ? 'scheduled' : 'ready';
  if (constraints?.requires_approval === true) status = 'blocked';
  const submitted_at = new Date(since).toISOString();
  return { id, root, status, capability, tenant, labels, requires, assigned_to, submitted_at };
}
