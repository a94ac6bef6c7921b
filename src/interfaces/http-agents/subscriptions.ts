// Durable topic subscriptions of HTTP agents, which claim their events and then acknowledge them.

import type { Instance } from '../../app/instance.js';
import { inBackground } from '../../base/async/service.js';
import type { Delivery } from '../../base/bus/port.js';
import { Cache } from '../../base/cache.js';
import { Malformed, TopologyMissing } from '../../base/errors/errors.js';
import { errorRecord } from '../../base/errors/record.js';
import { readMessageBody } from '../../base/json/body.js';
import { extrasIn, type TraceExtras } from '../../base/telemetry/trace-extras.js';
import { parseTraceparent } from '../../base/telemetry/tracing.js';
import { sleep } from '../../base/time/clock.js';
import { OWN_EXPIRES_MS } from '../../core/messaging/subscriptions/abandoned.js';
import { SubscriptionNotFound } from '../../core/messaging/subscriptions/errors.js';
import { idOf } from '../../core/messaging/subscriptions/event-delivery.js';
import { HeldEvent } from '../../core/messaging/subscriptions/held-event.js';
import { CLAIM_EVERY_MS } from '../../core/messaging/subscriptions/operate.js';
import { keyOf, mayRepeat } from '../../core/messaging/subscriptions/repeats.js';
import { EventScreen, type Taker } from '../../core/messaging/subscriptions/screen.js';
import {
  announceReader,
  declareSubscription,
  SubscriptionQueue,
} from '../../core/messaging/subscriptions/subscription-queue.js';
import { eventRecord } from './event-record.js';
import type { HeldDeliveries } from './held-deliveries.js';
import { takeTurn } from './ordered-turn.js';
import type { PollOptions, QueuePolls } from './queue-polls.js';

export interface SubscriptionRef {
  readonly agent: string;
  readonly name: string;
  /** The name belongs to the whole fleet, like the SDK's `durable`, and not to the agent. */
  readonly shared: boolean;
  /** In a claim: the patterns for which the agent's handler was written. */
  readonly patterns?: readonly string[] | undefined;
}

export interface EventContext {
  readonly id: string;
  readonly attempt: number;
  readonly traceparent?: string | undefined;
  readonly trace_extras?: TraceExtras | undefined;
  readonly key?: string | undefined;
  readonly may_repeat: boolean;
}

export interface ClaimedEvents {
  readonly events: { readonly receipt: string; readonly event: unknown }[];
  /** By receipt. Not part of `events`, whose items an earlier Python client reads strictly. */
  readonly deliveries: Record<string, EventContext>;
}

export class HttpSubscriptions {
  readonly #instance: Instance;
  readonly #polls: QueuePolls;
  readonly #held: HeldDeliveries;
  readonly #screen: EventScreen;
  /** By name and patterns: the subscriptions whose latest claim is in the index. */
  readonly #recent: Cache<SubscriptionQueue>;

  constructor(instance: Instance, polls: QueuePolls, held: HeldDeliveries) {
    this.#instance = instance;
    this.#polls = polls;
    this.#held = held;
    this.#screen = new EventScreen(instance);
    this.#recent = new Cache(instance.ports.clock, { maxBytes: 1024 * 1024, maxAgeMs: CLAIM_EVERY_MS });
  }

  /** Creates the subscription, or adds a pattern to it. Rejects with INVALID_INPUT or TOPOLOGY_MISSING. */
  async subscribe(ref: SubscriptionRef, pattern: string, replace: boolean): Promise<void> {
    const { ports, config, emitter } = this.#instance;
    const subscription = new SubscriptionQueue(this.#instance, nameOf(ref));
    const { name, queue } = subscription;
    const topology = subscription.topology([pattern], ref.shared ? undefined : OWN_EXPIRES_MS);
    await subscription.recordRelease([pattern], replace);
    await declareSubscription(this.#instance, topology, 'once');
    if (config.MUSTER_TOPOLOGY === 'skip' && (await ports.bus.inspect(queue)) === undefined)
      throw TopologyMissing(`queue '${queue}'`);
    for (const patterns of [undefined, [pattern]]) this.#recent.take(claimerOf({ ...ref, patterns }));
    if (replace) await subscription.replacePatterns([pattern]);
    const indexed = replace ? Promise.resolve() : ports.subscriptions.change(name, { bound: [pattern] });
    const announced = indexed.then(() => announceReader(this.#instance, [pattern]));
    inBackground(emitter, `index of subscription ${name}`, announced);
  }

  /** Deletes the subscription with its events. */
  async unsubscribe(ref: SubscriptionRef): Promise<void> {
    const { ports, emitter } = this.#instance;
    const { name, queue } = new SubscriptionQueue(this.#instance, nameOf(ref));
    await ports.bus.removeQueue(queue);
    inBackground(emitter, `index of subscription ${name}`, ports.subscriptions.remove(name));
  }

  /** Like claim(), for one event. It waits until no other ordered claim holds an event of the subscription. */
  async claimInOrder(ref: SubscriptionRef, options: PollOptions, ackMs: number): Promise<ClaimedEvents> {
    const { clock } = this.#instance.ports;
    const until = clock.monotonic() + options.waitMs;
    const endTurn = await takeTurn(this.#instance, nameOf(ref), options);
    if (endTurn === undefined) return { events: [], deliveries: {} };
    const rest = { ...options, max: 1, waitMs: Math.max(0, until - clock.monotonic()) };
    return this.claim(ref, rest, ackMs, endTurn).catch((error) => {
      endTurn();
      throw error;
    });
  }

  /** Waits for events, and holds each for `ackMs`. Rejects with SUBSCRIPTION_NOT_FOUND or OVERLOADED. */
  async claim(ref: SubscriptionRef, options: PollOptions, ackMs: number, onEnd?: () => void): Promise<ClaimedEvents> {
    const { emitter } = this.#instance;
    const batch = await this.#polls.take(ref.agent, new SubscriptionQueue(this.#instance, nameOf(ref)).queue, options);
    if (batch === undefined) throw SubscriptionNotFound(ref.name, 'Create it again');
    const subscription = this.#recordClaim(ref);
    const interest = ref.patterns && { patterns: ref.patterns, isExact: !ref.shared };
    const takers = await Promise.all(
      batch.deliveries.map(({ message }) => this.#screen.takerOf(subscription, interest, message, onEnd !== undefined)),
    );
    const claimed: ClaimedEvents = { events: [], deliveries: {} };
    let unsettled = 0;
    const release = (): void => {
      batch.release();
      onEnd?.();
    };
    const onSettled = (): void => {
      if (--unsettled === 0) release();
    };
    for (const [i, delivery] of batch.deliveries.entries()) {
      const read = readMessageBody(delivery.message, this.#instance.config.MUSTER_MAX_PAYLOAD);
      if ('problem' in read) {
        unsettled += 1;
        void this.#refuse(new HeldEvent(this.#instance, subscription, delivery), read.problem).then(onSettled);
        continue;
      }
      const event = eventRecord.safeParse(read.value).data;
      if (event === undefined) {
        emitter.emit('message.malformed', { queue: 'subscription', problem: 'the message is not an event' });
        delivery.reject();
        continue;
      }
      const held = new HeldEvent(this.#instance, subscription, delivery);
      const taker = takers[i]!;
      unsettled += 1;
      if (taker !== 'self') {
        void this.#leave(held, taker, onEnd !== undefined).then(onSettled);
        continue;
      }
      const context = contextOf(delivery, held.attempt);
      const receipt = this.#held.hold({ agent: ref.agent, delivery, event: held, ackMs, onSettled });
      claimed.events.push({ receipt, event });
      claimed.deliveries[receipt] = context;
    }
    if (unsettled === 0) release();
    return claimed;
  }

  /** Makes a dead letter that names the problem, as a subscriber of the SDK does. Never rejects. */
  #refuse(event: HeldEvent, problem: string): Promise<boolean> {
    this.#instance.emitter.emit('message.malformed', { queue: 'subscription', problem });
    return event.fail(
      { do: 'die', reason: 'invalid_input', error: errorRecord(Malformed('The event', problem)) },
      false,
    );
  }

  /** An event that keeps its position returns to the queue after a wait, for the next claim. Never rejects. */
  async #leave(event: HeldEvent, taker: Exclude<Taker, 'self'>, isOrdered: boolean): Promise<void> {
    const waitMs = await event.leave(taker, isOrdered);
    if (waitMs === undefined) return;
    await sleep(this.#instance.ports.clock, waitMs);
    event.delivery.requeue('failed');
  }

  #recordClaim(ref: SubscriptionRef): SubscriptionQueue {
    const name = nameOf(ref);
    const known = this.#recent.get(claimerOf(ref));
    if (known !== undefined) return known;
    const { ports, emitter } = this.#instance;
    const subscription = new SubscriptionQueue(this.#instance, name);
    this.#recent.set(claimerOf(ref), subscription, 0);
    if (!this.#instance.closed)
      inBackground(
        emitter,
        `index of subscription ${name}`,
        Promise.all([
          ports.subscriptions.change(name, { claimedAt: ports.clock.now() }),
          ref.patterns && subscription.recordUse(ref.patterns),
        ]),
      );
    return subscription;
  }
}

/** Shared names contain no dot, so they cannot collide with an agent's own. */
const nameOf = ({ agent, name, shared }: SubscriptionRef): string => (shared ? name : `${agent}.${name}`);

const claimerOf = (ref: SubscriptionRef): string => [nameOf(ref), ...(ref.patterns ?? [])].join(' ');

function contextOf({ message }: Delivery, attempt: number): EventContext {
  const { traceparent } = message.headers;
  return {
    id: idOf(message),
    attempt,
    traceparent: typeof traceparent === 'string' && parseTraceparent(traceparent) ? traceparent : undefined,
    trace_extras: extrasIn(message.headers),
    key: keyOf(message),
    may_repeat: mayRepeat(message),
  };
}
