// Confirmed publishing. A publish resolves when the broker confirms that a queue has the message, and is retried after
// a lost connection or a stalled channel.
// States: waiting -> in flight -> confirmed | returned; back to waiting after a nack or a lost channel.
//
// Invariant: a queue that confirms nothing cannot stop the publisher. Its messages give up their slots in the window,
// and its channel is replaced once one of them has timed out.

import type { ConfirmChannel, Message } from 'amqplib';
import { exponentialMs } from '../async/backoff.js';
import { InFlightMap } from '../async/in-flight-map.js';
import { within } from '../async/within.js';
import { BrokerDenied } from '../errors/denials.js';
import {
  BrokerUnavailable,
  Closed,
  ConfirmTimeout,
  InvalidInput,
  MessageRefused,
  PublishNacked,
  Throttled,
  Unroutable,
} from '../errors/errors.js';
import type { Cancel, Clock } from '../time/clock.js';
import type { AcceptedMessages } from './accepted-messages.js';
import { type PublishFault, publishFault, reason } from './amqp-errors.js';
import { checkMessage, markedAsCopy, returnMark } from './codec.js';
import type { Connection } from './connection.js';
import type { Declarer } from './declarer.js';
import { isSame, type Pending, type PublishLimits, pendingOf } from './pending.js';
import type { OutgoingMessage } from './port.js';
import { STALL_MS, StallDetector } from './stall-detector.js';

// Maximum messages in flight. A larger window is no faster, and leaves more outcomes unknown after an outage.
const WINDOW = 1000;
// One timer checks all timeouts: a timer for each message would cost more than sending it.
const TICK_MS = 50;
const NACK_PAUSE_MS = 50;
const NACK_PAUSE_CAP_MS = 1000;
const REOPEN_PAUSE_MS = 50;

export class Publisher {
  readonly #connection: Connection;
  readonly #declarer: Declarer;
  readonly #clock: Clock;
  readonly #limits: PublishLimits;
  readonly #acceptance: AcceptedMessages;
  readonly #stalls: StallDetector;
  readonly #timeoutListeners = new Set<(message: OutgoingMessage) => void>();
  #channel: ConfirmChannel | undefined;
  #openedAt = 0;
  /** amqplib refuses to write: the channel is closing, and its 'close' event will follow. */
  #isClosing = false;
  /** The broker numbers the publishes of a channel from 1, and confirms by that number. */
  #sequence = 0;
  readonly #inFlight = new InFlightMap<number, Pending>();
  /** While the window is full: the routing keys whose confirms are overdue, and how many of their messages are in flight. */
  #silent: { readonly keys: ReadonlySet<string>; readonly inFlight: number } | undefined;
  #waiting: Pending[] = [];
  #nacked: Pending[] = [];
  #pending = 0;
  #pendingBytes = 0;
  #marks = 0;
  /** The messages whose exchange is being looked up. */
  #finding = 0;
  #tick: Cancel | undefined;
  #onDrained: (() => void) | undefined;
  #opening = false;
  #closed = false;
  /** The current window. It shrinks while bisecting for a message that the broker refuses without identifying it. */
  #window = WINDOW;
  readonly #suspects = new Set<Pending>();
  /** A message that has since been rejected closed the channel, so the next channel can open without delay. */
  #faultFound = false;

  constructor(
    connection: Connection,
    declarer: Declarer,
    clock: Clock,
    limits: PublishLimits,
    acceptance: AcceptedMessages,
  ) {
    this.#connection = connection;
    this.#declarer = declarer;
    this.#clock = clock;
    this.#limits = limits;
    this.#acceptance = acceptance;
    const onStalled = (copied: Pending): void => {
      this.#settle(copied);
      this.#replaceChannel();
    };
    this.#stalls = new StallDetector({ connection, clock, inFlight: this.#inFlight, onStalled });
  }

  /** A full window does not count, because under load it may never empty. */
  get hasUnwritten(): boolean {
    return this.#finding > 0 || (this.#inFlight.size < this.#window && this.#waiting.some(({ settled }) => !settled));
  }

  onConfirmTimeout(listener: (message: OutgoingMessage) => void): Cancel {
    this.#timeoutListeners.add(listener);
    return () => void this.#timeoutListeners.delete(listener);
  }

  publish(message: OutgoingMessage): Promise<void> {
    if (this.#declarer.knowsExchange(message.exchange)) return this.#accept(message);
    return this.#findThenPublish(message);
  }

  async #findThenPublish(message: OutgoingMessage): Promise<void> {
    if (this.#closed) throw Closed('The bus');
    this.#finding += 1;
    const exists = await this.#declarer.findExchange(message.exchange).finally(() => {
      this.#finding -= 1;
    });
    if (exists) return this.#accept(message);
    throw Unroutable(message.exchange, message.routingKey);
  }

  #accept(message: OutgoingMessage): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#closed) throw Closed('The bus');
      const { maxPending, maxPendingBytes, maxPayloadBytes, publishTimeoutMs } = this.#limits;
      checkMessage(message, maxPayloadBytes);
      const refusal = this.#acceptance.refusalOf(message);
      if (refusal !== undefined) throw refusal;
      if (this.#pending >= maxPending) throw Throttled(`${this.#pending} publishes are awaiting confirmation`);
      if (this.#pending > 0 && this.#pendingBytes + message.body.length > maxPendingBytes) {
        throw Throttled(`${this.#pendingBytes} bytes are awaiting confirmation`);
      }
      const mark = message.messageId === undefined ? ++this.#marks : undefined;
      const deadline = this.#clock.monotonic() + publishTimeoutMs;
      const pending = pendingOf(message, mark, this.#acceptance.userId, deadline, resolve, reject);
      this.#pending += 1;
      this.#pendingBytes += message.body.length;
      this.#tick ??= this.#clock.after(TICK_MS, this.#onTick);
      if (this.#waiting.length > 0 || !this.#canWrite() || this.#isSilent(pending)) this.#waiting.push(pending);
      else if (!this.#write(pending)) this.#waiting.push(pending);
    });
  }

  /** Opens a channel on the new connection. */
  async restore(): Promise<void> {
    this.#use(await this.#connection.openChannel('confirm'));
  }

  #use(channel: ConfirmChannel): void {
    this.#openedAt = this.#clock.monotonic();
    this.#sequence = 0;
    this.#isClosing = false;
    // Late events of a replaced channel would be attributed to the messages of its successor.
    const isCurrent = (): boolean => this.#channel === channel;
    channel.on('ack', (confirm) => isCurrent() && this.#confirmed(confirm, false));
    channel.on('nack', (confirm) => isCurrent() && this.#confirmed(confirm, true));
    channel.on('return', (raw) => isCurrent() && this.#returned(raw));
    channel.on('error', (error) => isCurrent() && this.#handleRefusal(error));
    channel.on('close', () => this.#lost(channel));
    this.#channel = channel;
  }

  /** Sends the waiting messages once the connection is usable again. */
  resume(): void {
    if (this.#channel === undefined) this.#reopen();
    else this.#flush();
  }

  /** Resolves when nothing is pending, or after `graceMs`. Publishes that are still pending then fail. */
  async close(graceMs: number): Promise<void> {
    this.#closed = true;
    if (this.#pending > 0) {
      const drained = new Promise<void>((resolve) => {
        this.#onDrained = resolve;
      });
      await within(this.#clock, graceMs, drained);
    }
    this.#tick?.();
    this.#tick = undefined;
    for (const pending of [...this.#inFlight.values(), ...this.#nacked, ...this.#waiting]) {
      this.#settle(pending, pending.written ? this.#unknown(pending) : Closed('The bus'));
    }
  }

  #canWrite(): boolean {
    const { state } = this.#connection;
    const hasRoom = this.#inFlight.size - (this.#silent?.inFlight ?? 0) < this.#window;
    return this.#channel !== undefined && !this.#isClosing && state === 'ready' && hasRoom;
  }

  #isSilent({ message }: Pending): boolean {
    return this.#silent?.keys.has(message.routingKey) === true;
  }

  /** Sends waiting messages, up to the window. */
  #flush(): void {
    const waiting = this.#waiting;
    const passed: Pending[] = [];
    let next = 0;
    for (; next < waiting.length && this.#canWrite(); next++) {
      const pending = waiting[next]!;
      if (this.#isSilent(pending)) passed.push(pending);
      else if (!pending.settled && !this.#write(pending)) break;
    }
    if (next > passed.length) this.#waiting = passed.concat(waiting.slice(next));
  }

  /** False if the channel is closing and the message was not written. */
  #write(pending: Pending): boolean {
    const { message, options } = pending;
    // Also after a nack, which one queue may have caused while the others have taken the message.
    const isCopy = pending.written || pending.nacks > 0;
    const sent = isCopy ? markedAsCopy(options, this.#clock.now()) : options;
    try {
      this.#channel!.publish(message.exchange, message.routingKey, message.body, sent);
    } catch (error) {
      if (error instanceof Error && error.name === 'IllegalOperationError') {
        this.#isClosing = true;
        return false;
      }
      // amqplib could not encode the message. Nothing was written, and no sequence number was used.
      this.#settle(pending, InvalidInput('The message', reason(error), { cause: error }));
      return true;
    }
    pending.written = true;
    pending.writtenAt = this.#clock.monotonic();
    pending.refused = false;
    this.#sequence += 1;
    this.#inFlight.set(this.#sequence, pending);
    return true;
  }

  #confirmed(confirm: { deliveryTag: number; multiple: boolean }, nacked: boolean): void {
    if (confirm.multiple) {
      for (const [sequence, pending] of this.#inFlight) {
        if (sequence > confirm.deliveryTag) break;
        this.#inFlight.delete(sequence);
        this.#handleConfirm(pending, nacked);
      }
    } else {
      const pending = this.#inFlight.get(confirm.deliveryTag);
      if (pending !== undefined) {
        this.#inFlight.delete(confirm.deliveryTag);
        this.#handleConfirm(pending, nacked);
      }
    }
    this.#flush();
  }

  #handleConfirm(pending: Pending, nacked: boolean): void {
    if (pending.settled) return;
    const { message } = pending;
    if (pending.returned) this.#settle(pending, Unroutable(message.exchange, message.routingKey));
    else if (!nacked) {
      this.#acceptance.accepted(message.body.length);
      this.#settle(pending);
    } else if (message.failsOnNack === true) this.#settle(pending, PublishNacked(message.exchange));
    else {
      // The queue is full or temporarily has no leader. Retry the message with backoff.
      pending.nacks += 1;
      pending.refused = true;
      const pause = exponentialMs(NACK_PAUSE_MS, NACK_PAUSE_CAP_MS, pending.nacks);
      pending.dueAt = Math.min(pending.deadline, this.#clock.monotonic() + pause);
      this.#nacked.push(pending);
    }
  }

  /** The broker sends a return before the confirm, in the order of publishing. */
  #returned(raw: Message): void {
    const mark = returnMark(raw);
    for (const pending of this.#inFlight.values()) {
      if (pending.returned || !isSame(pending, raw, mark)) continue;
      pending.returned = true;
      return;
    }
  }

  /** The broker closed the channel because of one message. Fail that message, and resend the others immediately. */
  #handleRefusal(error: Error): void {
    const fault = publishFault(error);
    if (fault === undefined) return;
    this.#faultFound = true;
    if (fault.kind === 'size') this.#acceptance.setLimit(fault.maxBytes);
    if (fault.kind === 'exchange' && fault.code === 404) this.#declarer.forgetExchange(fault.exchange);
    if (fault.kind === 'user') this.#useUserId(fault.loggedIn);
    else if (fault.kind === 'unknown') this.#halveWindow(error);
    else this.#failRefused(fault, error);
  }

  #failRefused(fault: Extract<PublishFault, { kind: 'exchange' | 'size' }>, cause: Error): void {
    let isUnread = false;
    for (const pending of this.#inFlight.values()) {
      const refusal = this.#refusalOf(pending.message, fault, cause);
      if (refusal !== undefined) {
        isUnread = true;
        this.#settle(pending, refusal);
      } else if (isUnread) {
        // The broker reads nothing after the message that it refuses, so this one counts as never sent.
        pending.written = false;
      }
    }
  }

  #refusalOf(
    message: OutgoingMessage,
    fault: Extract<PublishFault, { kind: 'exchange' | 'size' }>,
    cause: Error,
  ): Error | undefined {
    if (fault.kind === 'size') return this.#acceptance.refusalOf(message);
    const { exchange, routingKey } = message;
    if (exchange !== fault.exchange || (fault.routingKey ?? routingKey) !== routingKey) return undefined;
    if (fault.code === 404) return Unroutable(exchange, routingKey, { cause });
    return BrokerDenied(this.#connection.where, reason(cause), { cause });
  }

  /**
   * The broker refused the user_id of the messages, since with OAuth 2 the user name differs from the login. Its error
   * contains the right name, so resend them with that.
   */
  #useUserId(userId: string): void {
    this.#acceptance.userId = userId;
    for (const pending of this.#inFlight.values()) pending.written = false;
    for (const pending of [...this.#inFlight.values(), ...this.#nacked, ...this.#waiting]) {
      pending.options = { ...pending.options, userId };
    }
  }

  /**
   * The broker does not identify the message it refuses. Resend with half the window until that message is the only one
   * in flight.
   */
  #halveWindow(cause: Error): void {
    const [first] = this.#inFlight.values();
    this.#resetWindow();
    if (first !== undefined && this.#inFlight.size === 1) {
      const { routingKey } = first.message;
      this.#settle(first, MessageRefused(`the message for '${routingKey}'`, reason(cause), { cause }));
      return;
    }
    this.#window = Math.ceil(this.#inFlight.size / 2);
    for (const pending of this.#inFlight.values()) if (!pending.settled) this.#suspects.add(pending);
    if (this.#suspects.size === 0) this.#resetWindow();
  }

  #resetWindow(): void {
    this.#suspects.clear();
    this.#window = WINDOW;
  }

  /** Opens the new channel first: if the whole connection is slow, the confirms arrive before it does. */
  #replaceChannel(): void {
    const silent = this.#channel!;
    if (this.#opening) return;
    this.#opening = true;
    this.#connection
      .openChannel('confirm')
      .then((channel) => {
        if (this.#channel !== silent) return channel.close();
        this.#lost(silent);
        this.#use(channel);
        this.#flush();
        // Fails if the channel is closing already.
        silent.close().catch(() => {});
      })
      // The next timeout tries again.
      .catch(() => {})
      .finally(() => {
        this.#opening = false;
        this.resume();
      });
  }

  #lost(channel: ConfirmChannel): void {
    if (this.#channel !== channel) return;
    this.#channel = undefined;
    // Messages in flight are sent again, in order, before those never sent. Consumers drop duplicates.
    const again = [...this.#inFlight.values()].filter((pending) => !pending.settled);
    for (const pending of again) pending.returned = false;
    this.#inFlight.clear();
    this.#silent = undefined;
    this.#waiting = again.concat(this.#waiting);
    const pause = this.#faultFound ? 0 : REOPEN_PAUSE_MS;
    this.#faultFound = false;
    if (!this.#closed && this.#connection.model !== undefined) this.#clock.after(pause, this.#reopen);
  }

  readonly #reopen = () => {
    if (this.#channel !== undefined || this.#opening || this.#connection.state !== 'ready') return;
    this.#opening = true;
    this.restore()
      .catch(() => this.#clock.after(REOPEN_PAUSE_MS, this.#reopen))
      .finally(() => {
        this.#opening = false;
        this.#flush();
      });
  };

  readonly #onTick = () => {
    this.#tick = this.#pending > 0 ? this.#clock.after(TICK_MS, this.#onTick) : undefined;
    const now = this.#clock.monotonic();
    this.#expireInFlight(now);
    this.#findSilentKeys(now);
    for (const pending of this.#nacked) {
      if (pending.dueAt <= now) this.#waiting.push(pending);
    }
    this.#nacked = this.#nacked.filter((pending) => pending.dueAt > now);
    for (const pending of this.#waiting) {
      if (pending.deadline <= now) this.#settle(pending, this.#expired(pending));
      else if (this.#isSilent(pending) && this.#isHalfFull()) this.#settle(pending, this.#expired(pending));
    }
    this.#waiting = this.#waiting.filter((pending) => !pending.settled);
    this.#stalls.check(now);
    this.#flush();
  };

  #expireInFlight(now: number): void {
    const expired = [...this.#inFlight].filter(([, { deadline }]) => deadline <= now);
    for (const [sequence, pending] of expired) {
      this.#inFlight.delete(sequence);
      this.#settle(pending, this.#unknown(pending));
    }
    // An alarm explains the silence, and so does a message that was written just before its deadline.
    const unanswered = expired.find(
      ([, { writtenAt }]) => now - writtenAt >= Math.min(STALL_MS, this.#limits.publishTimeoutMs),
    )?.[1];
    if (unanswered === undefined || this.#connection.state !== 'ready') return;
    for (const listener of this.#timeoutListeners) listener(unanswered.message);
    // At most once per timeout, because a new channel sends the unconfirmed messages again.
    if (now - this.#openedAt >= this.#limits.publishTimeoutMs) this.#replaceChannel();
  }

  #findSilentKeys(now: number): void {
    this.#silent = undefined;
    if (this.#inFlight.size < WINDOW || this.#window < WINDOW) return;
    const all = [...this.#inFlight.values()];
    const keys = new Set(
      all.filter(({ writtenAt }) => now - writtenAt >= STALL_MS).map(({ message }) => message.routingKey),
    );
    if (keys.size > 0)
      this.#silent = { keys, inFlight: all.filter(({ message }) => keys.has(message.routingKey)).length };
  }

  /** The other half of the buffer is kept for the queues that confirm. */
  #isHalfFull(): boolean {
    return this.#pending > this.#limits.maxPending / 2 || this.#pendingBytes > this.#limits.maxPendingBytes / 2;
  }

  #unknown(pending: Pending): Error {
    return ConfirmTimeout(pending.message.exchange, this.#limits.publishTimeoutMs);
  }

  /** The error for a message that could not be sent, or not sent again, before its timeout. */
  #expired(pending: Pending): Error {
    if (pending.refused) return PublishNacked(pending.message.exchange);
    if (pending.written) return this.#unknown(pending);
    const { state, why, where } = this.#connection;
    if (state === 'blocked') return Throttled(`it is blocked: ${why}`);
    if (state === 'ready') return Throttled('it confirms too slowly');
    return BrokerUnavailable(where, why || 'not connected');
  }

  #settle(pending: Pending, error?: Error): void {
    if (pending.settled) return;
    pending.settled = true;
    this.#pending -= 1;
    this.#pendingBytes -= pending.message.body.length;
    if (this.#suspects.size > 0 && this.#suspects.delete(pending) && this.#suspects.size === 0) this.#resetWindow();
    if (error === undefined) pending.resolve();
    else pending.reject(error);
    if (this.#pending === 0) this.#onDrained?.();
  }
}
