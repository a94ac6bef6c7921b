// The agent's scheduler: decides which delivery gets the next free slot. Urgent classes go first, but do not starve the others
// (features/tasks/rules/class-order.ts), and some slots may be reserved for P0. There are two ways to take messages from the broker:
//   pull  one basic.get per free slot: strict order, holds nothing in advance. For tasks of a second and more.
//   push  consumers with a prefetch: keeps the order among buffered deliveries. For short tasks, where a round trip each would cost too much.
//   auto  starts with pull, and switches by the measured duration of tasks.

import { COPY_HEADER } from '../base/bus/names.js';
import type { Delivery, Subscription } from '../base/bus/port.js';
import { type Cancel, type Clock, sleep } from '../base/clock.js';
import type { PriorityClass } from '../base/priority.js';
import { reportFailure } from '../base/service.js';
import { waitForAll } from '../base/wait-for-all.js';
import type { TaskQueues } from '../features/tasks/packs/unpacker.js';
import type { WaitingWanted } from '../features/tasks/store-types.js';
import type { Emitter } from '../telemetry/emitter.js';
import { AssignedDelivery } from './assigned-tasks.js';
import { LONG_MS, Prefetch } from './prefetch.js';
import { classOf, QueueTurns, type Source } from './queue-turns.js';
import { type Slot, Slots } from './slots.js';

export type { Source };
export type DrainMode = 'pull' | 'push' | 'auto';

/** Durations at which auto switches, in ms. They are apart, so that it does not switch with every task. */
const PUSH_BELOW_MS = 100;
const PULL_ABOVE_MS = 400;
const SAMPLES = 4;
const RETRY_MS = 1000;
/** The agent asks so often for waiting tasks. Then it frees a slot once without asking, so that it looks at its queues. */
const LOOK_AFTER = 16;
const ALL = [true, true, true, true];

export interface IntakeParts {
  readonly queues: TaskQueues;
  readonly clock: Clock;
  readonly emitter: Emitter;
  readonly sources: readonly Source[];
  /** How many tasks may run at once, and how many of these slots are reserved for P0. */
  readonly capacity: number;
  readonly reserveP0: number;
  readonly drain: DrainMode;
  /** Runs one delivery in a slot; resolves when it has ended. Never rejects. `onNext`: to be called when another task follows in this slot. */
  readonly start: (delivery: Delivery, slot: Slot, onNext: () => void) => Promise<void>;
  /** Claims the task of a delivery, and passes it to keep(). Never rejects. */
  readonly claimEarly: (delivery: Delivery) => Promise<void>;
  /** Called with the number of taken slots whenever it changes. */
  readonly onBusy: (busy: number) => void;
  /** Called whenever slots are lent or taken back. */
  readonly onLent: () => void;
  /** Called when it takes tasks of other capabilities than before, or none. */
  readonly onOpen: () => void;
}

const isAssigned = (delivery: Delivery): delivery is AssignedDelivery => delivery instanceof AssignedDelivery;
const isQueued = (delivery: Delivery): boolean => !isAssigned(delivery) || delivery.from !== undefined;

export class Intake {
  readonly #parts: IntakeParts;
  readonly #buffers: Delivery[][] = [[], [], [], []];
  readonly #paused = new Set<string>();
  readonly turns: QueueTurns;
  readonly slots: Slots;
  readonly prefetch: Prefetch;
  #subscriptions = new Map<Source, Subscription>();
  #mode: 'pull' | 'push';
  #meanMs = 0;
  #samples = 0;
  #started = false;
  #stopped = false;
  /** Subscribing, pausing and stopping run one after the other: each must see the consumers that the last one started. */
  #turn: Promise<unknown> = Promise.resolve();
  #looping = false;
  #offLook: Cancel | undefined;
  /** Deliveries whose tasks are being claimed before there is a slot for them. */
  #claiming = 0;
  /** How many slots were offered to tasks that wait elsewhere. */
  #passedOn = 0;
  /** True while all queues were empty at the last look: the agent may then run a dependent task without the broker. */
  #idle = false;
  #wake: (() => void) | undefined;
  /**
   * What the pull loop does. 'listens': all queues were empty, and the next message wakes it. 'looks': it reads queues, whose tasks go before
   * new ones.
   */
  #pulling: 'looks' | 'listens' | 'waits' = 'looks';

  constructor(parts: IntakeParts) {
    this.#parts = parts;
    this.turns = new QueueTurns(parts.sources);
    this.slots = new Slots({
      ...parts,
      onFree: () => {
        this.#fill();
        // While it listens, the next message wakes it: a free slot changes nothing.
        if (this.#mode === 'push' || this.#pulling !== 'listens') this.#wake?.();
      },
    });
    this.#mode = parts.drain === 'push' ? 'push' : 'pull';
    this.prefetch = new Prefetch({ ...parts, onChange: parts.onOpen });
  }

  async start(): Promise<void> {
    this.#started = true;
    if (this.#mode === 'push') await this.#subscribe(this.#prefetch());
    else void this.#pull();
  }

  /** Takes tasks again after stop(). If the broker refuses, it is tried again. */
  resume(): void {
    this.#stopped = false;
    this.#parts.onOpen();
    if (this.#mode === 'push') this.#attempt(() => this.#subscribe(this.#prefetch()));
    else void this.#pull();
  }

  /** Tasks that have not ended: running, or waiting for others. */
  get running(): number {
    return this.slots.busy + this.slots.lent;
  }

  /** Nothing waits here or, as far as known, in the queues: running a dependent task directly would overtake none. */
  get idle(): boolean {
    return this.#stopped
      ? false
      : this.#mode === 'push'
        ? this.#buffers.every((buffer) => buffer.length === 0)
        : this.#idle;
  }

  /** Whether the slot of a task that is about to end is one of those that are reserved for P0. */
  get isReserved(): boolean {
    return this.#parts.capacity - this.slots.busy < this.#parts.reserveP0;
  }

  get isPushing(): boolean {
    return this.#mode === 'push';
  }

  get isStopped(): boolean {
    return this.#stopped;
  }

  /** Whether a task from a queue waits here, of this class or a more urgent one. */
  #hasQueued(priority: number): boolean {
    return this.#buffers.slice(0, priority + 1).some((buffer) => buffer.some(isQueued));
  }

  /** A task that this agent has got without a queue. It is given back if it would overtake others, or wait for long. */
  takeAssigned(delivery: AssignedDelivery): void {
    const priority = classOf(delivery);
    const isOff = this.#stopped || this.#paused.has(delivery.task.message.capability);
    // What it takes in advance waits behind those from queues.
    if (isOff || (this.prefetch.assigned === 0 && this.#hasQueued(priority))) delivery.requeue();
    else if (this.#mode === 'push') {
      // Tasks are short in this mode, so a slot will soon be free.
      this.#buffers[priority]!.push(delivery);
      this.#fill();
      this.#lookForLate();
    } else if (this.#pulling === 'looks') this.#buffers[priority]!.push(delivery);
    else if (this.#pulling === 'listens' && this.slots.open(ALL)[priority]) void this.run(delivery);
    else delivery.requeue();
  }

  /** A task from a queue, for which there was no slot. It is claimed already, unless that must wait until it starts. */
  keep(delivery: Delivery): void {
    if (this.#stopped || this.#isPausedAt(delivery)) delivery.requeue();
    else this.#buffer(delivery);
    this.#lookForLate();
  }

  /**
   * Whether to claim the task of a delivery before there is a slot for it, since that will be soon. Only a first attempt: if a task kills its
   * agents, those that wait behind it must not be lost with it each time.
   */
  #isClaimedEarly({ message: { redelivered, headers } }: Delivery): boolean {
    const waiting = this.#buffers.reduce((sum, buffer) => sum + buffer.length, this.#claiming);
    const isFirst = !redelivered && headers['x-muster-attempt'] === undefined && headers[COPY_HEADER] === undefined;
    return this.#mode === 'push' && isFirst && this.slots.isFull && waiting < this.prefetch.count;
  }

  /** Gives tasks back if one has waited for too long: others took all slots, and are not short. */
  #lookForLate(): void {
    if (this.#offLook !== undefined || !this.#buffers.some((buffer) => buffer.some(isAssigned))) return;
    const { clock } = this.#parts;
    this.#offLook = clock.after(LONG_MS / 2, () => {
      this.#offLook = undefined;
      const before = clock.monotonic() - LONG_MS;
      const isLate = (delivery: Delivery): boolean => isAssigned(delivery) && delivery.at <= before;
      if (!this.#buffers.some((buffer) => buffer.some(isLate))) return this.#lookForLate();
      this.prefetch.waited(LONG_MS, 'here');
      this.#giveBack(isAssigned);
      if (this.#mode === 'push' && this.#parts.drain === 'auto') this.#usePull(() => this.#giveBack(() => true));
    });
  }

  get full(): boolean {
    return this.#stopped || this.slots.isFull;
  }

  isPaused(capability: string): boolean {
    return this.#paused.has(capability);
  }

  /** Puts a delivery back into the buffer: another attempt held its task a moment ago. */
  offer(delivery: Delivery): void {
    if (this.#stopped) delivery.requeue();
    else this.#take(delivery);
  }

  async setPaused(capability: string, paused: boolean): Promise<void> {
    if (paused) this.#paused.add(capability);
    else this.#paused.delete(capability);
    this.#parts.onOpen();
    if (!this.#started) return;
    // The tasks that wait here must not begin any more.
    const waiting = paused ? this.#takeOut((delivery) => this.#capabilityOf(delivery) === capability) : [];
    // Those from queues are given back after the consumers have ended: the broker would send them here again.
    const [queued, assigned] = [waiting.filter(isQueued), waiting.filter((delivery) => !isQueued(delivery))];
    for (const delivery of assigned) delivery.requeue();
    try {
      await this.#inTurn(async () => {
        for (const [source, subscription] of [...this.#subscriptions]) {
          if (!this.#isOff(source)) continue;
          this.#subscriptions.delete(source);
          await subscription.cancel();
        }
      });
    } finally {
      for (const delivery of queued) delivery.requeue();
    }
    // If the broker is away, it is tried again.
    this.#attempt(async () => {
      if (this.#mode === 'push' && !this.#stopped) await this.#subscribe(this.#prefetch());
    });
    this.#wake?.();
  }

  #inTurn<T>(action: () => Promise<T>): Promise<T> {
    const turn = this.#turn.then(action);
    this.#turn = turn.catch(() => undefined);
    return turn;
  }

  #isOff(source: Source): boolean {
    return this.#stopped || (source.capability !== undefined && this.#paused.has(source.capability));
  }

  /** Stops taking tasks and requeues those not started. Running ones go on: wait for `running` to reach 0. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#offLook?.();
    this.#offLook = undefined;
    this.#parts.onOpen();
    this.#wake?.();
    await this.#unsubscribe();
    this.#giveBack(() => true);
  }

  /** Whether it came from the queue of a paused capability. The agent's inbox is of none: it is read also while a capability is paused. */
  #isPausedAt(delivery: Delivery): boolean {
    if (this.#paused.size === 0) return false;
    const capability = this.#capabilityOf(delivery);
    return capability !== undefined && this.#paused.has(capability);
  }

  #capabilityOf(delivery: Delivery): string | undefined {
    return this.#parts.sources.find((source) => source.queue === delivery.message.queue)?.capability;
  }

  #giveBack(which: (delivery: Delivery) => boolean): void {
    for (const delivery of this.#takeOut(which)) delivery.requeue();
  }

  /** Takes deliveries out of the buffers, the newest of a class first. */
  #takeOut(which: (delivery: Delivery) => boolean): readonly Delivery[] {
    const found: Delivery[] = [];
    for (const buffer of this.#buffers) {
      for (let i = buffer.length - 1; i >= 0; i--) {
        if (which(buffer[i]!)) found.push(...buffer.splice(i, 1));
      }
    }
    return found;
  }

  #prefetch(): number {
    // Twice the slots, so that the next delivery is here when a slot becomes free. Per queue; limits how much is held back from idle agents.
    return Math.min(500, Math.max(4, this.#parts.capacity * 2));
  }

  #take(delivery: Delivery): void {
    if (this.#stopped) {
      delivery.requeue();
      return;
    }
    if (this.#isPausedAt(delivery)) {
      // Its consumer may still be active, and would get it again.
      void this.#inTurn(async () => {
        delivery.requeue();
      });
      return;
    }
    if (!isAssigned(delivery) && this.#isClaimedEarly(delivery)) {
      this.#claiming += 1;
      void this.#parts.claimEarly(delivery).then(() => {
        this.#claiming -= 1;
      });
      return;
    }
    this.#buffer(delivery);
  }

  #buffer(delivery: Delivery): void {
    this.#buffers[classOf(delivery)]!.push(delivery);
    this.#fill();
    this.#wake?.();
  }

  /** Starts buffered deliveries in free slots. */
  #fill(): void {
    while (!this.full) {
      const waiting = this.slots.open(this.#buffers.map((buffer) => buffer.length > 0));
      const next = this.turns.take(waiting);
      if (next === undefined) return;
      void this.run(this.#buffers[next]!.shift()!);
    }
  }

  /** Runs a delivery in a slot, ahead of all that wait. Resolves when the slot is free again. */
  run(delivery: Delivery): Promise<void> {
    const slot = this.slots.take();
    // Where it listens, all queues are still empty.
    if (!isAssigned(delivery)) this.#idle = false;
    const { clock, start } = this.#parts;
    let began = clock.monotonic();
    const onEnd = (): void => {
      const now = clock.monotonic();
      this.#measure(now - began);
      this.prefetch.ended(this.#mode === 'push' ? this.#meanMs : undefined);
      began = now;
    };
    return start(delivery, slot, onEnd).then(() => {
      onEnd();
      slot.free();
    });
  }

  /**
   * A task is about to end. Which task may get its slot, of those that wait for the agent with the smallest load; undefined: none. Tasks from
   * queues get every second slot, and go before less urgent ones.
   */
  waitingWanted(capabilities: readonly string[]): WaitingWanted | undefined {
    const { capacity } = this.#parts;
    const open = capabilities.filter((name) => !this.isPaused(name));
    if (this.#stopped || open.length === 0 || this.slots.busy > capacity) return undefined;
    this.#passedOn = (this.#passedOn + 1) % LOOK_AFTER;
    if (this.#passedOn === 0) return undefined;
    const isTheirTurn = this.#passedOn % 2 === 0;
    const buffered = this.#buffers.findIndex((buffer) => buffer.length > 0);
    // Most tasks that are being claimed are of the default class.
    const first = buffered < 0 && this.#claiming > 0 ? 2 : buffered;
    const least = Math.min(this.isReserved ? 0 : 3, first < 0 ? 3 : first - (isTheirTurn ? 1 : 0));
    // An agent in push mode has what waits in its queues. In pull mode it does not know.
    const yields = this.#mode === 'pull' && isTheirTurn;
    return least < 0 ? undefined : { capabilities: open, least: least as PriorityClass, yields };
  }

  #measure(ms: number): void {
    this.#samples += 1;
    this.#meanMs += (ms - this.#meanMs) / Math.min(this.#samples, 20);
    if (this.#parts.drain !== 'auto' || this.#samples < SAMPLES || this.#stopped) return;
    if (this.#mode === 'pull' && this.#meanMs < PUSH_BELOW_MS) {
      // The pull loop ends at its next turn and leaves its consumers running.
      this.#mode = 'push';
      this.#wake?.();
    } else if (this.#mode === 'push' && this.#meanMs > PULL_ABOVE_MS) {
      this.#usePull();
    }
  }

  /** `onChanged`: called when no more messages come by themselves. */
  #usePull(onChanged?: () => void): void {
    this.#mode = 'pull';
    this.#attempt(async () => {
      await this.#unsubscribe();
      onChanged?.();
      await this.#pull();
    });
  }

  #attempt(action: () => Promise<void>): void {
    action().catch((error) => {
      reportFailure(this.#parts.emitter, 'intake', error);
      // The bus reconnects by itself; what it could not do now is asked again.
      if (!this.#stopped) this.#parts.clock.after(RETRY_MS, () => this.#attempt(action));
    });
  }

  #subscribe(prefetch: number, open: readonly boolean[] = [true, true, true, true]): Promise<void> {
    return this.#inTurn(async () => {
      // Waits for all, even if one fails: a consumer that started unnoticed could not be cancelled.
      await waitForAll(
        this.#parts.sources.map(async (source) => {
          if (!open[source.priority] || this.#isOff(source)) return;
          const known = this.#subscriptions.get(source);
          if (known !== undefined) return known.setPrefetch(prefetch);
          const subscription = await this.#parts.queues.consume(source.queue, { prefetch }, (delivery) =>
            this.#take(delivery),
          );
          this.#subscriptions.set(source, subscription);
        }),
      );
    });
  }

  #unsubscribe(): Promise<void> {
    return this.#inTurn(async () => {
      const all = [...this.#subscriptions.values()];
      this.#subscriptions.clear();
      await Promise.all(all.map((subscription) => subscription.cancel()));
    });
  }

  /** The pull loop: gets messages while a slot is free. When all queues are empty, it subscribes in order to be woken by the next message. */
  async #pull(): Promise<void> {
    if (this.#looping) return;
    this.#looping = true;
    try {
      while (!this.#stopped && this.#mode === 'pull') {
        try {
          await this.#pullOnce();
        } catch (error) {
          if (this.#stopped) break;
          reportFailure(this.#parts.emitter, 'intake', error);
          // What came without a queue meanwhile can begin.
          this.#fill();
          await sleep(this.#parts.clock, RETRY_MS);
        }
      }
    } finally {
      this.#looping = false;
    }
    if (!this.#stopped) this.#attempt(() => this.#subscribe(this.#prefetch()));
  }

  async #pullOnce(): Promise<void> {
    const open = this.slots.open(ALL);
    if (!open[0]) {
      this.#pulling = 'waits';
      this.#giveBack(isAssigned);
      await this.#woken();
      return;
    }
    this.#pulling = 'looks';
    const delivery = await this.turns.get(this.#parts.queues, open, this.#paused);
    if (delivery !== undefined) {
      // A delivery that was put back may have taken the slot meanwhile: this one goes into the buffer then.
      if (!this.#stopped && !this.#isPausedAt(delivery) && this.slots.open(ALL)[classOf(delivery)])
        void this.run(delivery);
      else this.#take(delivery);
      return;
    }
    // A slot has become free meanwhile, also for less urgent classes than those that were looked at.
    if (this.slots.open(ALL).some((isOpen, priority) => isOpen && !open[priority])) return;
    this.#idle = open.every(Boolean);
    // What came meanwhile overtakes nothing.
    this.#fill();
    this.#giveBack(isAssigned);
    // Consumers with prefetch 1, only to be woken: the first delivery cancels them, and others that arrive meanwhile are started or
    // requeued.
    // The promise is created before subscribing: otherwise a delivery in between would wake nobody.
    const woken = this.#woken();
    await this.#subscribe(1, open);
    if (!this.#stopped && this.#buffers.every((buffer) => buffer.length === 0)) {
      this.#pulling = this.#idle ? 'listens' : 'waits';
      await woken;
      this.#pulling = 'looks';
    }
    await this.#unsubscribe();
    this.#fill();
    this.#giveBack((delivery) => this.#mode === 'pull' || !isAssigned(delivery));
  }

  #woken(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = () => {
        this.#wake = undefined;
        resolve();
      };
    });
  }
}
