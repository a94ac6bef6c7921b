// Unconfirmed sending of transient messages: requests and Muster's own events.
//
// The broker refuses a message by closing the channel, which loses the messages sent after it. So a message that is
// larger than any accepted so far, or is the first to its exchange, holds back the others until the broker has read it.
import type { Channel } from 'amqplib';
import { BrokerRefused, BrokerUnavailable, Closed, InvalidInput, MessageRefused, Throttled } from '../errors/errors.js';
import type { Cancel } from '../time/clock.js';
import type { AcceptedMessages } from './accepted-messages.js';
import { type PublishFault, publishFault, reason } from './amqp-errors.js';
import { checkMessage, toOptions } from './codec.js';
import type { Connection } from './connection.js';
import type { Declarer } from './declarer.js';
import type { ReturnedMessage, TransientMessage } from './port.js';
import { unsentBytes } from './socket.js';

// Maximum bytes buffered for the socket. Buffering more does not help a slow broker.
const MAX_UNSENT_BYTES = 16 * 1024 * 1024;

/** Called once: without an error if the message was sent, otherwise with the reason. */
type SentCallback = ((refused?: Error) => void) | undefined;

export class Sender {
  readonly #connection: Connection;
  readonly #declarer: Declarer;
  readonly #acceptance: AcceptedMessages;
  readonly #maxPayloadBytes: number;
  readonly #listeners = new Set<(message: ReturnedMessage) => void>();
  #channel: Channel | undefined;
  #opening: Promise<void> | undefined;
  /** Why the last channel was closed, if a message was the reason. */
  #closedBy: { readonly fault: PublishFault; readonly error: Error } | undefined;
  /**
   * Exchanges that have accepted a message on this channel. A write to any other may be denied, which onSent must
   * report.
   */
  readonly #writable = new Set<string>();
  /** Messages held back behind one that the broker may refuse. Undefined if there is no such message. */
  #held: { readonly message: TransientMessage; readonly onSent: SentCallback }[] | undefined;
  #heldBytes = 0;
  /** Sends in progress, which flush() waits for. */
  readonly #inProgress = new Set<Promise<void>>();

  constructor(connection: Connection, declarer: Declarer, acceptance: AcceptedMessages, maxPayloadBytes: number) {
    this.#connection = connection;
    this.#declarer = declarer;
    this.#acceptance = acceptance;
    this.#maxPayloadBytes = maxPayloadBytes;
  }

  send(message: TransientMessage, onSent?: SentCallback): void {
    checkMessage(message, this.#maxPayloadBytes);
    const refusal = this.#acceptance.refusalOf(message);
    if (refusal !== undefined) throw refusal;
    const { state, why, where, model } = this.#connection;
    if (state === 'closed') throw Closed('The bus');
    if (state === 'blocked') throw Throttled(`it is blocked: ${why}`);
    if (this.#channel === undefined || model === undefined) throw BrokerUnavailable(where, why || 'not connected');
    if (unsentBytes(model) + this.#heldBytes > MAX_UNSENT_BYTES) throw Throttled('it reads too slowly');
    if (this.#held !== undefined) {
      this.#held.push({ message, onSent });
      this.#heldBytes += message.body.length;
    } else if (!this.#declarer.knowsExchange(message.exchange)) {
      this.#track(this.#findThenSend(message, onSent));
    } else if (
      this.#acceptance.isKnownAccepted(message.body.length) &&
      (onSent === undefined || this.#writable.has(message.exchange))
    ) {
      this.#publish(this.#channel, message);
      onSent?.();
    } else {
      this.#publish(this.#channel, message);
      this.#track(this.#watch(this.#channel, message, onSent));
    }
  }

  #track(work: Promise<void>): void {
    this.#inProgress.add(work);
    void work.finally(() => this.#inProgress.delete(work));
  }

  get hasUnwritten(): boolean {
    return this.#inProgress.size > 0;
  }

  /** Resolves once every message given to send() is sent or has failed. */
  async flush(): Promise<void> {
    while (this.#inProgress.size > 0) await Promise.all(this.#inProgress);
  }

  /** Waits until the broker has read a message that it may refuse. */
  async #watch(channel: Channel, message: TransientMessage, onSent: SentCallback): Promise<void> {
    this.#held = [];
    this.#closedBy = undefined;
    let refused: Error | undefined;
    try {
      // This call is a no-op. The broker reads a channel in order, so its response proves that the message was
      // accepted.
      await this.#connection.rpc('basic.qos', channel.prefetch(0));
      this.#acceptance.accepted(message.body.length);
      this.#writable.add(message.exchange);
    } catch {
      refused = await this.#refusal(message).catch((error) => error as Error);
    }
    const held = this.#held;
    this.#held = undefined;
    this.#heldBytes = 0;
    onSent?.(refused);
    for (const next of held) {
      try {
        this.send(next.message, next.onSent);
      } catch (error) {
        next.onSent?.(error as Error);
      }
    }
  }

  /**
   * The error if this message caused the channel to close. Otherwise undefined, and it is unknown whether the message
   * arrived.
   */
  async #refusal(message: TransientMessage): Promise<Error | undefined> {
    if (this.#closedBy === undefined) return undefined;
    const { fault, error } = this.#closedBy;
    const cause = { cause: error };
    // Wait for the new channel.
    await this.#opening;
    switch (fault.kind) {
      case 'exchange':
        if (fault.exchange !== message.exchange) return undefined;
        if (fault.code === 403) return BrokerRefused(this.#connection.where, reason(error), cause);
        if (message.mandatory === true) this.#returned(message);
        return undefined;
      case 'user':
        // The broker refused the message for its user_id. Resend it with the name from the broker's error.
        if (this.#channel !== undefined) this.#publish(this.#channel, message);
        return undefined;
      default:
        return (
          this.#acceptance.refusalOf(message) ??
          MessageRefused(`the message for '${message.routingKey}'`, reason(error), cause)
        );
    }
  }

  onReturn(listener: (message: ReturnedMessage) => void): Cancel {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  async restore(): Promise<void> {
    const channel = await this.#connection.openChannel('plain');
    channel.on('return', ({ fields, properties }) => {
      const { messageId, type } = properties as { messageId?: string; type?: string };
      this.#returned({ exchange: fields.exchange, routingKey: fields.routingKey, messageId, type });
    });
    channel.on('error', (error) => {
      const fault = publishFault(error);
      if (fault === undefined) return;
      this.#closedBy = { fault, error };
      if (fault.kind === 'exchange' && fault.code === 404) this.#declarer.forgetExchange(fault.exchange);
      if (fault.kind === 'size') this.#acceptance.setLimit(fault.maxBytes);
      if (fault.kind === 'user') this.#acceptance.userId = fault.loggedIn;
    });
    channel.on('close', () => this.#lost(channel));
    this.#writable.clear();
    this.#channel = channel;
  }

  /** Called when the connection can be used again. */
  resume(): void {
    if (this.#channel === undefined && this.#connection.state === 'ready')
      this.#opening = this.restore().catch(() => {});
  }

  #publish(channel: Channel, message: TransientMessage): void {
    const options = toOptions(message, message.mandatory === true, message.persistent === true, {
      userId: this.#acceptance.userId,
    });
    try {
      channel.publish(message.exchange, message.routingKey, message.body, options);
    } catch (error) {
      const why = reason(error);
      if (error instanceof Error && error.name === 'IllegalOperationError') {
        throw BrokerUnavailable(this.#connection.where, why, { cause: error });
      }
      throw InvalidInput('The message', why, { cause: error });
    }
  }

  /** Looks up the exchange first: the broker closes the channel if it does not exist. */
  async #findThenSend(message: TransientMessage, onSent: SentCallback): Promise<void> {
    try {
      if (await this.#declarer.findExchange(message.exchange)) return this.send(message, onSent);
    } catch (error) {
      if (onSent !== undefined) return onSent(error as Error);
      // Drop the message, as if it were unroutable.
    }
    if (message.mandatory === true) this.#returned(message);
    onSent?.();
  }

  #returned(message: ReturnedMessage): void {
    for (const listener of this.#listeners) listener(message);
  }

  #lost(channel: Channel): void {
    if (this.#channel !== channel) return;
    // Whether its messages arrived is unknown. Callers that wait for a reply have a timeout.
    this.#channel = undefined;
    this.resume();
  }
}
