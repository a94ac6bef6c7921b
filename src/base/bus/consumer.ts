// A subscription: one channel and its consumers, restarted when the broker cancels it or the channel is lost.
// States: idle -> consuming; back to idle after a cancel or a lost channel, then retried with backoff.

import type { ConsumeMessage } from 'amqplib';
import { exponentialMs } from '../async/backoff.js';
import type { Cancel, Clock, Random } from '../time/clock.js';
import { causeCode } from './amqp-errors.js';
import { fromAmqp } from './codec.js';
import type { Connection } from './connection.js';
import type { Declarer } from './declarer.js';
import { AmqpDelivery, NoAckDelivery, type SettlementListener } from './delivery.js';
import type { ChannelPool, DeliveryChannel } from './delivery-channel.js';
import { originalOf } from './original.js';
import type { ConsumeOptions, Delivery, Subscription } from './port.js';
import type { QueueSuspensions } from './suspensions.js';
import { consumeUntraced } from './untraced-channel.js';

// Resubscribe backoff: random between 0 and 100, 200, 400, ... 10,000 ms.
const RETRY_BASE_MS = 100;
const RETRY_CAP_MS = 10_000;
// AMQP has 16 bits for the prefetch.
const MAX_PREFETCH = 65_535;

export interface ConsumerContext {
  readonly connection: Connection;
  readonly channels: ChannelPool;
  readonly declarer: Declarer;
  readonly suspensions: QueueSuspensions;
  readonly clock: Clock;
  readonly random: Random;
  readonly onProblem: (where: string, error: unknown) => void;
}

/**
 * One consumer tag. A subscription has several after its prefetch was raised, since the prefetch of a tag cannot be
 * changed.
 */
interface ConsumerTag extends SettlementListener {
  readonly prefetch: number;
  tag: string;
  unsettled: number;
  isRunning: boolean;
}

export class Consumer implements Subscription {
  readonly queue: string;
  readonly #context: ConsumerContext;
  readonly #noAck: boolean;
  readonly #keepsOrder: boolean;
  readonly #foreign: ConsumeOptions['foreign'];
  readonly #onDelivery: (delivery: Delivery) => void;
  #prefetch: number;
  #channel: DeliveryChannel | undefined;
  #tags: ConsumerTag[] = [];
  /** Unsettled deliveries of cancelled consumer tags. They count towards the prefetch until they are settled. */
  #orphaned = 0;
  #isCancelled = false;
  #isAbandoned = false;
  /** What arrived after the subscription was abandoned. */
  readonly #unwanted = new WeakMap<DeliveryChannel, ConsumeMessage[]>();
  #failures = 0;
  #retry: Cancel | undefined;
  /** Serializes starts, prefetch changes and cancels. */
  #tail: Promise<void> = Promise.resolve();

  constructor(
    context: ConsumerContext,
    queue: string,
    options: ConsumeOptions,
    onDelivery: (delivery: Delivery) => void,
  ) {
    this.queue = queue;
    this.#context = context;
    this.#noAck = options.noAck === true;
    this.#keepsOrder = options.keepsOrder ?? options.foreign !== undefined;
    this.#foreign = options.foreign;
    this.#prefetch = options.prefetch;
    this.#onDelivery = onDelivery;
  }

  /** Rejects if the broker does not accept the consumer. */
  start(): Promise<void> {
    return this.#serialized(async () => {
      if (!this.#isCancelled) await this.#context.suspensions.read(this.queue, () => this.#begin());
    });
  }

  /** Resubscribes after a loss, and schedules a retry if that fails. */
  async restart(): Promise<void> {
    this.#retry?.();
    this.#retry = undefined;
    try {
      await this.start();
    } catch (error) {
      // The queue was deleted. If this process declared it, declare it again to receive later messages.
      const isRedeclared = causeCode(error) === 404 && (await this.#redeclare());
      this.#scheduleRestart(isRedeclared ? undefined : error);
    }
  }

  /**
   * Stops permanently without notifying the broker, after a failed start or when the bus closes. Later deliveries are
   * requeued when the channel closes.
   */
  abandon(): void {
    this.#isAbandoned = true;
    this.#isCancelled = true;
    this.#retry?.();
  }

  cancel(): Promise<void> {
    this.#isCancelled = true;
    this.#retry?.();
    return this.#serialized(async () => {
      const channel = this.#channel;
      this.#channel = undefined;
      if (channel === undefined) return;
      channel.onLost = undefined;
      try {
        // A quorum queue without a delivery limit puts a requeued message at its end, but not those of a closed channel.
        if (this.#keepsOrder)
          return await this.#context.connection.rpc('channel.close', this.#context.channels.discard(channel));
        await this.#stop(channel);
        this.#context.channels.release(channel, this.queue);
      } catch (error) {
        // The broker may still deliver. Close the channel once the deliveries in progress are settled.
        this.#isAbandoned = true;
        this.#context.onProblem(this.queue, error);
        this.#context.channels.retire(channel);
      }
    });
  }

  setPrefetch(prefetch: number): Promise<void> {
    return this.#serialized(async () => {
      const channel = this.#channel;
      const isLower = prefetch < this.#prefetch;
      this.#prefetch = prefetch;
      if (this.#noAck || channel === undefined || !channel.isOpen) return;
      try {
        if (isLower) await this.#stop(channel);
        await this.#grow(channel);
      } catch (error) {
        // If the channel is gone, the next one starts with the new prefetch.
        if (channel.isOpen) throw this.#context.connection.errorOf(error);
      }
    });
  }

  async #redeclare(): Promise<boolean> {
    try {
      return !this.#isCancelled && (await this.#context.declarer.redeclare(this.queue));
    } catch {
      return false;
    }
  }

  #serialized(action: () => Promise<void>): Promise<void> {
    const result = this.#tail.then(action);
    this.#tail = result.catch(() => {});
    return result;
  }

  async #begin(): Promise<void> {
    if (this.#isCancelled) return;
    try {
      let channel = this.#channel;
      if (channel === undefined || !channel.isOpen) {
        const taken = await this.#context.channels.take(this.queue);
        taken.onLost = () => this.#lost(taken);
        channel = taken;
        this.#channel = channel;
      }
      await this.#grow(channel);
      this.#failures = 0;
    } catch (error) {
      // Retire the channel: a response after the timeout would leave a duplicate consumer running.
      const channel = this.#channel;
      if (channel !== undefined) {
        this.#forget(channel);
        channel.onLost = undefined;
        this.#context.channels.retire(channel);
      }
      throw this.#context.connection.errorOf(error, channel?.amqp);
    }
  }

  /** Adds a consumer for the spare capacity, so that unsettled deliveries never exceed the current prefetch. */
  async #grow(channel: DeliveryChannel): Promise<void> {
    const { connection, suspensions } = this.#context;
    const spare = Math.min(MAX_PREFETCH, this.#spareCapacity());
    // In AMQP a prefetch of 0 means unlimited.
    if (this.#noAck ? this.#tags.length > 0 : spare <= 0) return;
    const consumer: ConsumerTag = {
      prefetch: spare,
      tag: '',
      unsettled: 0,
      isRunning: true,
      settled: () => {
        consumer.unsettled -= 1;
        if (consumer.isRunning || this.#channel !== channel) return;
        this.#orphaned -= 1;
        this.#capacityChanged(channel);
      },
    };
    // basic.qos applies separately to each consumer that starts after it.
    if (!this.#noAck) {
      const limited = connection.rpc('basic.qos', channel.amqp.prefetch(spare));
      // On a shared channel, another basic.qos must not come between the two calls. If this one fails, so does the next.
      if (channel.isShared) limited.catch(() => {});
      else await limited;
    }
    const receive = (raw: ConsumeMessage | null) => this.#receive(channel, consumer, raw);
    const consuming = consumeUntraced(channel.amqp, this.queue, this.#noAck, receive);
    this.#tags.push(consumer);
    try {
      consumer.tag = (
        await suspensions.subscribing(this.queue, connection.rpc('basic.consume', consuming))
      ).consumerTag;
    } catch (error) {
      this.#tags = this.#tags.filter((other) => other !== consumer);
      // After a timeout the broker may still start the consumer.
      this.#returnUnwanted(
        channel,
        consuming.then(({ consumerTag }) => channel.amqp.cancel(consumerTag)),
      );
      throw error;
    }
  }

  #spareCapacity(): number {
    return this.#tags.reduce((spare, consumer) => spare - consumer.prefetch, this.#prefetch - this.#orphaned);
  }

  /** Adds a consumer only when the spare capacity has doubled, so that n old deliveries cost log n consumers. */
  #capacityChanged(channel: DeliveryChannel): void {
    const granted = this.#tags.reduce((sum, consumer) => sum + consumer.prefetch, 0);
    const spare = this.#spareCapacity();
    if (this.#isCancelled || !channel.isOpen || spare <= 0 || (this.#orphaned > 0 && spare < granted)) return;
    this.#serialized(() => (channel.isOpen && !this.#isCancelled ? this.#grow(channel) : Promise.resolve())).catch(
      (error) => this.#context.onProblem(this.queue, error),
    );
  }

  async #stop(channel: DeliveryChannel): Promise<void> {
    const consumers = this.#tags;
    this.#tags = [];
    if (channel.isOpen) {
      // All cancels are sent at once, so that a timeout leaves no consumer running.
      const cancelling = Promise.all(consumers.map(async ({ tag }) => channel.amqp.cancel(tag)));
      try {
        await this.#context.connection.rpc('basic.cancel', cancelling);
      } catch (error) {
        this.#returnUnwanted(channel, cancelling);
        // On a lost channel there is nothing to cancel.
        if (channel.isOpen) throw this.#context.connection.errorOf(error);
      }
    }
    for (const consumer of consumers) {
      consumer.isRunning = false;
      // The deliveries of a lost channel are back in the queue, and must not count against the next channel.
      if (this.#channel === channel) this.#orphaned += consumer.unsettled;
    }
  }

  /**
   * The channel may stay open for long, for the deliveries of earlier consumers. A message is returned only after the
   * cancel, or it would come straight back. If the channel closes first, the broker returns it.
   */
  #returnUnwanted(channel: DeliveryChannel, cancelled: Promise<unknown>): void {
    cancelled
      .then(() => {
        for (const raw of this.#unwanted.get(channel)?.splice(0) ?? []) channel.amqp.nack(raw, false, true);
      })
      .catch(() => {});
  }

  #receive(channel: DeliveryChannel, consumer: ConsumerTag, raw: ConsumeMessage | null): void {
    if (raw === null) {
      // The queue was deleted, its node is down, or (from RabbitMQ 4.3 on) a delivery was not settled in time.
      if (this.#foreign !== undefined) {
        this.#foreign.onEnd();
        return;
      }
      // Unsettled deliveries on this channel are lost; subscribe again on a new channel.
      this.#forget(channel);
      channel.onLost = undefined;
      this.#context.channels.retire(channel);
      this.#scheduleRestart(undefined);
      return;
    }
    if (this.#isAbandoned) {
      this.#unwanted.getOrInsert(channel, []).push(raw);
      return;
    }
    const plain = fromAmqp(raw, this.queue, this.#context.connection.brokerVersion);
    const message = this.#foreign === undefined ? plain : { ...plain, original: originalOf(raw.properties) };
    let delivery: Delivery;
    if (this.#noAck) delivery = new NoAckDelivery(message, channel);
    else {
      consumer.unsettled += 1;
      delivery = new AmqpDelivery(message, channel, raw.fields.deliveryTag, consumer);
    }
    const failed = (error: unknown) => {
      this.#context.onProblem(this.queue, error);
      delivery.requeue('failed');
    };
    try {
      const result: unknown = this.#onDelivery(delivery);
      if (result instanceof Promise) result.catch(failed);
    } catch (error) {
      // An uncaught exception would close the channel and requeue all of its deliveries in progress.
      failed(error);
    }
  }

  #lost(channel: DeliveryChannel): void {
    if (this.#channel !== channel) return;
    this.#forget(channel);
    if (this.#foreign !== undefined) {
      this.#isCancelled = true;
      this.#foreign.onEnd();
      return;
    }
    // If the connection is lost too, its reconnect restarts this subscription.
    this.#scheduleRestart(undefined);
  }

  #forget(channel: DeliveryChannel): void {
    if (this.#channel !== channel) return;
    this.#channel = undefined;
    this.#tags = [];
    this.#orphaned = 0;
  }

  #scheduleRestart(error: unknown): void {
    const { clock, random, connection, onProblem } = this.#context;
    if (this.#isCancelled || connection.model === undefined) return;
    if (error !== undefined) onProblem(this.queue, error);
    if (this.#retry !== undefined) return;
    const ceiling = exponentialMs(RETRY_BASE_MS, RETRY_CAP_MS, this.#failures);
    this.#failures += 1;
    this.#retry = clock.after(random() * ceiling, () => void this.restart());
  }
}
