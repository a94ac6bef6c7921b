// Everything that the processes of a simulation share: the time, the broker, the store and the history.

import { MemoryWorld } from '../../../app/memory-stores.js';
import type { Stores } from '../../../app/stores.js';
import { malformedQueue } from '../../../base/bus/topology.js';
import type { Random } from '../../../base/time/clock.js';
import type { FeedStore } from '../../../core/messaging/events/redis-store.js';
import { SCHEDULE } from '../../../core/schedules/keys.js';
import { StoredData } from '../stored-data.js';
import type { Entry, History } from './history.js';
import { RecordedServer, type ScriptEdit } from './recorded-server.js';
import { storedResidue } from './residue.js';
import { VirtualTime } from './virtual-time.js';

/** More store calls than this within one ms indicate an infinite loop. */
const MAX_CALLS_PER_MS = 3000;

export class SimulatedWorld {
  readonly time = new VirtualTime();
  readonly server: RecordedServer;
  readonly data: StoredData;
  /** No fault affects it. */
  readonly feed: FeedStore;
  readonly memory: MemoryWorld;
  readonly entries: Entry[] = [];
  isStoreDown = false;
  #moment = 0;
  #callsNow = 0;
  #peakCalls = 0;
  /** Without faults. */
  readonly stores: Stores;

  constructor(random: Random, edit?: ScriptEdit) {
    this.server = new RecordedServer(this.time, random, (entry) => this.record(entry), edit);
    this.memory = Object.assign(new MemoryWorld({ clock: this.time, random }), { server: this.server });
    this.data = new StoredData(this.memory);
    const { stores, feed } = this.memory.connect();
    this.stores = stores;
    this.feed = feed;
  }

  /**
   * Counts a store call. An infinite loop without timers would freeze virtual time, so further calls get no response.
   */
  isEndless(): boolean {
    if (this.at !== this.#moment) {
      this.#moment = this.at;
      this.#callsNow = 0;
    }
    this.#callsNow += 1;
    this.#peakCalls = Math.max(this.#peakCalls, this.#callsNow);
    return this.#callsNow > MAX_CALLS_PER_MS;
  }

  record(entry: Entry): void {
    this.entries.push(entry);
  }

  get at(): number {
    return this.time.monotonic();
  }

  /** Pauses all schedules after the load, since the simulation would never end otherwise. */
  async endSchedules(): Promise<void> {
    const { data } = this;
    for (const { member: name } of data.entries(data.keys.schedules))
      if (!data.fields(SCHEDULE, data.keys.schedule(name)).paused) await this.stores.schedules.pause(name);
  }

  /** Whether all tasks have ended, nothing is left of them in queues and lists, and no client waits. */
  isOver(waiting: readonly string[]): boolean {
    if (waiting.length > 0) return false;
    if (this.server.hasUnfinishedTask()) return false;
    // A dead letter that is being read is not in its queue at this moment, and returns to it.
    const reading = this.memory.broker
      .depths()
      .some(({ queue, unsettled }) => unsettled > 0 && this.#isDeadLetterQueue(queue));
    return !reading && this.residue().length === 0;
  }

  /** Unexpected leftovers in lists and queues. */
  residue(): string[] {
    const sizes = storedResidue(this.data);
    if (this.#peakCalls > MAX_CALLS_PER_MS) sizes['calls in one moment'] = this.#peakCalls;
    for (const failure of this.server.failures) sizes[failure] = (sizes[failure] ?? 0) + 1;
    const store = Object.entries(sizes).filter(([, size]) => size > 0);
    const queues = this.memory.broker.depths().flatMap(({ queue, ready, unsettled, stranded }) => {
      const all = ready + unsettled + stranded;
      // Dead letters stay in their queues.
      return all === 0 || this.#isDeadLetterQueue(queue) ? [] : [[`queue ${queue}`, all] as const];
    });
    return [...store, ...queues].map(([where, size]) => `${where}: ${size}`);
  }

  #isDeadLetterQueue(queue: string): boolean {
    return queue.startsWith('sim.dlq.') && queue !== malformedQueue('sim');
  }

  #letters(): string[] {
    const { broker } = this.memory;
    const queues = broker.depths().filter(({ queue }) => this.#isDeadLetterQueue(queue));
    return queues.flatMap(({ queue }) => broker.messagesIn(queue).map(letterOf));
  }

  history(waiting: readonly string[]): History {
    return { entries: this.entries, residue: this.residue(), letters: this.#letters(), waiting };
  }
}

/** '<task>:<death>', or '<task>' for a message that RabbitMQ moved itself. */
function letterOf({ messageId = '', headers }: { readonly messageId?: string; readonly headers?: object }): string {
  const letter = (headers as Record<string, unknown> | undefined)?.['x-muster-letter'];
  return typeof letter === 'string' ? letter : messageId;
}
