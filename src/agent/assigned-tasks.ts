// Tasks that the store gives to this agent while it has free slots. They come without a queue, and the agent has them already when it hears
// of them. It tells the store how many it takes. It declines a task that would overtake others which wait here.
import type { Delivery, IncomingMessage } from '../base/bus/port.js';
import { assignedTopology, exchangeName, taskKey, taskQueue } from '../base/bus/topology.js';
import { type Cancel, sleep } from '../base/clock.js';
import { toClass } from '../base/priority.js';
import { inBackground, repeat, reportFailure, type Service } from '../base/service.js';
import type { Instance } from '../features/instance.js';
import { type AssignedTask, decodeTasks } from '../features/tasks/assigned/message.js';
import type { ClaimedTask } from '../features/tasks/claim.js';
import type { TaskMessage } from '../features/tasks/contract.js';
import type { Intake } from './intake.js';

const RETRY_MS = 500;
/** After a handler took a lent slot back, the store is told so long later. A workflow lends its slot at each step, and would change it all the time. */
const LENT_MS = 1000;
/** Redis may have lost the openings with its latest changes. */
const REPEAT_MS = 30_000;
/** So long after a lost lease, messages from before may still come. */
const VERIFY_MS = 30_000;
const MOST_TO_VERIFY = 10_000;
/** A manager may have ended the attempt of a task that waited here for longer, since its timeout was over. */
const SURE_MS = 1000;

export interface AssignedTasksParts {
  readonly instance: Instance;
  readonly agentId: string;
  readonly capabilities: readonly string[];
  readonly capacity: number;
  readonly reserveP0: number;
  readonly intake: () => Intake;
  readonly isRefused: (capability: string) => boolean;
  /** Called whenever `waiting` may have changed. */
  readonly onWaiting: () => void;
}

/** A task that this agent has already, in the form of a delivery: it waits for its slot among those from queues. */
export class AssignedDelivery implements Delivery {
  readonly task: ClaimedTask;
  readonly message: IncomingMessage;
  /** The message by which it was claimed from its queue. undefined: the store assigned it. */
  readonly from: Delivery | undefined;
  /** When it came, in ms of the monotonic clock. */
  readonly at: number;
  readonly #decline: (delivery: AssignedDelivery) => void;

  /** `message`: what a message of this task from its queue would say of where it was. */
  constructor(
    task: ClaimedTask,
    message: IncomingMessage,
    at: number,
    decline: (delivery: AssignedDelivery) => void,
    from?: Delivery,
  ) {
    this.task = task;
    this.at = at;
    this.message = message;
    this.#decline = decline;
    this.from = from;
  }

  get lost(): boolean {
    return this.from?.lost === true;
  }

  ack(): 'sent' | 'stale' {
    return this.from?.ack() ?? 'sent';
  }

  /** The task is ready again, and goes through its queue. */
  requeue(): 'sent' {
    this.#decline(this);
    return 'sent';
  }

  reject(): 'sent' {
    return this.requeue();
  }

  lighten(): void {}
}

export class AssignedTasks {
  readonly #parts: AssignedTasksParts;
  /** Ids of tasks that wait here for a slot. */
  readonly #waiting = new Set<string>();
  readonly #places = new Map<string, IncomingMessage>();
  /** Tasks that were cancelled or given back before their message came. */
  readonly #toVerify = new Set<string>();
  #verifyUntil = 0;
  readonly #repeat: Service;
  #offs: Cancel[] = [];
  #state: 'closed' | 'open' | 'stopped' = 'closed';
  /** The slots that handlers have lent, since they wait for other tasks, as the store is told; and the most since then. */
  #lent = 0;
  #mostLent = 0;
  #cancelLent: Cancel | undefined;
  #written = '';
  #writing: Promise<void> | undefined;

  constructor(parts: AssignedTasksParts) {
    this.#parts = parts;
    const { ports, emitter } = parts.instance;
    const turn = async (): Promise<void> => this.refresh('again');
    this.#repeat = repeat('openings', turn, { ...ports, emitter, everyMs: REPEAT_MS, startsWithWait: true });
  }

  /** Begins to take such tasks, soon: the agent need not wait for it. */
  start(): void {
    const { instance } = this.#parts;
    const { config, ports, assigned, mailbox } = instance;
    if (config.MUSTER_ASSIGN === 'off') return;
    mailbox.add({ onAssigned: (message) => this.#receive(decodeTasks(message)) });
    this.#offs = [
      assigned.useAgent((tasks) => this.#receive(tasks.map(claimedOf))),
      ports.bus.onState(() => this.refresh()),
    ];
    void this.#open();
  }

  async #open(): Promise<void> {
    const { instance } = this.#parts;
    const { config, ports, emitter } = instance;
    while (this.#state === 'closed' && !instance.closed) {
      try {
        await ports.bus.declare(assignedTopology(config.MUSTER_PREFIX, instance.id));
        // It may have stopped meanwhile.
        if ((this.#state as string) === 'stopped') return;
        this.#state = 'open';
        void this.#repeat.start();
        this.refresh();
      } catch (error) {
        const { code } = error as { code?: unknown };
        // The users or exchanges of this installation are from an earlier version: the agent takes tasks from queues only.
        if (instance.closed || code === 'BROKER_REFUSED' || code === 'TOPOLOGY_MISSING') return;
        reportFailure(emitter, 'assigned tasks', error);
        if (code !== 'BROKER_UNAVAILABLE') return;
        await sleep(ports.clock, RETRY_MS);
      }
    }
  }

  #receive(tasks: readonly ClaimedTask[]): void {
    const intake = this.#parts.intake();
    const now = this.#parts.instance.ports.clock.monotonic();
    for (const task of tasks) {
      this.#waiting.add(task.grant.id);
      intake.takeAssigned(new AssignedDelivery(task, this.#placeOf(task.message), now, this.#decline));
    }
    this.#parts.onWaiting();
  }

  /** A task that was claimed before there is a slot for it. */
  receiveClaimed(task: ClaimedTask, from: Delivery): void {
    const now = this.#parts.instance.ports.clock.monotonic();
    this.#waiting.add(task.grant.id);
    this.#parts.intake().keep(new AssignedDelivery(task, from.message, now, this.#decline, from));
    this.#parts.onWaiting();
  }

  /** The same object for all tasks of a capability and class. */
  #placeOf({ capability, priority }: TaskMessage): IncomingMessage {
    const key = taskKey(capability, toClass(priority));
    const known = this.#places.get(key);
    if (known !== undefined) return known;
    const prefix = this.#parts.instance.config.MUSTER_PREFIX;
    const place: IncomingMessage = {
      exchange: exchangeName(prefix, 'assigned'),
      queue: taskQueue(prefix, capability, toClass(priority)),
      routingKey: key,
      redelivered: false,
      body: Buffer.alloc(0),
      headers: {},
    };
    this.#places.set(key, place);
    return place;
  }

  /** How many tasks wait here for a slot. */
  get waiting(): number {
    return this.#waiting.size;
  }

  /** Whether the task waits here for a slot. */
  has(id: string): boolean {
    return this.#waiting.has(id);
  }

  /** Called when it gets a slot. false: the task was cancelled, or somebody else has it, or its deadline has passed: a manager ends it. */
  async mayBegin({ task: { grant }, at }: AssignedDelivery): Promise<boolean> {
    const { ports, id: holder, emitter } = this.#parts.instance;
    const waitedMs = ports.clock.monotonic() - at;
    this.#parts.intake().prefetch.waited(waitedMs, 'here');
    // The token has the time of the store at which the task was assigned, in us. The wall clock of this machine may be wrong.
    const leftMs = (grant.deadlineAt ?? Number.POSITIVE_INFINITY) - grant.token / 1000;
    const isLate = (): boolean => ports.clock.monotonic() - at >= leftMs;
    const mustVerify = this.#toVerify.delete(grant.id) || ports.clock.monotonic() < this.#verifyUntil;
    const isSure = !mustVerify && waitedMs < SURE_MS;
    try {
      while (!isSure) {
        try {
          return (await ports.tasks.token(grant.id, holder)) === grant.token && !isLate();
        } catch (error) {
          reportFailure(emitter, 'assigned tasks', error);
          // It is given back before the agent leaves, or by a manager.
          if (this.#state === 'stopped') return false;
          await sleep(ports.clock, RETRY_MS);
        }
      }
      return !isLate();
    } finally {
      this.#waiting.delete(grant.id);
      this.#parts.onWaiting();
    }
  }

  /** Asks the store before this task begins: it was cancelled or given back, and its message may still come. */
  verify(id: string): void {
    this.#toVerify.add(id);
    if (this.#toVerify.size > MOST_TO_VERIFY) this.#toVerify.delete(this.#toVerify.values().next().value as string);
  }

  /** The same for all tasks: the lease was lost, and with it what the agent had. */
  verifyAll(): void {
    this.#verifyUntil = this.#parts.instance.ports.clock.monotonic() + VERIFY_MS;
  }

  readonly #decline = ({ task: { grant }, from }: AssignedDelivery): void => {
    this.#waiting.delete(grant.id);
    this.#parts.onWaiting();
    inBackground(this.#parts.instance.emitter, 'decline', this.#giveBack(grant.id, grant.token, from));
  };

  async #giveBack(id: string, token: number, from?: Delivery): Promise<void> {
    const { instance } = this.#parts;
    let isReady = false;
    try {
      const settlement = { id, token, holder: instance.id, verdict: { do: 'decline' } } as const;
      const { outcome, ready } = await instance.ports.tasks.settle(settlement);
      instance.dispatcher.dispatch(ready);
      isReady = outcome === 'settled';
    } finally {
      // It has a new message now. Otherwise whoever gets the old one asks the store what to do with it.
      if (isReady) from?.ack();
      else from?.requeue();
    }
  }

  /** Call it whenever handlers lend slots, or take them back. */
  lentChanged(): void {
    const { instance, intake } = this.#parts;
    const { slots, isPushing } = intake();
    this.#mostLent = Math.max(this.#mostLent, slots.lent);
    if (slots.lent > this.#lent) {
      this.#lent = slots.lent;
      this.refresh();
    } else if (slots.lent < this.#lent && this.#state !== 'stopped') {
      this.#cancelLent ??= instance.ports.clock.after(isPushing ? LENT_MS : 0, () => {
        this.#cancelLent = undefined;
        this.#lent = isPushing ? this.#mostLent : slots.lent;
        this.#mostLent = slots.lent;
        this.refresh();
        this.lentChanged();
      });
    }
  }

  /** Tells the store how many tasks the agent takes now, if that has changed. 'again': in any case. */
  refresh(how?: 'again'): void {
    if (this.#state === 'closed') return;
    if (how === 'again') this.#written = '';
    this.#writing ??= this.#write().finally(() => {
      this.#writing = undefined;
    });
  }

  async #write(): Promise<void> {
    const { instance, agentId } = this.#parts;
    for (;;) {
      const capabilities = this.#openings();
      const text = JSON.stringify(capabilities);
      if (text === this.#written) return;
      this.#written = text;
      try {
        await instance.ports.tasks.setOpenings({ agent: agentId, instance: instance.id, capabilities });
      } catch (error) {
        // While Redis is away it assigns no tasks. When the agent leaves, its openings go with it.
        if (this.#state === 'stopped') return;
        reportFailure(instance.emitter, 'openings', error);
        this.#written = '';
        await sleep(instance.ports.clock, RETRY_MS);
      }
    }
  }

  #openings() {
    const { capabilities, capacity, reserveP0, instance } = this.#parts;
    const intake = this.#parts.intake();
    const isOpen = this.#state === 'open' && instance.ports.bus.state === 'ready' && !intake.isStopped;
    return capabilities.map((name) => {
      const takes = isOpen && !intake.isPaused(name) && !this.#parts.isRefused(name);
      const slots = capacity + this.#lent;
      const openings = { name, slots: takes ? slots - reserveP0 : 0, urgent: takes ? slots : 0 };
      return takes && intake.prefetch.assigned > 0 ? { ...openings, prefetch: intake.prefetch.assigned } : openings;
    });
  }

  /** Takes no more such tasks. Resolves once the store knows. */
  async close(): Promise<void> {
    const wasOpen = this.#state === 'open';
    this.#state = 'stopped';
    this.#cancelLent?.();
    await this.#repeat.stop();
    if (!wasOpen) return;
    this.refresh();
    await this.#writing;
  }

  /** Gives back what was assigned to this agent and has not come, or came too late. Called after the last attempt, before the agent leaves. */
  async giveBackRest(): Promise<void> {
    for (const off of this.#offs) off();
    const { ports, id: holder } = this.#parts.instance;
    for (const id of await ports.tasks.held(holder)) {
      const token = await ports.tasks.token(id, holder);
      if (token !== undefined) await this.#giveBack(id, token);
    }
  }
}

const claimedOf = ({ assigned, body, traceparent, root, hops }: AssignedTask): ClaimedTask => ({
  grant: assigned.grant,
  message: JSON.parse(body) as TaskMessage,
  traceparent,
  root,
  hops,
});
