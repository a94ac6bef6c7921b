// An event of a durable subscription, from its delivery until it is settled. The SDK and the API share it.
//
// Invariant: the event is acknowledged only after its handler has returned, or after the broker has confirmed its copy
// in the delay ladder or among the dead letters, or if its tenant has been erased.
import { exponentialMs } from '../../../base/async/backoff.js';
import { reportFailure } from '../../../base/async/service.js';
import { ladderAtLeastMs } from '../../../base/bus/delay-ladder.js';
import { COPY_HEADER } from '../../../base/bus/names.js';
import type { Delivery, HeaderValue } from '../../../base/bus/port.js';
import { rankRefusal, withoutRank } from '../../../base/bus/rank.js';
import { returnsOf } from '../../../base/bus/returns.js';
import { ladderEntrance, subscriptionKey } from '../../../base/bus/topology.js';
import { type ErrorRecord, errorRecord } from '../../../base/errors/record.js';
import { decompressed } from '../../../base/json/body.js';
import { isoTime } from '../../../base/time/clock.js';
import type { CoreInstance } from '../../instance.js';
import { deadEventMessage, historyIn, shortHistory } from '../../queue/dead-letters/message.js';
import { copyOf } from '../../queue/deliver/copy.js';
import type { PastAttempt } from '../../tasks/contract.js';
import { unhandledEvent } from './handler.js';
import type { EventVerdict } from './rules.js';
import type { Taker } from './screen.js';
import type { SubscriptionQueue } from './subscription-queue.js';

/** The number of the attempt for which a retry was published. */
export const ATTEMPT_HEADER = 'x-muster-event-attempt';
/** The dead letter from which the event was replayed. */
export const REPLAY_HEADER = 'x-muster-replay';
/** How often subscribers have left the event to another release. */
export const PASSES_HEADER = 'x-muster-event-passes';
const HISTORY_BYTES = 2000;
const FIRST_PASS_MS = 100;
const MAX_PASS_MS = 6400;
/** About 20 minutes, which is less than RabbitMQ lets a consumer hold a message. */
const MAX_PASSES = 200;
/** How long a tenant's event waits before Redis is asked again whether that tenant is erased. */
const UNCHECKED_MS = 5000;

export class HeldEvent {
  readonly delivery: Delivery;
  /** The number of the running attempt. */
  attempt: number;
  /** It should have become a dead letter, but is back in its queue. */
  isReturned = false;
  readonly #instance: CoreInstance;
  readonly #queue: SubscriptionQueue;
  /** These two are read early, since the API may free the message. */
  readonly #hasTenant: boolean;
  readonly #replayOf: HeaderValue | undefined;
  #history: readonly PastAttempt[] | undefined;
  #startedAt: number;
  #passes: number;

  constructor(instance: CoreInstance, queue: SubscriptionQueue, delivery: Delivery) {
    this.#instance = instance;
    this.#queue = queue;
    this.delivery = delivery;
    const { headers, body } = decompressed(delivery.message, instance.config.MUSTER_MAX_PAYLOAD);
    this.#hasTenant = body.includes('"tenant":');
    this.#replayOf = headers[REPLAY_HEADER];
    const stated = headers[ATTEMPT_HEADER];
    this.attempt = Number.isSafeInteger(stated) ? Math.max(1, stated as number) : 1;
    this.#passes = (Number(headers[PASSES_HEADER]) || 0) + returnsOf(delivery.message);
    this.#startedAt = instance.ports.clock.now();
  }

  complete(): void {
    this.#report('completed');
    this.delivery.ack();
  }

  /**
   * Ends the attempt. Resolves to false if the caller still holds the event and must wait for its retry: because it
   * `keeps` the event, or because the delay ladder cannot be used. Never rejects.
   */
  async fail(verdict: EventVerdict, keeps: boolean): Promise<boolean> {
    const { emitter, id: agent, ports } = this.#instance;
    const { attempt } = this;
    const { error } = verdict;
    const now = ports.clock.now();
    emitter.emit('loop.failed', { loop: `subscription ${this.#queue.name}`, error: error.message });
    this.#report(verdict.do === 'die' ? 'dead' : 'retrying', error);
    const ended = { attempt, agent, started_at: isoTime(this.#startedAt), ended_at: isoTime(now), error: { ...error } };
    const history = [...(this.#history ?? historyIn(this.delivery.message.headers)), ended];
    if (verdict.do === 'die') return this.#bury(verdict, history);
    this.#history = history;
    this.attempt += 1;
    this.#startedAt = now + verdict.afterMs;
    // The index outlives the erasure of a tenant.
    const text = !this.#hasTenant && { message: error.message.slice(0, 300) };
    const retry_at = isoTime(this.#startedAt);
    this.#queue.recordFailure({ at: isoTime(now), attempt, code: error.code, ...text, retry_at });
    return !keeps && this.#defer(verdict.afterMs, history);
  }

  /**
   * For an event that this subscriber's handler must not get. It costs no attempt. Resolves to the time to wait if the
   * caller still holds the event, as in fail(). Never rejects.
   */
  async leave(taker: Exclude<Taker, 'self'>, keeps: boolean): Promise<number | undefined> {
    if (taker === 'erased') {
      this.delivery.ack();
      return undefined;
    }
    if (taker === 'unchecked') return this.#postpone(ladderAtLeastMs(UNCHECKED_MS), keeps);
    if (taker !== 'other' || this.#passes >= MAX_PASSES) {
      const error = taker === 'ranked' ? rankRefusal('The event', 'this subscription') : unhandledEvent();
      await this.fail({ do: 'die', reason: 'invalid_input', error: errorRecord(error) }, keeps);
      return undefined;
    }
    const afterMs = ladderAtLeastMs(exponentialMs(FIRST_PASS_MS, MAX_PASS_MS, this.#passes));
    this.#passes += 1;
    return this.#postpone(afterMs, keeps);
  }

  /** Uses no attempt. Resolves as leave() does. */
  async #postpone(afterMs: number, keeps: boolean): Promise<number | undefined> {
    const history = this.#history ?? historyIn(this.delivery.message.headers);
    return !keeps && (await this.#defer(afterMs, history)) ? undefined : afterMs;
  }

  #report(status: 'completed' | 'retrying' | 'dead', error?: ErrorRecord): void {
    const { emitter, ports } = this.#instance;
    const { name: subscription } = this.#queue;
    const duration_ms = Math.max(0, ports.clock.now() - this.#startedAt);
    emitter.emit('subscription.handled', { subscription, status, attempt: this.attempt, duration_ms });
    const letter = this.#replayOf;
    if (typeof letter === 'string' && status !== 'retrying')
      emitter.emit('subscription.replayed', { subscription, letter, ...(error && { error: error.message }) });
  }

  async #defer(afterMs: number, history: readonly PastAttempt[]): Promise<boolean> {
    const { ports, config, emitter } = this.#instance;
    const { message } = this.delivery;
    const { exchange, routingKey } = ladderEntrance(config.MUSTER_PREFIX, afterMs, subscriptionKey(this.#queue.name));
    const { [COPY_HEADER]: _, ...own } = message.headers;
    const headers: Record<string, HeaderValue> = {
      'x-muster-exchange': message.exchange,
      'x-muster-key': message.routingKey,
      ...own,
      [ATTEMPT_HEADER]: this.attempt,
      ...(this.#passes > 0 && { [PASSES_HEADER]: this.#passes }),
      'x-muster-history': shortHistory(history, HISTORY_BYTES),
    };
    try {
      // A lost delivery is back in the queue, and its copy would run as well.
      if (!(await this.#queue.openRetries()) || this.delivery.lost) return false;
      await ports.bus.publish({ ...copyOf(this.delivery, exchange, routingKey), headers });
    } catch (error) {
      reportFailure(emitter, `retry in subscription ${this.#queue.name}`, error);
      return false;
    }
    this.delivery.ack();
    return true;
  }

  async #bury(verdict: Extract<EventVerdict, { do: 'die' }>, history: readonly PastAttempt[]): Promise<true> {
    const { ports, config, emitter, id } = this.#instance;
    const { name: subscription } = this.#queue;
    const deps = { ...ports, prefix: config.MUSTER_PREFIX, by: id };
    const about = { subscription, reason: verdict.reason, error: verdict.error, attempts: this.attempt, history };
    try {
      const { message } = this.delivery;
      await ports.bus.publish(deadEventMessage(deps, withoutRank(message), about));
      this.delivery.ack();
      const event = { subscription, topic: message.type, id: message.messageId };
      emitter.emit('subscription.gave_up', { ...event, attempts: this.attempt, error: verdict.error.message });
    } catch (error) {
      // The broker dead-letters it instead, without the error. If the delivery is lost, the event comes back.
      reportFailure(emitter, `dead letter of subscription ${subscription}`, error);
      this.isReturned = this.delivery.reject() === 'stale';
    }
    return true;
  }
}
