// Everything that the processes of a simulation share: the time, the broker, the store and the history.

import { MemoryWorld, memoryStores } from '../../../app/memory-stores.js';
import type { Stores } from '../../../app/stores.js';
import { malformedQueue } from '../../../base/bus/topology.js';
import type { Random } from '../../../base/time/clock.js';
import { hasWaiting } from '../../../core/queue/admission/memory/capacity.js';
import type { BreakerStore } from '../../../core/queue/breakers/store.js';
import { MemoryScheduleStore } from '../../../core/queue/schedules/memory-store.js';
import type { TaskModel } from '../../../core/queue/tasks/memory/model.js';
import { isFinalState } from '../../../core/queue/tasks/rules/states.js';
import type { Entry, History } from './history.js';
import type { SimulatedProcess } from './process.js';
import { recordedBreakers } from './record-rules.js';
import { RecordedTaskWorld, type Tamper } from './recorded-store.js';
import { VirtualTime } from './virtual-time.js';

/** More store calls than this within one ms indicate an infinite loop. */
const MAX_CALLS_PER_MS = 3000;

export class SimulatedWorld {
  readonly time = new VirtualTime();
  readonly tasks: RecordedTaskWorld;
  readonly memory: MemoryWorld;
  readonly entries: Entry[] = [];
  isStoreDown = false;
  #moment = 0;
  #callsNow = 0;
  #peakCalls = 0;
  /** The process whose call the store is executing. */
  caller: SimulatedProcess | undefined;

  readonly #tamperBreakers: (store: BreakerStore) => BreakerStore;

  constructor(random: Random, tamper?: Tamper, tamperBreakers = (store: BreakerStore): BreakerStore => store) {
    this.#tamperBreakers = tamperBreakers;
    this.tasks = new RecordedTaskWorld({
      clock: this.time,
      startedAt: this.time.startedAt,
      record: (entry) => this.entries.push(entry),
      caller: () => String(this.caller ?? ''),
      tamper,
    });
    this.memory = new MemoryWorld({ clock: this.time, random, tasks: this.tasks });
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

  /** The stores of a process, without the faults of its connection. */
  stores(): Stores {
    const stores = memoryStores(this.memory);
    const breakers = recordedBreakers(this.#tamperBreakers(stores.breakers), (entry) =>
      this.record({ at: this.at, by: String(this.caller ?? ''), ...entry }),
    );
    return { ...stores, breakers };
  }

  /** Pauses all schedules after the load, since the simulation would never end otherwise. */
  endSchedules(): void {
    this.caller = undefined;
    const schedules = new MemoryScheduleStore(this.tasks);
    for (const { spec, paused } of this.tasks.model.schedules.values()) if (!paused) void schedules.pause(spec.name);
  }

  /** Registers that an instance belongs to a process. When the process dies, its notices from the store end. */
  belongs(process: SimulatedProcess, instance: string): void {
    if (process.instances.has(instance)) return;
    process.instances.add(instance);
    process.onDeath(() => {
      if (!process.isVanished) this.memory.agents.cut(instance);
    });
  }

  /** Saves the state of the store. The returned function restores it. */
  remember(): () => void {
    const tasks: TaskModel = this.tasks.snapshot();
    const agents = this.memory.agents.remember();
    const breakers = this.memory.breakers.remember();
    const locks = this.memory.locks.remember();
    const at = this.at;
    return () => {
      const { gone, back } = this.tasks.restore(tasks);
      agents();
      breakers();
      locks();
      this.record({ at: this.at, by: '', what: 'rewound', byMs: this.at - at, gone, back });
    };
  }

  /** Whether all tasks have ended, nothing is left of them in queues and lists, and no client waits. */
  isOver(waiting: readonly string[]): boolean {
    if (waiting.length > 0) return false;
    for (const { state } of this.tasks.model.tasks.values()) if (!isFinalState(state)) return false;
    // A dead letter that is being read is not in its queue at this moment, and returns to it.
    const reading = this.memory.broker
      .depths()
      .some(({ queue, unsettled }) => unsettled > 0 && this.#isDeadLetterQueue(queue));
    return !reading && this.residue().length === 0;
  }

  /** Unexpected leftovers in lists and queues. */
  residue(): string[] {
    const { model } = this.tasks;
    const sizes: Record<string, number> = {
      outbox: model.ready.reduce((sum, index) => sum + index.size, 0),
      timers: model.timers.size,
      deadlines: model.deadlines.size,
      releasing: model.releasing.size,
      dependents: model.dependents.size,
      burying: model.burying.size,
      reviving: model.reviving.size,
      held: model.held.size,
      slots: [...model.using.values()].reduce((sum, tasks) => sum + tasks.size, 0),
      lines: [...model.limits.keys()].filter((key) => hasWaiting(model, key)).length,
      invitations: model.invitations.size,
      refills: model.refills.size,
      // Only keys that are held for a given time may outlive their task.
      uniques: [...model.uniques.keys()].filter((digest) => !model.windows.has(digest)).length,
      reserved: [...this.memory.agents.reserved.values()].reduce((sum, tasks) => sum + tasks.size, 0),
    };
    if (this.#peakCalls > MAX_CALLS_PER_MS) sizes['calls in one moment'] = this.#peakCalls;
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
