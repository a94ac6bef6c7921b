// Gets single messages from queues over a pool of channels, so that a slow get does not block the others.
import { BrokerUnavailable, InvalidConfig } from '../errors/errors.js';
import { amqpCode } from './amqp-errors.js';
import { fromAmqp } from './codec.js';
import type { Connection } from './connection.js';
import type { Declarer } from './declarer.js';
import { AmqpPulledDelivery } from './delivery.js';
import type { ChannelPool, DeliveryChannel } from './delivery-channel.js';
import type { PulledDelivery } from './port.js';
import type { QueueSuspensions } from './suspensions.js';

// AMQP serializes the gets of a channel, so this also limits concurrent gets. Channels are opened on demand.
const MAX_CHANNELS = 32;
// Bounds the memory of an API process, which reads the inboxes of agents that come and go.
const MAX_READABLE = 10_000;

/** A shared channel has deliveries of many queues, so no reader may take it until they are settled. */
const NO_QUEUE = '';

const noop = (): void => {};

interface SharedChannel {
  channel: Promise<DeliveryChannel>;
  busy: number;
}

export class Getter {
  readonly #connection: Connection;
  readonly #declarer: Declarer;
  readonly #channels: ChannelPool;
  readonly #suspensions: QueueSuspensions;
  #shared: SharedChannel[] = [];
  /**
   * Queues already read on this connection. A refusal closes the channel, so the first read of a queue gets its own
   * channel.
   */
  readonly #readable = new Set<string>();

  constructor(connection: Connection, declarer: Declarer, channels: ChannelPool, suspensions: QueueSuspensions) {
    this.#connection = connection;
    this.#declarer = declarer;
    this.#channels = channels;
    this.#suspensions = suspensions;
  }

  /** Rejects with BROKER_UNAVAILABLE and `details.queue` while only this queue is unavailable. */
  async get(queue: string): Promise<PulledDelivery | undefined> {
    if (!(await this.#declarer.findQueue(queue))) {
      throw InvalidConfig(`there is no queue '${queue}' to get messages from`);
    }
    return this.#connection.attempt(() => this.#suspensions.read(queue, () => this.#getNow(queue)));
  }

  /** Starts over after the loss of the main connection. The channels of other connections are still open. */
  lost(): void {
    for (const { channel } of this.#shared.splice(0)) channel.then((open) => this.#channels.retire(open), noop);
    this.#readable.clear();
  }

  /** Returns the channels without a get in progress to the pool. */
  releaseIdle(): void {
    for (const shared of this.#shared.filter(({ busy }) => busy === 0)) {
      this.#drop(shared);
      shared.channel.then((channel) => this.#channels.release(channel, NO_QUEUE), noop);
    }
  }

  async #getNow(queue: string): Promise<PulledDelivery | undefined> {
    // The shared channels may belong to any connection.
    const exclusive = this.#declarer.isInstanceQueue(queue) ? queue : undefined;
    const isShared = exclusive === undefined && this.#readable.has(queue);
    const shared = isShared ? this.#leastBusy() : { channel: this.#channels.take(exclusive), busy: 0 };
    shared.busy += 1;
    let response: ReturnType<DeliveryChannel['amqp']['get']> | undefined;
    try {
      const channel = await shared.channel;
      if (!channel.isOpen) throw BrokerUnavailable(this.#connection.where, 'the channel was closed');
      response = channel.amqp.get(queue);
      const raw = await this.#connection.rpc('basic.get', response);
      const delivery =
        raw === false
          ? undefined
          : new AmqpPulledDelivery(
              fromAmqp(raw, queue, this.#connection.brokerVersion),
              channel,
              raw.fields.deliveryTag,
              raw.fields.messageCount,
            );
      if (!isShared) {
        if (this.#readable.size >= MAX_READABLE) this.#readable.clear();
        this.#readable.add(queue);
        this.#channels.release(channel, queue);
      }
      return delivery;
    } catch (error) {
      this.#readable.delete(queue);
      // A late response must not be mistaken for the next. Close the channel once its other deliveries are settled.
      this.#drop(shared);
      const channel = await shared.channel.catch(() => undefined);
      response?.then((late) => late && channel?.amqp.nack(late, false, true)).catch(() => {});
      if (amqpCode(error) === 404) this.#declarer.forgetQueue(queue);
      shared.channel.then((channel) => this.#channels.retire(channel)).catch(() => {});
      throw this.#connection.errorOf(error, channel?.amqp);
    } finally {
      shared.busy -= 1;
    }
  }

  #leastBusy(): SharedChannel {
    let least: SharedChannel | undefined;
    for (const shared of this.#shared) {
      if (least === undefined || shared.busy < least.busy) least = shared;
    }
    if (least !== undefined && (least.busy === 0 || this.#shared.length >= MAX_CHANNELS)) return least;
    const shared: SharedChannel = { channel: this.#channels.take(), busy: 0 };
    shared.channel.then(
      (channel) => {
        channel.onLost = () => this.#drop(shared);
      },
      () => this.#drop(shared),
    );
    this.#shared.push(shared);
    return shared;
  }

  #drop(shared: SharedChannel): void {
    this.#shared = this.#shared.filter((other) => other !== shared);
  }
}
