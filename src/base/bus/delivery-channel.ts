// A channel that receives deliveries. It tracks their tags and coalesces acks: one `ack(multiple)` covers the oldest
// run of settled deliveries, and those behind an unsettled delivery are acked individually.
import type { Channel, Message } from 'amqplib';
import { type Clock, sleep } from '../time/clock.js';
import type { ChannelSupply } from './channel-supply.js';

export class DeliveryChannel {
  readonly amqp: Channel;
  /** Other instances receive deliveries on `amqp` too, so this one may neither close it nor ack several at once. */
  readonly isShared: boolean;
  readonly #clock: Clock;
  /**
   * False once the channel closes. Its delivery tags are then invalid, and identify other messages on the next channel.
   */
  isOpen = true;
  /** When acks were last sent. */
  flushedAt = Number.NEGATIVE_INFINITY;
  /** Called when the channel is lost. */
  onLost: (() => void) | undefined;
  /** Called when the last unsettled delivery is settled. */
  onIdle: (() => void) | undefined;
  // Tags grow, so the first one is the oldest.
  readonly #unsettled = new Set<number>();
  #acked: number[] = [];
  #scheduled = false;
  readonly #flushLater = () => {
    this.#scheduled = false;
    this.flush();
  };
  readonly #onClose = () => {
    this.isOpen = false;
    this.onLost?.();
  };

  constructor(amqp: Channel, clock: Clock, isShared = false) {
    this.amqp = amqp;
    this.isShared = isShared;
    this.#clock = clock;
    amqp.on('close', this.#onClose);
  }

  /** Leaves a shared channel open for its other users. */
  detach(): void {
    this.amqp.off('close', this.#onClose);
  }

  get unsettled(): number {
    return this.#unsettled.size;
  }

  arrived(tag: number): void {
    this.#unsettled.add(tag);
  }

  ack(tag: number): void {
    this.#unsettled.delete(tag);
    this.#acked.push(tag);
    if (!this.#scheduled) {
      this.#scheduled = true;
      setImmediate(this.#flushLater);
    }
    if (this.#unsettled.size === 0) this.onIdle?.();
  }

  /** The broker moves the message to the queue's dead-letter exchange. */
  reject(tag: number): void {
    this.#unsettled.delete(tag);
    this.amqp.nack(tagged(tag), false, false);
    if (this.#unsettled.size === 0) this.onIdle?.();
  }

  requeue(tag: number): void {
    this.#unsettled.delete(tag);
    // nack instead of reject: from RabbitMQ 4.3 on, a nack does not count towards the delivery limit.
    this.amqp.nack(tagged(tag), false, true);
    if (this.#unsettled.size === 0) this.onIdle?.();
  }

  /** Like requeue(), but counts towards the delivery limit, so that a poison message does not circulate forever. */
  failed(tag: number): void {
    this.#unsettled.delete(tag);
    this.amqp.reject(tagged(tag), true);
    if (this.#unsettled.size === 0) this.onIdle?.();
  }

  flush(): void {
    const acked = this.#acked;
    if (acked.length === 0) return;
    this.#acked = [];
    if (!this.isOpen) return;
    this.flushedAt = this.#clock.monotonic();
    const oldest: number = this.#unsettled.values().next().value ?? Number.POSITIVE_INFINITY;
    let last = 0;
    let covered = 0;
    for (const tag of acked) {
      if (tag > oldest || this.isShared) this.amqp.ack(tagged(tag), false);
      else {
        covered += 1;
        if (tag > last) last = tag;
      }
    }
    // The broker closes the channel if this exact tag is not unsettled there.
    if (covered > 0) this.amqp.ack(tagged(last), covered > 1);
  }
}

function tagged(deliveryTag: number): Message {
  return { fields: { deliveryTag } } as Message;
}

// An agent watches four queues for each capability, each on its own channel. Reopening a channel costs three times as
// much as the watch.
const MAX_IDLE = 128;
// How long to wait for acks to commit before closing. The broker buffers a channel's acks for a quorum queue while 32
// others are being committed, and drops that buffer when the channel closes.
const ACK_MS = 50;

/** The channels that receive deliveries. They are reused, since an idle agent resubscribes after each pause. */
export class ChannelPool {
  readonly #supply: ChannelSupply;
  readonly #isExclusive: (queue: string) => boolean;
  readonly #clock: Clock;
  #idle: DeliveryChannel[] = [];
  /**
   * By queue: the released channels that have unsettled deliveries. Only that queue may use them, since the failure of
   * another would close them. Without reuse, each long task could occupy a channel.
   */
  readonly #settling = new Map<string, Set<DeliveryChannel>>();
  readonly #all = new Set<DeliveryChannel>();
  /** The reserved channel that readers of exclusive queues share while the main connection has no other. */
  #reserved: Promise<Channel> | undefined;

  /** `isExclusive`: whether only the main connection may read a queue. */
  constructor(supply: ChannelSupply, isExclusive: (queue: string) => boolean, clock: Clock) {
    this.#supply = supply;
    this.#isExclusive = isExclusive;
    this.#clock = clock;
  }

  /** `queue`: the only queue that the caller will read. It must be given for an exclusive queue. */
  async take(queue?: string): Promise<DeliveryChannel> {
    const [settling] = (queue !== undefined && this.#settling.get(queue)) || [];
    if (settling !== undefined) {
      this.#stopSettling(settling, queue!);
      return settling;
    }
    const supply = this.#supply;
    const isExclusive = queue !== undefined && this.#isExclusive(queue);
    // The main connection comes first, so that extra connections become unused.
    const onMain = this.#idle.findLastIndex(({ amqp }) => supply.main.owns(amqp));
    const mayUseExtra = !isExclusive && onMain < 0 && this.#idle.length > 0 && !supply.hasRoomOnMain;
    const [idle] = onMain >= 0 || mayUseExtra ? this.#idle.splice(onMain, 1) : [];
    if (idle?.isOpen) return idle;
    if (isExclusive && !supply.hasRoomOnMain) {
      const share = new DeliveryChannel(await this.#openReserved(), this.#clock, true);
      this.#all.add(share);
      return share;
    }
    const channel = new DeliveryChannel(await supply.open(), this.#clock);
    this.#all.add(channel);
    channel.amqp.on('close', () => {
      this.#all.delete(channel);
      this.#idle = this.#idle.filter((other) => other.isOpen);
    });
    return channel;
  }

  #openReserved(): Promise<Channel> {
    if (this.#reserved !== undefined) return this.#reserved;
    const forget = (): void => {
      this.#reserved = undefined;
      for (const channel of this.#all) if (channel.isShared) this.#all.delete(channel);
    };
    this.#reserved = this.#supply.main.openChannel('plain');
    // Each of its users listens for its end.
    this.#reserved.then((channel) => channel.setMaxListeners(0).on('close', forget), forget);
    return this.#reserved;
  }

  /** Closes the idle channels, except those whose last acks may not be committed yet. */
  closeIdle(): void {
    const idle = this.#idle;
    this.#idle = [];
    for (const channel of idle) {
      channel.flush();
      if (channel.flushedAt + ACK_MS > this.#clock.monotonic()) this.#idle.push(channel);
      else this.retire(channel);
    }
  }

  /** Returns a channel that was used for `queue`. Other queues may use it once all its deliveries are settled. */
  release(channel: DeliveryChannel, queue: string): void {
    this.#stopSettling(channel, queue);
    if (!channel.isOpen) return;
    if (channel.unsettled > 0) {
      this.#settling.set(queue, (this.#settling.get(queue) ?? new Set()).add(channel));
      channel.onIdle = () => this.release(channel, queue);
      channel.onLost = channel.onIdle;
      return;
    }
    if (this.#idle.length < MAX_IDLE && !channel.isShared) this.#idle.push(channel);
    else this.retire(channel);
  }

  #stopSettling(channel: DeliveryChannel, queue: string): void {
    channel.onIdle = undefined;
    channel.onLost = undefined;
    const channels = this.#settling.get(queue);
    if (channels?.delete(channel) === true && channels.size === 0) this.#settling.delete(queue);
  }

  /** Closes a channel once all its deliveries are settled. */
  retire(channel: DeliveryChannel): void {
    if (channel.unsettled > 0) channel.onIdle = () => this.retire(channel);
    else this.#close(channel).catch(() => {});
  }

  /** Closes a channel without waiting for its unsettled deliveries, which the broker then takes back. */
  async discard(channel: DeliveryChannel): Promise<void> {
    channel.flush();
    const rest = channel.flushedAt + ACK_MS - this.#clock.monotonic();
    if (rest > 0) await sleep(this.#clock, rest);
    await this.#close(channel);
  }

  /** Sends all acks, and waits until the broker has read them. */
  async close(): Promise<void> {
    const now = this.#clock.monotonic();
    let rest = 0;
    for (const channel of this.#all) {
      channel.flush();
      rest = Math.max(rest, channel.flushedAt + ACK_MS - now);
    }
    if (rest > 0) await sleep(this.#clock, rest);
    await Promise.all([...this.#all].map((channel) => this.#close(channel).catch(() => {})));
  }

  async #close(channel: DeliveryChannel): Promise<void> {
    channel.flush();
    if (!channel.isOpen) return;
    // From here on amqplib throws on any send. The broker redelivers the unsettled messages.
    channel.isOpen = false;
    if (channel.isShared) {
      channel.detach();
      this.#all.delete(channel);
      return;
    }
    await channel.amqp.close();
  }
}
