// A subscriber of a durable subscription. It holds at most `concurrency` events, and the broker keeps the rest.
//
// A failed event waits in the delay ladder, so that it blocks no other. With a concurrency of 1 it waits here instead,
// and only one subscriber of the fleet is active, which keeps the order.

import { RunningHandlers } from '../../../base/async/running-handlers.js';
import { inBackground, type Loop, repeat, reportFailure } from '../../../base/async/service.js';
import { Turns } from '../../../base/async/turns.js';
import { pause, within } from '../../../base/async/within.js';
import type { Delivery, Subscription, Topology } from '../../../base/bus/port.js';
import { returnsOf } from '../../../base/bus/returns.js';
import { Closed } from '../../../base/errors/errors.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { CoreInstance } from '../../instance.js';
import type { Listener } from '../events/listeners.js';
import type { EventRetryPolicy } from './contract.js';
import { callHandler, type Subscriber } from './handler.js';
import { HeldEvent } from './held-event.js';
import { Leader } from './leader.js';
import { keyOf, Repeats } from './repeats.js';
import { judgeEvent } from './rules.js';
import { EventScreen } from './screen.js';
import { announceReader, STORE_WAIT_MS, SubscriptionQueue } from './subscription-queue.js';

/** How often the entry in the index is written again, in case Redis has lost it. */
const INDEX_EVERY_MS = 30_000;
/** Of the 20 returns after which the broker makes an event a dead letter. */
const SUSPECT_RETURNS = 5;
/** After this many of them, an ordered subscriber keeps an event for another release instead of returning it. */
const MAX_HANDOVERS = 10;
const SHUFFLE_MS = 500;
/** Lets the previous event's acknowledgement leave the process. */
const ACK_FLUSH_MS = 25;

export interface DurableOptions {
  readonly patterns: readonly string[];
  readonly concurrency: number;
  readonly retry: EventRetryPolicy;
  readonly replace: boolean;
}

export class DurableSubscriber implements Listener {
  readonly isDurable = true;
  readonly handlers = new RunningHandlers();
  readonly #instance: CoreInstance;
  readonly #subscriber: Subscriber;
  readonly #options: DurableOptions;
  readonly #queue: SubscriptionQueue;
  readonly #topology: Topology;
  readonly #screen: EventScreen;
  readonly #repeats: Repeats;
  readonly #leader: Leader | undefined;
  readonly #indexing: Loop;
  readonly #suspects = new Turns();
  readonly #stopping = new AbortController();
  readonly #abandoned = new AbortController();
  /** Delivered, but not started. After a reconnect, handlers of the old connection may still occupy the slots. */
  #waiting: Delivery[] = [];
  #consumer: Subscription | undefined;
  /** Set while the consumer is started or cancelled. */
  #switching: Promise<void> | undefined;
  /** The index may lack patterns that this process has bound. */
  #hasBound = true;
  #hasResigned = false;
  #offState: Cancel | undefined;
  #stopped: Promise<void> | undefined;

  constructor(instance: CoreInstance, subscriber: Subscriber, options: DurableOptions) {
    const { name } = subscriber;
    const { clock } = instance.ports;
    this.#instance = instance;
    this.#subscriber = subscriber;
    this.#options = options;
    this.#queue = new SubscriptionQueue(instance, name);
    this.#topology = this.#queue.topology(options.patterns);
    this.#screen = new EventScreen(instance);
    this.#repeats = new Repeats(clock);
    const loop = { clock, emitter: instance.emitter, everyMs: INDEX_EVERY_MS, startsWithWait: true, reportsOnce: true };
    this.#indexing = repeat(`index of subscription ${name}`, () => this.#index(), loop);
    if (options.concurrency > 1) return;
    this.#leader = new Leader(instance, name, {
      wants: () => this.handlers.count > 0 || (this.#isConnected && !this.#isStopping),
      onTurn: (isLeader) => this.#follow(isLeader),
    });
  }

  /** Whether each of the two would get events that are meant for the other. */
  conflictsWith({ name, handler }: Subscriber, patterns: readonly string[]): boolean {
    const own = this.#options.patterns;
    const isSame = own.length === patterns.length && own.every((pattern) => patterns.includes(pattern));
    return !this.#isStopping && name === this.#subscriber.name && handler !== this.#subscriber.handler && !isSame;
  }

  get #isStopping(): boolean {
    return this.#stopping.signal.aborted;
  }

  get #isConnected(): boolean {
    return this.#instance.ports.bus.state !== 'connecting';
  }

  /** If it rejects, call stop(). */
  async start(): Promise<void> {
    await this.#queue.checkGrant();
    await this.#queue.recordRelease(this.#options.patterns, this.#options.replace);
    if (this.#isStopping) return;
    const { ports, emitter } = this.#instance;
    await this.#queue.declare(this.#topology);
    if (this.#options.replace) await this.#queue.replacePatterns(this.#options.patterns, this.#leader !== undefined);
    const indexed = this.#index().then(() => announceReader(this.#instance, this.#options.patterns));
    inBackground(emitter, `index of subscription ${this.#queue.name}`, indexed);
    await within(ports.clock, STORE_WAIT_MS, indexed);
    if (this.#isStopping) return;
    void this.#indexing.start();
    this.#offState = ports.bus.onState((state) => this.#onState(state === 'connecting'));
    if (this.#leader !== undefined) return this.#leader.start();
    this.#switching = this.#consume();
    await this.#switching;
  }

  async #index(): Promise<void> {
    const { subscriptions } = this.#instance.ports;
    const { name } = this.#queue;
    // Otherwise it would list patterns that a newer subscriber has removed.
    if (this.#hasBound || (await subscriptions.change(name, {})))
      await subscriptions.change(name, { bound: this.#options.patterns });
    this.#hasBound = false;
    await this.#queue.recordUse(this.#options.patterns);
  }

  #onState(isLost: boolean): void {
    // The bus binds the patterns again when it reconnects.
    if (isLost) this.#hasBound = true;
    else this.#indexing.runNow();
    if (isLost && this.#leader !== undefined) void this.#follow(false);
  }

  async #consume(): Promise<void> {
    const { bus } = this.#instance.ports;
    this.#consumer = await bus.consume(this.#queue.queue, { prefetch: this.#options.concurrency }, (delivery) => {
      this.#waiting.push(delivery);
      this.#startWaiting();
    });
  }

  /** A delivery is returned only after the cancel, or it would come straight back. */
  async #cancelConsumer(): Promise<void> {
    const consumer = this.#consumer;
    this.#consumer = undefined;
    await consumer?.cancel();
    for (const delivery of this.#waiting.splice(0)) delivery.requeue();
  }

  /** Starts or cancels the consumer of an ordered subscription. Never rejects. */
  async #follow(isLeader: boolean): Promise<void> {
    this.#startWaiting();
    if (this.#switching !== undefined || this.#isStopping || isLeader === (this.#consumer !== undefined)) return;
    const switching = isLeader ? this.#takeOver() : this.#cancelConsumer();
    this.#switching = switching.catch((error) => {
      if (!this.#isStopping) reportFailure(this.#instance.emitter, `subscription ${this.#queue.name}`, error);
    });
    await this.#switching;
    this.#switching = undefined;
  }

  /** Until the broker notices that a connection is dead, its consumer may hold the oldest event. */
  async #takeOver(): Promise<void> {
    const state = await this.#instance.ports.bus.inspect(this.#queue.queue);
    if ((state?.consumers ?? 0) === 0) await this.#consume();
  }

  readonly #startWaiting = (): void => {
    if (this.#isStopping && this.handlers.count === 0) this.#resign();
    while (this.handlers.count < this.#options.concurrency && !this.#isStopping && this.#leader?.isLeader !== false) {
      const delivery = this.#waiting.shift();
      if (delivery === undefined) return;
      if (!delivery.lost) void this.handlers.run(() => this.#deliver(delivery), this.#startWaiting);
    }
  };

  async #deliver(delivery: Delivery): Promise<void> {
    const isSuspect = this.#leader === undefined && returnsOf(delivery.message) >= SUSPECT_RETURNS;
    const isNew = await this.#repeats.once(delivery.message, () =>
      isSuspect ? this.#attemptAlone(delivery) : this.#attempt(delivery),
    );
    if (!isNew) delivery.ack();
  }

  /**
   * The broker counts a crash against every event that the process holds. Those that have often returned run one at a
   * time, in random order, so that the others get ahead of the culprit before they reach the delivery limit.
   */
  async #attemptAlone(delivery: Delivery): Promise<boolean> {
    await this.#pause(this.#instance.ports.random() * SHUFFLE_MS);
    return this.#suspects.run([''], async () => {
      await this.#pause(ACK_FLUSH_MS);
      return this.#mayRetry(delivery) ? this.#attempt(delivery) : this.#giveBack(delivery);
    });
  }

  /** Resolves to whether the event needs no further delivery. */
  async #attempt(delivery: Delivery): Promise<boolean> {
    const { clock, random } = this.#instance.ports;
    const { signal } = this.#abandoned;
    const event = new HeldEvent(this.#instance, this.#queue, delivery);
    const isOrdered = this.#leader !== undefined;
    const interest = { patterns: this.#options.patterns, isExact: this.#subscriber.topics.length > 0, isOrdered };
    do {
      const taker = await this.#screen.takerOf(this.#queue, interest, delivery.message);
      if (taker === 'other' && isOrdered && returnsOf(delivery.message) < MAX_HANDOVERS)
        return this.#handOver(delivery);
      if (taker !== 'self') {
        const waitMs = await event.leave(taker, isOrdered);
        // No handler has had the event, so its next delivery is no repeat.
        if (waitMs === undefined) return false;
        await this.#pause(waitMs);
        continue;
      }
      const failure = await callHandler(this.#subscriber, delivery.message, event.attempt, signal, () => clock.now());
      if (failure === undefined) {
        event.complete();
        return true;
      }
      if (signal.aborted) break;
      const verdict = judgeEvent(failure, this.#options.retry, event.attempt, random());
      if (await event.fail(verdict, isOrdered)) return !event.isReturned;
      if (verdict.do === 'retry') await this.#pause(verdict.afterMs);
    } while (this.#mayRetry(delivery));
    return this.#giveBack(delivery);
  }

  /** The oldest event is for another release, whose subscriber is a standby. The event returns before the lease does. */
  async #handOver(delivery: Delivery): Promise<false> {
    while (this.#switching !== undefined) await this.#switching;
    await this.#follow(false);
    this.#leader!.standBack();
    return this.#giveBack(delivery);
  }

  async #giveBack(delivery: Delivery): Promise<false> {
    // The consumer is cancelled by then, so the event goes to another subscriber.
    if (this.#isStopping) await this.#stopped;
    delivery.requeue();
    return false;
  }

  /** A lost delivery comes back. Only the leader knows that it will get it, and recognize it. */
  #mayRetry({ lost, message }: Delivery): boolean {
    if (this.#isStopping || this.#leader?.isLeader === false) return false;
    return !lost || (this.#leader !== undefined && keyOf(message) !== undefined);
  }

  /** Ends early when the subscriber stops. */
  #pause(ms: number): Promise<void> {
    return pause(this.#instance.ports.clock, ms, this.#stopping.signal);
  }

  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  async #stop(): Promise<void> {
    const { ports } = this.#instance;
    this.#stopping.abort();
    this.#offState?.();
    void this.#indexing.stop();
    // Otherwise a reconnect would create the subscription again after an operator has deleted it.
    ports.bus.forget(this.#topology);
    if (this.handlers.count === 0) this.#resign();
    // start() has rejected with its error.
    await Promise.allSettled([this.#switching]);
    await this.#cancelConsumer();
  }

  /** Counts as a handler, so that the process stays connected until a standby can take over. */
  #resign(): void {
    const leader = this.#leader;
    if (leader === undefined || this.#hasResigned) return;
    this.#hasResigned = true;
    const { ports, emitter } = this.#instance;
    const resigned = leader.stop().catch((error) => {
      if (!this.#instance.closed) reportFailure(emitter, `lease of subscription ${this.#queue.name}`, error);
    });
    void this.handlers.run(() => within(ports.clock, STORE_WAIT_MS, resigned));
  }

  abandon(): void {
    // While its handler runs, the event stays unacknowledged, and no standby takes over.
    this.#resign();
    this.#abandoned.abort(Closed(`The subscription '${this.#queue.name}'`));
  }
}
