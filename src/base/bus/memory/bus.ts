// A process's connection to the in-memory broker. Losing it has the same effects as with RabbitMQ.
// States: ready <-> blocked; cut -> connecting -> ready; closed or killed -> closed.

import { AsyncLocalStorage } from 'node:async_hooks';
import { turnIfBusy } from '../../async/event-loop.js';
import { BrokerUnavailable, Closed, PublishNacked, Throttled, Unroutable } from '../../errors/errors.js';
import { type Cancel, systemClock } from '../../time/clock.js';
import { checkMessage, ownHeaders } from '../codec.js';
import type {
  Bus,
  BusState,
  ConsumeOptions,
  Delivery,
  Link,
  OutgoingMessage,
  PulledDelivery,
  ReturnedMessage,
  Subscription,
  Topology,
  TransientMessage,
} from '../port.js';
import { type Consumption, deliver, isConnected, type MemoryConnection } from './connection.js';
import type { MemoryQueue, Stored } from './queue.js';
import type { MemoryServer, Routed } from './server.js';

const PUBLISH_TIMEOUT_MS = 10_000;

export class MemoryBus implements Bus {
  state: BusState = 'ready';
  readonly name: string;
  readonly isAnonymous = true;
  /** True after disconnect(): the connection is not restored automatically. */
  isDisconnected = false;
  readonly #broker: MemoryServer;
  /**
   * Deliveries run in the async context in which the connection was opened, as those of a socket do, and never in that
   * of the sender.
   */
  readonly #inOwnContext = AsyncLocalStorage.snapshot();
  readonly #listeners = new Set<(state: BusState, why?: string) => void>();
  readonly #returns = new Set<(message: ReturnedMessage) => void>();
  readonly #consumptions = new Set<Consumption>();
  /** Keyed by JSON, so that a topology declared twice is stored once. */
  #declared = new Map<string, Topology>();
  /** Each delivery references the connection it arrived on, and becomes stale after a reconnect. */
  #connection: MemoryConnection = { isOpen: true, unsettled: new Set() };
  #waiting: (() => void)[] = [];

  constructor(broker: MemoryServer, name: string) {
    this.#broker = broker;
    this.name = name;
    if (broker.blockedBy !== undefined) this.state = 'blocked';
  }

  onState(listener: (state: BusState, why?: string) => void): Cancel {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  async declare(topology: Topology, how?: 'once'): Promise<void> {
    while (!isConnected(this.state)) await this.#connected();
    this.#broker.declare(topology, this);
    if (how !== 'once') this.#declared.set(JSON.stringify(topology), topology);
  }

  forget(topology: Topology): void {
    this.#declared.delete(JSON.stringify(topology));
  }

  async unbind(bindings: Topology['bindings'], taps: Topology['taps'] = []): Promise<void> {
    while (!isConnected(this.state)) await this.#connected();
    const isGone = (one: Topology['bindings'][number]): boolean =>
      bindings.some(
        ({ exchange, queue, routingKey }) =>
          one.exchange === exchange && one.queue === queue && one.routingKey === routingKey,
      );
    this.#keepOnly(
      () => true,
      (binding) => !isGone(binding),
    );
    this.#broker.unbind(bindings, taps);
  }

  async unlink(link: Link): Promise<void> {
    while (!isConnected(this.state)) await this.#connected();
    this.#broker.unlink(link);
  }

  #keepOnly(
    queues: (queue: Topology['queues'][number]) => boolean,
    bindings: (binding: Topology['bindings'][number]) => boolean,
  ): void {
    const declared = [...this.#declared.values()].map((topology) => ({
      ...topology,
      queues: topology.queues.filter(queues),
      bindings: topology.bindings.filter(bindings),
      ...(topology.taps && { taps: topology.taps.filter(bindings) }),
    }));
    this.#declared = new Map(declared.map((topology) => [JSON.stringify(topology), topology]));
  }

  async publish(message: OutgoingMessage): Promise<void> {
    if (this.state === 'closed') throw Closed('The bus');
    checkMessage(message, this.#broker.maxPayloadBytes);
    while (this.state !== 'ready') await this.#ready();
    const routed = this.#route(message);
    const turn = this.#broker.clock === systemClock ? turnIfBusy() : undefined;
    if (turn !== undefined) await turn;
    if (routed === 'unroutable') throw Unroutable(message.exchange, message.routingKey);
    if (routed === 'refused') throw PublishNacked(message.exchange);
  }

  send(message: TransientMessage, onSent?: (refused?: Error) => void): void {
    checkMessage(message, this.#broker.maxPayloadBytes);
    if (this.state === 'closed') throw Closed('The bus');
    if (this.state === 'blocked') throw Throttled(`it is blocked: ${this.#broker.blockedBy}`);
    if (this.state === 'connecting') throw BrokerUnavailable('memory', 'the connection was cut');
    if (this.#route(message) === 'unroutable' && message.mandatory === true)
      this.#broker.clock.after(0, () => {
        for (const listener of this.#returns) listener(message);
      });
    onSent?.();
  }

  onReturn(listener: (message: ReturnedMessage) => void): Cancel {
    this.#returns.add(listener);
    return () => void this.#returns.delete(listener);
  }

  async consume(
    queueName: string,
    options: ConsumeOptions,
    onDelivery: (delivery: Delivery) => void,
  ): Promise<Subscription> {
    while (!isConnected(this.state)) await this.#connected();
    this.#redeclare(queueName);
    const queue = this.#broker.findQueue(queueName, this, 'consume');
    let { prefetch } = options;
    let grant = {};
    const consumption: Consumption = {
      queueName,
      get grant() {
        return prefetch > 0 || options.noAck === true ? grant : undefined;
      },
      queue: undefined,
      isCancelled: false,
      hasReturned: false,
      unsettled: 0,
      hasCapacity: () => options.noAck === true || consumption.unsettled < prefetch,
      take: (stored) => {
        const delivery = this.#deliver(consumption.queue!, stored, { by: consumption, noAck: options.noAck === true });
        try {
          const result: unknown = this.#inOwnContext(onDelivery, delivery);
          if (result instanceof Promise) result.catch(() => delivery.requeue('failed'));
        } catch {
          delivery.requeue('failed');
        }
      },
    };
    this.#consumptions.add(consumption);
    this.#attach(consumption, queue);
    return {
      cancel: async () => {
        consumption.isCancelled = true;
        this.#consumptions.delete(consumption);
        this.#detach(consumption);
        if (options.keepsOrder === true) this.#returnAll(consumption, grant);
      },
      setPrefetch: async (count) => {
        // As on RabbitMQ, a lower prefetch starts a new consumer. The old one remains until its messages are settled.
        if (count < prefetch) grant = {};
        prefetch = count;
        this.#broker.serveSoon();
      },
    };
  }

  async get(queueName: string): Promise<PulledDelivery | undefined> {
    while (!isConnected(this.state)) await this.#connected();
    this.#redeclare(queueName);
    const queue = this.#broker.findQueue(queueName, this, 'get messages from');
    queue.used();
    const stored = queue.next();
    return stored === undefined ? undefined : Object.assign(this.#deliver(queue, stored), { behind: queue.size });
  }

  async inspect(queueName: string): Promise<{ messages: number; consumers: number } | undefined> {
    while (!isConnected(this.state)) await this.#connected();
    if (!this.#broker.hasQueue(queueName)) return undefined;
    const queue = this.#broker.findQueue(queueName, this, 'inspect');
    return { messages: queue.size, consumers: this.#broker.consumersOf(queue) };
  }

  hasMessageWithout(queue: string, header: string): boolean {
    const messages = [...this.#broker.messagesIn(queue), ...this.#broker.unsettledIn(queue)];
    return messages.some(({ headers }) => headers?.[header] === undefined);
  }

  async removeQueue(queueName: string): Promise<void> {
    while (!isConnected(this.state)) await this.#connected();
    this.#keepOnly(
      (queue) => queue.name !== queueName,
      (binding) => binding.queue !== queueName,
    );
    this.#broker.removeQueue(queueName);
  }

  async close(): Promise<void> {
    this.die();
  }

  // ------------------------------------------------------------ for the broker

  die(): void {
    if (this.state === 'closed') return;
    this.#setState('closed');
    this.#drop();
    this.#consumptions.clear();
    this.#broker.leave(this);
  }

  lose(why: string): void {
    if (this.state === 'closed') return;
    this.#setState('connecting', why);
    this.#drop();
    this.#broker.clock.after(0, () => this.reconnect());
  }

  get unsettled(): MemoryConnection['unsettled'] {
    return this.#connection.unsettled;
  }

  brokerBlocks(why: string): void {
    if (this.state === 'ready') this.#setState('blocked', why);
  }

  brokerUnblocks(): void {
    if (this.state === 'blocked') this.#setState('ready');
  }

  queueRemoved(queue: MemoryQueue): void {
    for (const consumption of this.#consumptions) {
      if (consumption.queue !== queue) continue;
      consumption.queue = undefined;
      if (this.state !== 'closed') this.#broker.clock.after(0, () => this.#redeclare(queue.spec.name));
    }
    for (const held of this.#connection.unsettled) {
      if (held.queue === queue) this.#connection.unsettled.delete(held);
    }
  }

  /** Declares a removed queue again if this process declared it. */
  #redeclare(name: string): void {
    if (this.state === 'closed' || this.state === 'connecting' || this.#broker.hasQueue(name)) return;
    const own = (item: { queue?: string; name?: string }) => (item.queue ?? item.name) === name;
    for (const { queues, bindings } of this.#declared.values()) {
      this.#broker.declare({ exchanges: [], queues: queues.filter(own), bindings: bindings.filter(own) }, this);
    }
  }

  queueDeclared(queue: MemoryQueue): void {
    if (this.state === 'connecting' || this.state === 'closed') return;
    for (const consumption of this.#consumptions) {
      if (consumption.queueName === queue.spec.name) this.#attach(consumption, queue);
    }
  }

  #route(message: OutgoingMessage): Routed {
    const { persistent, headers, ...properties } = message;
    const stored = {
      ...properties,
      contentType: message.contentType ?? 'application/json',
      headers: ownHeaders(headers) ?? {},
    };
    return this.#broker.route(stored);
  }

  #attach(consumption: Consumption, queue: MemoryQueue): void {
    if (consumption.queue === queue || consumption.isCancelled) return;
    consumption.queue = queue;
    queue.consumers.push(consumption);
    queue.used();
    this.#broker.serveSoon();
  }

  #detach(consumption: Consumption): void {
    const takers = consumption.queue?.consumers;
    const at = takers?.indexOf(consumption) ?? -1;
    if (at >= 0) takers!.splice(at, 1);
    consumption.queue?.used();
    // A standby may now be the single active consumer.
    if (takers?.length) this.#broker.serveSoon();
    consumption.queue = undefined;
  }

  #returnAll(consumption: Consumption, grant: object): void {
    consumption.hasReturned = true;
    const { unsettled } = this.#connection;
    for (const held of unsettled)
      if (held.grant === grant && unsettled.delete(held)) held.queue.requeue(held.stored, 'failed');
    this.#broker.serveSoon();
  }

  #deliver(queue: MemoryQueue, stored: Stored, how?: { by: Consumption; noAck: boolean }): Delivery {
    return deliver(this.#connection, queue, stored, () => this.#broker.serveSoon(), how);
  }

  /** The connection is lost: removes its consumers and instance queues, and requeues its unsettled deliveries. */
  #drop(): void {
    const connection = this.#connection;
    connection.isOpen = false;
    for (const consumption of this.#consumptions) {
      this.#detach(consumption);
      consumption.unsettled = 0;
    }
    this.#broker.removeQueuesOf(this);
    for (const { queue, stored } of connection.unsettled) queue.requeue(stored, 'failed');
    connection.unsettled.clear();
    this.#broker.serveSoon();
  }

  reconnect(): void {
    if (this.state !== 'connecting' || this.isDisconnected) return;
    this.#connection = { isOpen: true, unsettled: new Set() };
    for (const topology of this.#declared.values()) this.#broker.declare(topology, this);
    for (const consumption of this.#consumptions) {
      if (!this.#broker.hasQueue(consumption.queueName)) continue;
      this.#attach(consumption, this.#broker.findQueue(consumption.queueName, this, 'consume'));
    }
    const why = this.#broker.blockedBy;
    this.#setState(why === undefined ? 'ready' : 'blocked', why);
  }

  #setState(state: BusState, why?: string): void {
    this.state = state;
    for (const resume of this.#waiting.splice(0)) resume();
    for (const listener of [...this.#listeners]) listener(state, why);
  }

  async #connected(): Promise<void> {
    if (this.state === 'closed') throw Closed('The bus');
    await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  /** Waits for the connection, up to the publish timeout. */
  async #ready(): Promise<void> {
    let timedOut = false;
    const cancel = this.#broker.clock.after(PUBLISH_TIMEOUT_MS, () => {
      timedOut = true;
      for (const resume of this.#waiting.splice(0)) resume();
    });
    while (this.state !== 'ready' && this.state !== 'closed' && !timedOut) {
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
    cancel();
    if (this.state === 'closed') throw Closed('The bus');
    if (this.state === 'blocked') throw Throttled(`it is blocked: ${this.#broker.blockedBy}`);
    if (this.state === 'connecting') throw BrokerUnavailable('memory', 'the connection was cut');
  }
}
