// A subscription without a name. Its queue goes with the connection, and a failed event is not retried.
//
// Invariant: an event that reached the process is handled, or `message.dropped` reports it. So does a lost connection.

import { Backlog } from '../../../base/async/backlog.js';
import { RunningHandlers } from '../../../base/async/running-handlers.js';
import { reportFailure } from '../../../base/async/service.js';
import { isBrokerDenial } from '../../../base/bus/amqp-errors.js';
import type { IncomingMessage, Subscription, Topology } from '../../../base/bus/port.js';
import { transientSubscriptionTopology } from '../../../base/bus/topology.js';
import { Closed } from '../../../base/errors/errors.js';
import { Forbidden } from '../../../base/errors/http-errors.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { CoreInstance } from '../../instance.js';
import type { Loss } from '../events/events.js';
import type { Listener } from '../events/listeners.js';
import { callHandler, type Subscriber } from './handler.js';
import { Repeats } from './repeats.js';
import { boundPatterns, declareSubscription } from './subscription-queue.js';

const MAX_WAITING = { maxItems: 100_000, maxBytes: 64 * 1024 * 1024 };
const NEEDS_GRANT =
  "this login has no grant for it. Add 'events: true' to its entry in the roster, and run 'muster access apply'";
/** Events that one call of the filter decides. */
const FILTER_BATCH = 1000;

export interface TransientOptions {
  readonly patterns: readonly string[];
  readonly concurrency: number;
  /** Resolves to which of the events the handler gets. It may wait for the store until `isOver`. */
  readonly filter?:
    | ((events: readonly IncomingMessage[], isOver: () => boolean) => Promise<readonly boolean[]>)
    | undefined;
}

export class TransientSubscriber implements Listener {
  readonly isDurable = false;
  readonly handlers = new RunningHandlers();
  readonly #instance: CoreInstance;
  readonly #subscriber: Subscriber;
  readonly #options: TransientOptions;
  readonly #topology: Topology;
  readonly #repeats: Repeats;
  readonly #unfiltered = new Backlog<IncomingMessage>(MAX_WAITING);
  readonly #waiting = new Backlog<IncomingMessage>(MAX_WAITING);
  readonly #abandoned = new AbortController();
  #isFiltering = false;
  #isCancelled = false;
  #starting: Promise<Subscription> | undefined;
  #offState: Cancel | undefined;
  #stopped: Promise<void> | undefined;

  constructor(instance: CoreInstance, subscriber: Subscriber, options: TransientOptions) {
    const { id, ports, config } = instance;
    this.#instance = instance;
    this.#subscriber = subscriber;
    this.#options = options;
    const patterns = boundPatterns(instance, options.patterns);
    this.#topology = transientSubscriptionTopology(config.MUSTER_PREFIX, `${id}-${ports.names.name(6)}`, patterns);
    this.#repeats = new Repeats(ports.clock);
  }

  get #queue(): string {
    return this.#topology.queues[0]!.name;
  }

  /** If it rejects, call stop(). */
  async start(): Promise<void> {
    const { bus } = this.#instance.ports;
    let wasLost = false;
    this.#offState = bus.onState((state) => {
      // Reported after the reconnect, so that the report can be published.
      if (wasLost && state === 'ready') this.#drop('disconnected');
      wasLost = state === 'connecting' || (wasLost && state === 'blocked');
    });
    this.#starting = declareSubscription(this.#instance, this.#topology).then(
      () => bus.consume(this.#queue, { prefetch: 0, noAck: true }, ({ message }) => this.#receive(message)),
      (cause) =>
        Promise.reject(isBrokerDenial(cause) ? Forbidden('Subscribing to events', NEEDS_GRANT, { cause }) : cause),
    );
    await this.#starting;
  }

  #receive(message: IncomingMessage): void {
    if (this.#isCancelled) return;
    if (this.#options.filter === undefined) this.#accept(message);
    else if (!this.#unfiltered.push(message, message.body.length)) this.#drop('overflow');
    else if (!this.#isFiltering) void this.#filter();
  }

  async #filter(): Promise<void> {
    const isOver = (): boolean => this.#isCancelled;
    this.#isFiltering = true;
    while (this.#unfiltered.size > 0 && !isOver()) {
      const batch = Array.from(
        { length: Math.min(FILTER_BATCH, this.#unfiltered.size) },
        () => this.#unfiltered.shift()!,
      );
      try {
        const wanted = await this.#options.filter!(batch, isOver);
        for (const [i, message] of batch.entries()) if (wanted[i] && !isOver()) this.#accept(message);
      } catch (error) {
        if (!isOver()) reportFailure(this.#instance.emitter, `subscription ${this.#subscriber.name}`, error);
      }
    }
    this.#isFiltering = false;
  }

  #accept(message: IncomingMessage): void {
    if (this.#waiting.push(message, message.body.length)) this.#startWaiting();
    else this.#drop('overflow');
  }

  readonly #startWaiting = (): void => {
    while (this.handlers.count < this.#options.concurrency && this.#waiting.size > 0) {
      const message = this.#waiting.shift()!;
      const deliver = async (): Promise<void> => void (await this.#repeats.once(message, () => this.#handle(message)));
      void this.handlers.run(deliver, this.#startWaiting);
    }
  };

  async #handle(message: IncomingMessage): Promise<true> {
    const { ports, emitter } = this.#instance;
    const { clock } = ports;
    const { name: subscription } = this.#subscriber;
    const started = clock.monotonic();
    const failure = await callHandler(this.#subscriber, message, 1, this.#abandoned.signal, () => clock.now());
    if (failure !== undefined)
      emitter.emit('loop.failed', { loop: `subscription ${subscription}`, error: failure.error.message });
    const status = failure === undefined ? 'completed' : 'dead';
    emitter.emit('subscription.handled', {
      subscription,
      status,
      attempt: 1,
      duration_ms: clock.monotonic() - started,
    });
    return true;
  }

  #drop(reason: Loss['reason'], count?: number): void {
    this.#instance.losses.add({ kind: 'event', name: this.#subscriber.name, reason }, count);
  }

  /** Starts no further handler. stop() alone lets them work off the events that have arrived. */
  discard(): void {
    this.#isCancelled = true;
    this.#drop('stopping', this.#waiting.clear().length);
  }

  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  async #stop(): Promise<void> {
    const { ports, emitter } = this.#instance;
    this.#offState?.();
    // start() has rejected with its error.
    const [started] = await Promise.allSettled([this.#starting]);
    if (started.status === 'fulfilled') await started.value?.cancel();
    await ports.bus.removeQueue(this.#queue).catch((error) => {
      // Otherwise the queue goes with its connection.
      if (!this.#instance.closed && ports.bus.state === 'ready')
        reportFailure(emitter, `subscription ${this.#subscriber.name}`, error);
    });
  }

  abandon(): void {
    this.discard();
    this.#abandoned.abort(Closed(`The subscription '${this.#subscriber.name}'`));
  }
}
