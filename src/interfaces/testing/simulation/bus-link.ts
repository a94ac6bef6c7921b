// A simulated process's connection to the broker. Messages take time, confirms and acks can be lost, and deliveries can
// be late or duplicated. A partition is detected only after missed heartbeats; until then both sides consider the
// connection open.

import type {
  Bus,
  BusState,
  ConsumeOptions,
  Delivery,
  OutgoingMessage,
  PulledDelivery,
  ReturnedMessage,
  Subscription,
  Topology,
  TransientMessage,
} from '../../../base/bus/port.js';
import { BrokerUnavailable, ConfirmTimeout } from '../../../base/errors/errors.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { SimulatedProcess } from './process.js';
import { type Latency, Wire } from './wire.js';
import type { SimulatedWorld } from './world.js';

/** The same as for the connection to RabbitMQ. */
const PUBLISH_TIMEOUT_MS = 10_000;

export class BusLink implements Bus {
  /**
   * The fractions, 0 to 1, of messages and confirms that are lost along with their connection, and of duplicated
   * messages.
   */
  readonly loss = { publishes: 0, confirms: 0, copies: 0 };
  /** Called when a message or confirm is lost: breaks the connection, which then comes back. */
  onBroken: () => void = () => undefined;
  readonly #bus: Bus;
  readonly #process: SimulatedProcess;
  readonly #to: Wire;
  readonly #from: Wire;
  readonly #latency: Latency;
  /** One callback per in-flight call, which fails or retries the call if the connection is lost. */
  readonly #open = new Set<() => void>();

  constructor(process: SimulatedProcess, world: SimulatedWorld, latency: Latency, bus: Bus) {
    this.#process = process;
    this.#bus = bus;
    this.#latency = latency;
    this.#to = new Wire(world.time, process.chance, latency);
    this.#from = new Wire(world.time, process.chance, latency);
    bus.onState((state) => {
      if (state === 'connecting' || state === 'closed') this.#lost();
    });
  }

  partition(way: 'both' | 'to' | 'from'): void {
    if (way !== 'from') this.#to.hold();
    if (way !== 'to') this.#from.hold();
  }

  heal(): void {
    this.#to.release();
    this.#from.release();
  }

  /** Sets the latency. Without an argument: back to the initial one. */
  slow(latency = this.#latency): void {
    this.#to.latency = latency;
    this.#from.latency = latency;
  }

  set unordered(is: boolean) {
    this.#from.isUnordered = is;
  }

  #lost(): void {
    this.#to.drop();
    this.#from.drop();
    for (const again of [...this.#open]) {
      this.#open.delete(again);
      again();
    }
  }

  // ------------------------------------------------------------ methods of Bus

  get state(): BusState {
    return this.#bus.state;
  }

  onState(listener: (state: BusState, why?: string) => void): Cancel {
    return this.#bus.onState((state, why) => this.#process.run(() => listener(state, why)));
  }

  declare(topology: Topology, how?: 'once'): Promise<void> {
    return this.#retrying(() => this.#bus.declare(topology, how));
  }

  forget(topology: Topology): void {
    this.#bus.forget(topology);
  }

  unlink(...link: Parameters<Bus['unlink']>): Promise<void> {
    return this.#retrying(() => this.#bus.unlink(...link));
  }

  unbind(bindings: Topology['bindings'], taps?: Topology['taps']): Promise<void> {
    return this.#retrying(() => this.#bus.unbind(bindings, taps));
  }

  publish(message: OutgoingMessage): Promise<void> {
    return new Promise((resolve, reject) => {
      let over = false;
      let cancel: Cancel = () => undefined;
      const end = (how: () => void): void => {
        if (over) return;
        over = true;
        cancel();
        how();
      };
      if (this.#to.isHeld || this.#from.isHeld || this.loss.confirms > 0 || this.loss.publishes > 0) {
        cancel = this.#process.clock.after(PUBLISH_TIMEOUT_MS, () =>
          end(() => reject(ConfirmTimeout(message.exchange, PUBLISH_TIMEOUT_MS))),
        );
      }
      this.#retrying(() => this.#publishOnce(message, () => over)).then(
        () => end(resolve),
        (error) => end(() => reject(error)),
      );
    });
  }

  /** Never settles if the confirm is lost: the connection breaks then, and the message is published again. */
  async #publishOnce(message: OutgoingMessage, isOver: () => boolean): Promise<void> {
    if (isOver()) return;
    if (this.#hit(this.loss.publishes)) return this.#broken();
    await this.#bus.publish(message);
    if (this.#hit(this.loss.copies)) await this.#bus.publish(message);
    if (this.#hit(this.loss.confirms)) return this.#broken();
  }

  #broken(): Promise<never> {
    this.onBroken();
    return new Promise(() => undefined);
  }

  #hit(share: number): boolean {
    return share > 0 && this.#process.chance.hit(share);
  }

  send(message: TransientMessage, onSent?: (refused?: Error) => void): void {
    if (this.#process.isDead) return;
    if (!this.#to.isHeld && this.#to.latency.share === 0) {
      this.#bus.send(message, onSent);
      return;
    }
    onSent?.();
    this.#to.send(() => {
      // The connection may have been lost by now. A real caller would have noticed immediately.
      if (this.#bus.state === 'ready') this.#bus.send(message);
    });
  }

  onReturn(listener: (message: ReturnedMessage) => void): Cancel {
    return this.#bus.onReturn((message) => this.#from.send(() => this.#process.run(() => listener(message))));
  }

  async consume(
    queue: string,
    options: ConsumeOptions,
    onDelivery: (delivery: Delivery) => void,
  ): Promise<Subscription> {
    let made: Subscription | undefined;
    const subscription = await this.#retrying(async () => {
      // If the response to the first try was lost with the connection, the bus has restored that consumer. Cancel it.
      await made?.cancel();
      made = await this.#bus.consume(queue, options, (delivery) => {
        const arrived = this.#arriving(delivery);
        this.#from.send(() => this.#process.run(() => onDelivery(arrived)));
      });
      return made;
    });
    return {
      cancel: () => this.#retrying(() => subscription.cancel()),
      setPrefetch: (prefetch) => this.#retrying(() => subscription.setPrefetch(prefetch)),
    };
  }

  #arriving(delivery: Delivery): Delivery {
    let isSettled = false;
    const settle = (how: 'ack' | 'requeue' | 'reject', why?: 'failed'): 'sent' | 'stale' => {
      if (isSettled || delivery.lost || this.#process.isDead) return 'stale';
      isSettled = true;
      this.#to.send(() => void delivery[how](why));
      return 'sent';
    };
    return {
      message: delivery.message,
      ack: () => settle('ack'),
      requeue: (why) => settle('requeue', why),
      reject: () => settle('reject'),
      lighten: () => delivery.lighten(),
      get lost() {
        return delivery.lost;
      },
    };
  }

  async get(queue: string): Promise<PulledDelivery | undefined> {
    const pulled = await this.#once(() => this.#bus.get(queue));
    return pulled === undefined ? undefined : Object.assign(this.#arriving(pulled), { behind: pulled.behind });
  }

  inspect(queue: string): ReturnType<Bus['inspect']> {
    return this.#once(() => this.#bus.inspect(queue));
  }

  removeQueue(queue: string): Promise<void> {
    return this.#retrying(() => this.#bus.removeQueue(queue));
  }

  close(): Promise<void> {
    return this.#bus.close();
  }

  /** Performs a call, which fails if the connection is lost meanwhile. */
  #once<T>(perform: () => Promise<T>): Promise<T> {
    return this.#call(perform, (_, reject) =>
      reject(BrokerUnavailable('the simulated broker', 'the connection was lost')),
    );
  }

  /** Performs a call, and retries it if the connection is lost meanwhile. */
  #retrying<T>(perform: () => Promise<T>): Promise<T> {
    return this.#call(perform, (again) => again());
  }

  #call<T>(perform: () => Promise<T>, onLost: (again: () => void, reject: (error: Error) => void) => void): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      const begin = (): void => {
        if (this.#process.isDead) return;
        const lost = (): void => this.#process.run(() => onLost(begin, reject));
        this.#open.add(lost);
        const respond = (how: () => void): void =>
          this.#from.send(() =>
            this.#process.run(() => {
              if (this.#open.delete(lost)) how();
            }),
          );
        this.#to.send(() => {
          // This waits until the connection is back.
          perform().then(
            (value) => respond(() => resolve(value)),
            (error) => respond(() => reject(error)),
          );
        });
      };
      begin();
    });
  }
}
