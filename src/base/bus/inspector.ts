// Reads the state of queues with passive declarations. AMQP serializes the calls of a channel, and a missing queue
// closes it, so each inspection in progress has its own channel. These channels never carry deliveries.
import type { Channel } from 'amqplib';
import type { Clock } from '../time/clock.js';
import { amqpCode } from './amqp-errors.js';
import type { ChannelSupply } from './channel-supply.js';
import type { Connection } from './connection.js';
import type { QueueState } from './port.js';

const MAX_RUNNING = 16;
/** This many unanswered inspections do not count as running, so that they do not delay those of healthy queues. */
const MAX_OVERDUE = 64;
/**
 * RabbitMQ reports a quorum queue as empty and unused if it does not respond for this long. Such a result is rechecked.
 */
const SLOW_MS = 250;
const MAX_TRIES = 5;

export class Inspector {
  readonly #connection: Connection;
  readonly #supply: ChannelSupply;
  readonly #clock: Clock;
  readonly #idle = new Set<Channel>();
  /** The inspections that wait for a channel, oldest first. */
  readonly #waiting = new Set<() => void>();
  #running = 0;
  #overdue = 0;

  constructor(supply: ChannelSupply, clock: Clock) {
    this.#connection = supply.main;
    this.#supply = supply;
    this.#clock = clock;
  }

  /** undefined if the queue does not exist. */
  async inspect(queue: string): Promise<QueueState | undefined> {
    for (let tries = 1; ; tries++) {
      const { state, ms } = await this.#connection.attempt(() => this.#inTurn(() => this.#read(queue)));
      const isUnsure = state?.messages === 0 && state.consumers === 0 && ms >= SLOW_MS;
      if (!isUnsure || tries === MAX_TRIES) return state;
    }
  }

  closeIdle(): void {
    for (const channel of this.#idle) channel.close().catch(() => {});
    this.#idle.clear();
  }

  async #inTurn<T>(action: () => Promise<T>): Promise<T> {
    if (this.#running < MAX_RUNNING) this.#running += 1;
    else await new Promise<void>((resolve) => this.#waiting.add(resolve));
    let isOverdue = false;
    const cancel = this.#clock.after(SLOW_MS, () => {
      if (this.#overdue === MAX_OVERDUE) return;
      isOverdue = true;
      this.#overdue += 1;
      this.#endTurn();
    });
    try {
      return await action();
    } finally {
      cancel();
      if (isOverdue) this.#overdue -= 1;
      else this.#endTurn();
    }
  }

  #endTurn(): void {
    const next = takeFirst(this.#waiting);
    if (next === undefined) this.#running -= 1;
    else next();
  }

  async #read(queue: string): Promise<{ state: QueueState | undefined; ms: number }> {
    const channel = takeFirst(this.#idle) ?? (await this.#open());
    const since = this.#clock.monotonic();
    try {
      const { messageCount, consumerCount } = await this.#connection.rpc('queue.declare', channel.checkQueue(queue));
      if (this.#idle.size < MAX_RUNNING) this.#idle.add(channel);
      else channel.close().catch(() => {});
      return { state: { messages: messageCount, consumers: consumerCount }, ms: this.#clock.monotonic() - since };
    } catch (error) {
      // A response may still arrive after a timeout, and must not be mistaken for that of the next call.
      channel.close().catch(() => {});
      if (amqpCode(error) === 404) return { state: undefined, ms: 0 };
      throw this.#connection.errorOf(error, channel);
    }
  }

  async #open(): Promise<Channel> {
    const channel = await this.#supply.open();
    channel.on('close', () => this.#idle.delete(channel));
    return channel;
  }
}

function takeFirst<T>(set: Set<T>): T | undefined {
  const [first] = set;
  if (first !== undefined) set.delete(first);
  return first;
}
