// Passes the messages of one queue to their trigger.
//
// Invariant: a message is acknowledged only after it or its work is stored. One that waits for the rate limit, a cap or a
// server stays unacknowledged, so the backlog stays in RabbitMQ and delays only this trigger.
//
// Each return to the queue counts towards its delivery limit, and RabbitMQ closes a channel that holds a message for 30
// minutes. So the consumer holds messages for MAX_HOLD_MS, and then returns them all. It keeps trying a copy of one, the
// probe, and takes no others until that is stored. However long a wait lasts, it costs a message one return.

import { RETRY_DELAY_MS } from '../../../base/async/retry-call.js';
import { inBackground, reportFailure } from '../../../base/async/service.js';
import { within } from '../../../base/async/within.js';
import { ownHeaders } from '../../../base/bus/codec.js';
import { messageMemory } from '../../../base/bus/message-memory.js';
import { EXPIRES_HEADER } from '../../../base/bus/names.js';
import type { Delivery, IncomingMessage, Subscription } from '../../../base/bus/port.js';
import { errorMessage } from '../../../base/errors/record.js';
import { defaultCapacity } from '../../../base/process/memory-budget.js';
import { sleep } from '../../../base/time/clock.js';
import type { EventTrigger } from './contract.js';
import { entryOf, type Incoming, isOutage, tryDelivery } from './deliver.js';
import type { TriggerHost } from './ports.js';
import { hasEvents, queueOf } from './rules.js';
import type { StoredTrigger } from './store.js';
import { storeDelivery, type Undelivered } from './stored-delivery.js';

export const LOOP = 'topic triggers';
const MAX_HOLD_MS = 20 * 60_000;
/**
 * The prefetch at the start, and after a return. Every return follows at least one stored message, so this also bounds the returns of a
 * message, well below RabbitMQ's default limit of 20.
 */
export const SMALL_PREFETCH = 8;
/** The part of the memory budget that the unparsed messages of one trigger may take. */
const HELD_SHARE = 0.1;
/** How long the tries in progress may take to finish before their messages are returned. */
const FINISH_MS = 1000;
/** The retries of a message slow down as it waits, up to this interval. */
const MAX_RETRY_MS = 5000;
const SLEEP_STEP_MS = 1000;

/** What differs between a topic and another application's queue. */
export interface Source {
  readonly queue: string;
  /** It belongs to another application, so its messages are never discarded or rejected. */
  readonly isForeign: boolean;
  /** Set if its trigger no longer reads it: the last definition that did. */
  readonly retired?: StoredTrigger;
  /** Messages with the same key are handled one at a time, in order. undefined: it need not wait for any. */
  orderOf(message: IncomingMessage): string | undefined;
  /** `token` is unique to this delivery. undefined: the message is not for triggers. */
  read(trigger: EventTrigger, message: IncomingMessage, token: string): Promise<Received | undefined>;
}

/** `problem`: why the message cannot be used. */
export type Received = Undelivered & { readonly problem?: string };

interface Held {
  readonly delivery: Delivery;
  readonly token: string;
  readonly sinceMs: number;
  readonly admission: NonNullable<Incoming['admission']>;
  /** Why its latest try did not succeed. */
  reason?: string;
}

interface Wait {
  readonly ms: number;
  readonly reason: string;
}

export class Consumer {
  readonly #instance: TriggerHost;
  readonly #name: string;
  readonly #source: Source;
  readonly #held = new Set<Held>();
  readonly #tries = new Set<Promise<unknown>>();
  /** By order key: the handling of its latest message. */
  readonly #last = new Map<string, Promise<void>>();
  #mode: 'idle' | 'reading' | 'returning' | 'stopped' = 'idle';
  #subscription: Subscription | undefined;
  #prefetch = SMALL_PREFETCH;
  #hasReturned = false;
  #isCounted: Promise<boolean> | undefined;
  #receivedAtMs = 0;
  #largestBytes = 0;
  #probe: Held | undefined;
  /** The message of the last probe. It is stored, and the broker is about to deliver it again. */
  #probed: IncomingMessage | undefined;
  #finding: Promise<StoredTrigger | undefined> | undefined;

  constructor(instance: TriggerHost, name: string, source: Source) {
    this.#instance = instance;
    this.#name = name;
    this.#source = source;
  }

  /** Whether subscribe() would start to consume. */
  get isIdle(): boolean {
    return this.#mode === 'idle' && this.#probe === undefined;
  }

  /** For how long it has been consuming without a message to handle. */
  get starvedMs(): number {
    const isStarved = this.#mode === 'reading' && this.#held.size === 0;
    return isStarved ? this.#instance.ports.clock.monotonic() - this.#receivedAtMs : 0;
  }

  /** If messages wait: how many this consumer holds, and why the oldest waits. */
  get blocked(): { readonly held: number; readonly reason: string } | undefined {
    const reason = this.#probe?.reason ?? [...this.#held].find((one) => one.reason !== undefined)?.reason;
    return reason === undefined ? undefined : { held: this.#held.size, reason };
  }

  /**
   * Resolves to false if RabbitMQ does not count the new consumer, which marks a stream. A stream would skip its backlog
   * and whatever arrives between two subscriptions, so no message is handled before that check.
   */
  async subscribe(): Promise<boolean> {
    if (!this.isIdle) return true;
    const subscribing = this.#subscribe();
    this.#isCounted = subscribing.catch(() => false);
    return subscribing;
  }

  async #subscribe(): Promise<boolean> {
    const { bus } = this.#instance.ports;
    const { queue, isForeign } = this.#source;
    const onEnd = (): void => inBackground(this.#instance.emitter, LOOP, this.unsubscribe());
    const options = { prefetch: this.#prefetch, foreign: isForeign ? { onEnd } : undefined };
    this.#mode = 'reading';
    this.#receivedAtMs = this.#instance.ports.clock.monotonic();
    let isCounted = false;
    try {
      this.#subscription = await bus.consume(queue, options, (one) => this.#receive(one));
      isCounted = !isForeign || (await bus.inspect(queue))?.consumers !== 0 || this.#mode !== 'reading';
    } finally {
      // It was stopped or has ended in the meantime.
      if (this.#mode !== 'reading') await this.#returnAll();
      else if (!isCounted) await this.unsubscribe();
    }
    return isCounted;
  }

  /** Never lowers the prefetch, which would interrupt the consumer. After a return, it waits until the queue is empty. */
  async raisePrefetch(wanted: number, isEmpty: boolean): Promise<void> {
    // The size of the messages in a backlog is unknown until the first has arrived.
    if (!isEmpty && this.#largestBytes === 0) return;
    const prefetch = Math.min(wanted, Math.floor((defaultCapacity() * HELD_SHARE) / this.#largestBytes));
    if (isEmpty && this.#held.size === 0) this.#hasReturned = false;
    if (this.#hasReturned || prefetch <= this.#prefetch) return;
    this.#prefetch = prefetch;
    await this.#subscription?.setPrefetch(prefetch);
  }

  /** Returns the unhandled messages to the queue. */
  async unsubscribe(): Promise<void> {
    if (this.#mode !== 'reading') return;
    this.#mode = 'returning';
    await this.#returnAll();
    if (this.#mode === 'returning') this.#mode = 'idle';
  }

  async stop(): Promise<void> {
    this.#mode = 'stopped';
    this.#probe = undefined;
    await this.#returnAll();
  }

  async #returnAll(): Promise<void> {
    // A message without an id would start its work twice if it were returned while it is being stored.
    if (this.#tries.size > 0) await within(this.#instance.ports.clock, FINISH_MS, Promise.all(this.#tries));
    const subscription = this.#subscription;
    this.#subscription = undefined;
    await subscription?.cancel();
    for (const { delivery } of this.#held) delivery.requeue();
    this.#held.clear();
  }

  #receive(delivery: Delivery): void {
    const { clock, names } = this.#instance.ports;
    this.#receivedAtMs = clock.monotonic();
    this.#largestBytes = Math.max(this.#largestBytes, delivery.message.body.length, 1);
    if (this.#probed !== undefined && isRedeliveryOf(this.#probed, delivery.message)) {
      this.#probed = undefined;
      delivery.ack();
      return;
    }
    const held = { delivery, token: names.name(20), sinceMs: clock.monotonic(), admission: { isCounted: false } };
    this.#held.add(held);
    const key = this.#source.orderOf(delivery.message);
    const before = key === undefined ? undefined : this.#last.get(key);
    const handling = before === undefined ? this.#handle(held) : before.then(() => this.#handle(held));
    if (key === undefined) return;
    this.#last.set(key, handling);
    void handling.then(() => {
      if (this.#last.get(key) === handling) this.#last.delete(key);
    });
  }

  /** Never rejects. */
  async #handle(held: Held): Promise<void> {
    const { clock } = this.#instance.ports;
    await this.#isCounted;
    while (this.#isWanted(held)) {
      const trying = this.#tryAndSettle(held);
      this.#tries.add(trying);
      const wait = await trying;
      this.#tries.delete(trying);
      if (wait === undefined) return;
      held.reason = wait.reason;
      if (clock.monotonic() - held.sinceMs > MAX_HOLD_MS) await this.#beginProbe(held);
      // In short steps, so that no timer outlives the manager by much.
      for (let left = wait.ms; left > 0 && this.#isWanted(held); left -= SLEEP_STEP_MS)
        await sleep(clock, Math.min(left, SLEEP_STEP_MS));
    }
    if (held.delivery.lost) this.#held.delete(held);
  }

  #isWanted(held: Held): boolean {
    return held === this.#probe || (this.#mode === 'reading' && this.#held.has(held) && !held.delivery.lost);
  }

  async #beginProbe(held: Held): Promise<void> {
    if (this.#probe !== undefined || !this.#isWanted(held)) return;
    this.#probe = held;
    this.#prefetch = SMALL_PREFETCH;
    this.#hasReturned = true;
    await this.unsubscribe();
  }

  async #tryAndSettle(held: Held): Promise<Wait | undefined> {
    const { delivery } = held;
    const isProbe = held === this.#probe;
    try {
      const tryIfWanted = async () => (this.#isWanted(held) ? this.#try(held) : { ms: 0, reason: 'it was returned' });
      const wait = await messageMemory(this.#instance.ports.bus).run(LOOP, delivery.message, tryIfWanted);
      if (wait !== undefined) return wait;
      if (isProbe) this.#probed = delivery.message;
      else delivery.ack();
    } catch (error) {
      const heldMs = this.#instance.ports.clock.monotonic() - held.sinceMs;
      const ms = Math.min(MAX_RETRY_MS, Math.max(RETRY_DELAY_MS, heldMs / 10));
      const wait = { ms, reason: errorMessage(error) };
      if (!this.#isWanted(held)) return wait;
      if (wait.reason !== this.blocked?.reason) reportFailure(this.#instance.emitter, LOOP, error);
      if (isOutage(error) || this.#source.isForeign) return wait;
      // The queue's delivery limit dead-letters an event that always fails.
      delivery.requeue('failed');
    }
    if (isProbe) this.#probe = undefined;
    this.#held.delete(held);
    return undefined;
  }

  /** Resolves to undefined once the message is handled. */
  async #try({ delivery: { message }, token, admission }: Held): Promise<Wait | undefined> {
    const instance = this.#instance;
    const { retired } = this.#source;
    const trigger = retired ?? (await this.#find());
    if (
      trigger === undefined ||
      !hasEvents(trigger) ||
      queueOf(instance.config.MUSTER_PREFIX, trigger) !== message.queue
    )
      return { ms: RETRY_DELAY_MS, reason: 'the trigger has changed' };
    const read = await this.#source.read(trigger.spec, message, token);
    if (read === undefined) return undefined;
    const received = retired === undefined ? read : { ...read, retired: true };
    const tried =
      received.problem === undefined
        ? await tryDelivery(instance, trigger, { ...received, admission })
        : ({ obstacle: 'invalid', reason: received.problem } as const);
    if (!('obstacle' in tried)) return undefined;
    if (tried.obstacle === 'outage') throw tried.error;
    if (tried.obstacle === 'rate') {
      const entry = entryOf(instance, received, { outcome: 'limited', reason: tried.reason });
      await instance.ports.triggers.record(this.#name, entry);
      return { ms: tried.retryInMs, reason: tried.reason };
    }
    await storeDelivery(instance, trigger, received, tried);
    return undefined;
  }

  /** Concurrent messages share one reading of the definition. */
  #find(): Promise<StoredTrigger | undefined> {
    this.#finding ??= this.#instance.ports.triggers.find(this.#name).finally(() => {
      this.#finding = undefined;
    });
    return this.#finding;
  }
}

const isRedeliveryOf = (earlier: IncomingMessage, message: IncomingMessage): boolean =>
  message.redelivered &&
  message.routingKey === earlier.routingKey &&
  message.body.equals(earlier.body) &&
  JSON.stringify(fieldsOf(message)) === JSON.stringify(fieldsOf(earlier));

/** Without the counters that the broker raises with each return. */
function fieldsOf({ messageId, correlationId, timestamp, headers }: IncomingMessage): unknown[] {
  return [messageId, correlationId, timestamp, { ...ownHeaders(headers), [EXPIRES_HEADER]: undefined }];
}
