// Handles the task messages that an agent receives: claims the task, runs it, and acknowledges the message.

import type { Delivery } from '../base/bus/port.js';
import { exchangeName } from '../base/bus/topology.js';
import { sleep } from '../base/clock.js';
import { InFlightMap } from '../base/in-flight-map.js';
import { repeat, reportFailure, type Service } from '../base/service.js';
import { untilStored } from '../base/until-stored.js';
import type { Instance } from '../features/instance.js';
import {
  type ClaimedTask,
  type Claimer,
  claimTask,
  handedOver,
  readTask,
  type TaskToClaim,
} from '../features/tasks/claim.js';
import { LeaseLost } from '../features/tasks/errors.js';
import { follow } from '../features/tasks/settle.js';
import { processSpan } from '../telemetry/spans.js';
import { AssignedDelivery, type AssignedTasks } from './assigned-tasks.js';
import { Attempt, type AttemptParts } from './attempt.js';
import type { Intake } from './intake.js';
import { lostClaims } from './lost-claims.js';
import type { OpenCapabilities } from './open-capabilities.js';
import type { Slot } from './slots.js';

/** How long to wait before handling a message again, if another agent runs its task or Redis did not answer. */
const RETRY_MS = 500;
const ACK_AFTER_MS = 600_000;

export interface AttemptsParts {
  readonly instance: Instance;
  readonly gates: OpenCapabilities;
  /** Shown in traces. */
  readonly agentName: string;
  readonly attempt: AttemptParts;
  readonly intake: () => Intake;
  readonly assigned: AssignedTasks;
  readonly ackAfterMs: number | undefined;
}

/** The message from a queue, if there is one. */
const messageOf = (delivery: Delivery | undefined): Delivery | undefined =>
  delivery instanceof AssignedDelivery ? (delivery.from ?? delivery) : delivery;

/** A class, for the reason given in base/in-flight-map.ts. */
class Running {
  readonly attempt: Attempt;
  delivery: Delivery | undefined;

  constructor(attempt: Attempt, delivery: Delivery | undefined) {
    this.attempt = attempt;
    this.delivery = delivery;
  }
}

export class Attempts implements Claimer {
  readonly #parts: AttemptsParts;
  readonly #instance: Instance;
  readonly #running = new InFlightMap<string, Running>();
  /** Messages of tasks that run elsewhere, and since when they are held, in ms of the monotonic clock. */
  readonly #copies = new WeakMap<Delivery, number>();
  /** For each task that is being claimed, or is claimed and does not run yet: how many messages it has here. */
  readonly #coming = new Map<string, number>();
  readonly #watches: readonly Service[];
  #leaving = false;
  #stopped = false;
  #held: Promise<void> | undefined;

  constructor(parts: AttemptsParts) {
    this.#parts = parts;
    this.#instance = parts.instance;
    const { ports, emitter } = parts.instance;
    const everyMs = Math.min(30_000, this.#ackAfterMs / 2);
    this.#watches = [
      lostClaims(parts.instance, {
        isOurs: (id) => this.#running.has(id) || this.#coming.has(id) || parts.assigned.has(id),
        onHandedBack: (id) => parts.assigned.verify(id),
      }),
      repeat('acks', async () => this.#ackLong(), { clock: ports.clock, emitter, everyMs, startsWithWait: true }),
    ];
  }

  #expect(id: string, by: 1 | -1): void {
    const count = (this.#coming.get(id) ?? 0) + by;
    if (count > 0) this.#coming.set(id, count);
    else this.#coming.delete(id);
  }

  /** Handles one message. Resolves when its slot is free again. */
  handle(delivery: Delivery, slot: Slot, onNext: () => void): Promise<void> {
    return delivery instanceof AssignedDelivery
      ? this.#handleAssigned(delivery, slot, onNext)
      : this.#handleQueued(delivery, slot, onNext);
  }

  async #handleQueued(delivery: Delivery, slot: Slot, onNext: () => void): Promise<void> {
    try {
      const task = await readTask(this.#instance, delivery, this);
      if (task === undefined) return;
      this.#expect(task.id, 1);
      try {
        const claimed = await claimTask(this.#instance, task, delivery, this);
        if (claimed === undefined) return;
        this.#parts.intake().prefetch.waited(claimed.grant.waitedMs, 'queue');
        await this.#run(claimed, delivery, slot, onNext);
      } finally {
        this.#expect(task.id, -1);
      }
    } catch (error) {
      await this.#returnFailed(delivery, error);
    }
  }

  /** After an error of Muster, not of the handler: the message goes back to its queue, as often as the queue's delivery limit allows. */
  async #returnFailed(delivery: Delivery, error: unknown): Promise<void> {
    const { emitter, ports } = this.#instance;
    reportFailure(emitter, 'attempt', error);
    await sleep(ports.clock, RETRY_MS);
    delivery.requeue('failed');
  }

  /** Claims the task of a message before there is a slot for it. */
  async claimEarly(delivery: Delivery): Promise<void> {
    try {
      const task = await readTask(this.#instance, delivery, this.#early);
      if (task === undefined) return;
      // The claim would free its unique key.
      if (task.message.unique?.for === 'until_started') return this.#parts.intake().keep(delivery);
      this.#expect(task.id, 1);
      try {
        const claimed = await claimTask(this.#instance, task, delivery, this.#early);
        if (claimed === undefined) return;
        this.#parts.intake().prefetch.waited(claimed.grant.waitedMs, 'queue');
        this.#parts.assigned.receiveClaimed(claimed, delivery);
      } finally {
        this.#expect(task.id, -1);
      }
    } catch (error) {
      await this.#returnFailed(delivery, error);
    }
  }

  /** The same for a task that this agent has already. */
  async #handleAssigned(delivery: AssignedDelivery, slot: Slot, onNext: () => void): Promise<void> {
    const { id } = delivery.task.grant;
    this.#expect(id, 1);
    try {
      const ready = this.ready();
      if (ready !== undefined && !(await ready)) delivery.requeue();
      else if (await this.#parts.assigned.mayBegin(delivery)) await this.#run(delivery.task, delivery, slot, onNext);
      // Whoever gets its message asks the store what to do with it.
      else delivery.from?.requeue();
    } catch (error) {
      reportFailure(this.#instance.emitter, 'attempt', error);
      delivery.from?.requeue();
    } finally {
      this.#expect(id, -1);
    }
  }

  /** Nobody waits for early claims when the agent stops. */
  readonly #early: Claimer = ((attempts: Attempts) => ({
    get holder() {
      return attempts.holder;
    },
    get isOver() {
      return attempts.#parts.intake().isStopped;
    },
    ready: () => attempts.ready(),
    knows: (id) => attempts.knows(id),
    onHeld: (...held) => attempts.onHeld(...held),
  }))(this);

  // The rest of Claimer, for claimTask().

  get holder(): string {
    return this.#instance.id;
  }

  /** A message keeps its slot until Redis answers. */
  readonly isOver = false;

  /** Delays claims while the lease is lost: Redis would take the tasks back at once. */
  ready(): Promise<boolean> | undefined {
    // If another process replaced this agent meanwhile, this one is leaving and must not claim.
    return this.#held?.then(() => !this.#leaving);
  }

  /** Whether the task runs here, waits for a slot, or is about to, because of another message than the one that is being claimed. */
  knows(id: string): boolean {
    return this.#running.has(id) || this.#parts.assigned.has(id) || this.#coming.get(id) !== 1;
  }

  /** Called if the task runs already: in another process, or here, from an earlier message whose channel was lost. */
  onHeld(task: TaskToClaim, holder: string, delivery: Delivery): void {
    const { id, message } = task;
    const here = this.#running.get(id);
    if (holder === this.#instance.id && here !== undefined) {
      // After a lost channel RabbitMQ delivers the message again, and this one replaces it. Otherwise it is a copy, which is not needed.
      if (here.delivery?.lost === true) here.delivery = delivery;
      else delivery.ack();
      return;
    }
    const { clock } = this.#instance.ports;
    const since = this.#copies.get(delivery) ?? clock.monotonic();
    this.#copies.set(delivery, since);
    // RabbitMQ closes the channel if a message stays unacknowledged for too long. It is not needed any more: if the agent that runs the
    // task dies, a manager dispatches the task again.
    if (clock.monotonic() - since > this.#ackAfterMs) {
      const { capability } = message;
      this.#instance.emitter.emit('task.duplicate', { task: id, capability, state: 'running' });
      delivery.ack();
      return;
    }
    clock.after(RETRY_MS, () => {
      const intake = this.#parts.intake();
      if (delivery.lost) return;
      // Back in its queue it would be the first: a circuit breaker that tries one task would get this one each time.
      if (intake.isPaused(message.capability) && !intake.isStopped) this.onHeld(task, holder, delivery);
      else intake.offer(delivery);
    });
  }

  async #run(claimed: ClaimedTask, delivery: Delivery, slot: Slot, onNext: () => void): Promise<void> {
    let current: ClaimedTask | undefined = claimed;
    let held: Delivery | undefined = delivery;
    let next: string | undefined;
    try {
      while (current !== undefined) {
        const { answer, slotFree } = await this.#runOne(current, held, slot);
        held = undefined;
        current = undefined;
        if (next !== undefined) this.#expect(next, -1);
        next = undefined;
        if (answer !== 'abandoned') {
          if (answer.next !== undefined) {
            current = handedOver(answer.next);
            next = current.grant.id;
            this.#expect(next, 1);
            onNext();
          }
          if (answer.ready.length > 0 || answer.ended.length > 0 || answer.more || answer.delayed !== undefined)
            await follow(this.#instance, answer);
        }
        if (slotFree !== undefined) await slotFree;
      }
    } finally {
      if (next !== undefined) this.#expect(next, -1);
    }
  }

  async #runOne(task: ClaimedTask, delivery: Delivery | undefined, slot: Slot): ReturnType<Attempt['perform']> {
    const { grant } = task;
    const offer = await this.#parts.gates.offer(task.message.capability, grant.id, delivery);
    const attempt = new Attempt(this.#parts.attempt, task, offer, slot, () => {
      // Otherwise it would count towards the prefetch of its queue, where the tasks that it waits for may be behind it.
      entry.delivery?.ack();
      entry.delivery = undefined;
    });
    const entry = new Running(attempt, delivery);
    // Only if no message waits here: a dependent task would overtake others.
    if (this.#parts.intake().idle) attempt.mayTakeNext = () => this.#mayTakeNext();
    // After others that are short the store is not asked, since that would cost each of them.
    if (task.message.route === 'least-connections' || !this.#parts.intake().isPushing)
      attempt.waitingWanted = () =>
        this.#leaving ? undefined : this.#parts.intake().waitingWanted([...this.#parts.gates.capabilities]);
    this.#running.set(attempt.id, entry);
    const place = delivery?.message ?? {
      exchange: exchangeName(this.#instance.config.MUSTER_PREFIX, 'task'),
      routingKey: '',
      queue: 'handover',
    };
    const about = {
      id: grant.id,
      capability: attempt.capability,
      priority: attempt.priority,
      attempt: grant.attempt,
      traceparent: task.traceparent,
      workflowType: task.message.workflow_type,
    };
    try {
      const by = { id: this.#parts.attempt.agentId, name: this.#parts.agentName };
      const ended = await processSpan(about, place, by, () => attempt.perform());
      const isUnknown = ended.answer !== 'abandoned' && ended.answer.outcome === 'unknown';
      // Without a message that could go back to its queue, it is stored again here too.
      if (isUnknown || (attempt.isForgotten && entry.delivery === undefined))
        attempt.isForgotten = !(await this.#storeAgain(task, attempt.durationMs));
      return ended;
    } finally {
      this.#running.delete(attempt.id);
      // Only now, after the result is stored. After a crash in between, the message comes again, and the claim finds the task finished.
      if (attempt.isForgotten) messageOf(entry.delivery)?.requeue();
      else entry.delivery?.ack();
    }
  }

  /**
   * Redis has lost the task with its latest changes. Perhaps only this process still has it: whoever
   * submitted it may have ended, and an assigned task has no message in a queue. false: it could not be stored before the agent stopped.
   */
  async #storeAgain({ grant: { id }, message, ...about }: ClaimedTask, durationMs: number): Promise<boolean> {
    const { taskCommands, config, emitter, ports } = this.#instance;
    // It was cancelled or replaced so long ago that Redis has deleted it.
    if (durationMs >= config.MUSTER_RETENTION_MS) return true;
    const options = { what: 'store again', clock: ports.clock, emitter, isOver: () => this.#stopped };
    try {
      await untilStored(options, () => taskCommands.storeAgain({ id, body: JSON.stringify(message), ...about }));
      return true;
    } catch (error) {
      reportFailure(emitter, 'store again', error);
      return false;
    }
  }

  /** The capabilities of which a dependent task may begin now. Slots that are reserved for P0 stay free for it. */
  #mayTakeNext(): readonly string[] | undefined {
    const intake = this.#parts.intake();
    if (this.#leaving || intake.isReserved) return undefined;
    return [...this.#parts.gates.capabilities].filter((capability) => !this.#parts.intake().isPaused(capability));
  }

  watch(): void {
    for (const service of this.#watches) void service.start();
  }

  get #ackAfterMs(): number {
    return this.#parts.ackAfterMs ?? ACK_AFTER_MS;
  }

  /** Acknowledges the messages of long tasks, since RabbitMQ closes a channel after 30 minutes. From then on only the lease protects them. */
  #ackLong(): void {
    const now = this.#instance.ports.clock.monotonic();
    for (const entry of this.#running.values()) {
      if (now - entry.attempt.startedAt <= this.#ackAfterMs) continue;
      entry.delivery?.ack();
      entry.delivery = undefined;
    }
  }

  /** Ends the attempt at a task that was cancelled, or that another agent may have. */
  abandon(id: string, why: Error): void {
    const running = this.#running.get(id);
    if (running === undefined) this.#parts.assigned.verify(id);
    else running.attempt.abandon(why);
  }

  abandonAll(why: (id: string) => Error): void {
    this.#parts.assigned.verifyAll();
    for (const { attempt } of this.#running.values()) attempt.abandon(why(attempt.id));
  }

  /** Gives all running tasks back, because the agent stops. No attempt counts as failed. */
  handBackAll(why: Error): void {
    for (const { attempt } of this.#running.values()) attempt.handBack(why);
  }

  /** Claims nothing until the returned function is called. */
  hold(): () => void {
    let release: () => void = () => undefined;
    this.#held = new Promise((resolve) => {
      release = () => {
        this.#held = undefined;
        resolve();
      };
    });
    return release;
  }

  /** The agent is about to stop, so it takes no dependents directly any more. */
  leaving(is = true): void {
    this.#leaving = is;
  }

  /** Called after draining. Results that could not be stored by now are given up: otherwise the process might never end. */
  stop(): void {
    this.#stopped = true;
    for (const service of this.#watches) void service.stop();
    this.abandonAll((id) => LeaseLost(id));
  }
}
