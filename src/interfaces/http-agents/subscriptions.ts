// Durable topic subscriptions of HTTP agents. An event stays unacknowledged at the broker until the agent acknowledges
// it, so it is redelivered if the agent or this process dies. Only the process that holds a delivery can settle it: a
// receipt names that process, and other processes forward acknowledgements to it.

import { eventRecord } from '../../app/contracts.js';
import type { Instance } from '../../app/instance.js';
import { onAbort } from '../../base/async/on-abort.js';
import type { Delivery } from '../../base/bus/port.js';
import { exchangeName, requestKey, subscriptionQueue } from '../../base/bus/topology.js';
import { TopologyMissing } from '../../base/errors/errors.js';
import { encodeBody } from '../../base/json/encode.js';
import { readJson } from '../../base/json/parse.js';
import type { Cancel } from '../../base/time/clock.js';
import { SubscriptionNotFound } from '../../core/queue/events/errors.js';
import { declareSubscription } from '../../core/queue/events/topics.js';
import type { AckCommand } from '../../core/queue/requests/mailbox.js';
import type { PollOptions, QueuePolls } from './queue-polls.js';

/** An agent's own subscription is deleted after this long without a claim, since its id may never be used again. */
const EXPIRES_MS = 7 * 86_400_000;

export interface SubscriptionRef {
  readonly agent: string;
  readonly name: string;
  /** The name belongs to the whole fleet, like the SDK's `durable`, and not to the agent. */
  readonly shared: boolean;
}

export interface ClaimedEvent {
  readonly receipt: string;
  readonly event: unknown;
}

interface HeldEvent {
  readonly agent: string;
  readonly delivery: Delivery;
  readonly ackMs: number;
  readonly onSettled: () => void;
  cancelTimer: Cancel;
}

export class HttpSubscriptions {
  readonly #instance: Instance;
  readonly #polls: QueuePolls;
  /** By receipt. */
  readonly #held = new Map<string, HeldEvent>();

  constructor(instance: Instance, polls: QueuePolls) {
    this.#instance = instance;
    this.#polls = polls;
    instance.mailbox.add({
      onControl: (command) => {
        if (command.command === 'ack_events') this.#apply(command);
      },
    });
    onAbort(instance.ending, () => {
      for (const receipt of this.#held.keys()) this.#settle(receipt, (delivery) => delivery.requeue());
    });
  }

  /** Creates the subscription, or adds a pattern to it. Rejects with INVALID_INPUT or TOPOLOGY_MISSING. */
  async subscribe(ref: SubscriptionRef, pattern: string): Promise<void> {
    const { ports, config } = this.#instance;
    const queue = this.#queueOf(ref);
    const options = { isDurable: true, how: 'once', expiresMs: ref.shared ? undefined : EXPIRES_MS } as const;
    await declareSubscription(this.#instance, queue, pattern, options);
    if (config.MUSTER_TOPOLOGY === 'skip' && (await ports.bus.inspect(queue)) === undefined)
      throw TopologyMissing(`queue '${queue}'`);
  }

  /** Deletes the subscription with its events. */
  unsubscribe(ref: SubscriptionRef): Promise<void> {
    return this.#instance.ports.bus.removeQueue(this.#queueOf(ref));
  }

  /** Waits for events, and holds each for `ackMs`. Rejects with SUBSCRIPTION_NOT_FOUND or OVERLOADED. */
  async claim(ref: SubscriptionRef, options: PollOptions, ackMs: number): Promise<ClaimedEvent[]> {
    const { id, ports, emitter } = this.#instance;
    const batch = await this.#polls.take(ref.agent, this.#queueOf(ref), options);
    if (batch === undefined) throw SubscriptionNotFound(ref.name);
    const claimed: ClaimedEvent[] = [];
    let unsettled = 0;
    const onSettled = (): void => {
      if (--unsettled === 0) batch.release();
    };
    for (const delivery of batch.deliveries) {
      const read = readJson(Buffer.from(delivery.message.body), undefined);
      const event = eventRecord.safeParse('value' in read ? read.value : undefined).data;
      if (event === undefined) {
        emitter.emit('message.malformed', { queue: 'subscription', problem: 'the message is not an event' });
        delivery.reject();
        continue;
      }
      const receipt = `${id}.${ports.names.name(20)}`;
      delivery.lighten();
      this.#held.set(receipt, {
        agent: ref.agent,
        delivery,
        ackMs,
        onSettled,
        cancelTimer: this.#expire(receipt, ackMs),
      });
      unsettled += 1;
      claimed.push({ receipt, event });
    }
    if (unsettled === 0) batch.release();
    return claimed;
  }

  /** Ignores receipts that have expired, are already settled, or belong to another agent. */
  async acknowledge(agent: string, receipts: readonly string[], outcome: AckCommand['outcome']): Promise<void> {
    const { id, ports, config } = this.#instance;
    const holderOf = (receipt: string): string => receipt.slice(0, receipt.lastIndexOf('.'));
    for (const holder of new Set(receipts.map(holderOf))) {
      const own = receipts.filter((receipt) => holderOf(receipt) === holder);
      const command: AckCommand = { type: 'control', command: 'ack_events', agent, receipts: own, outcome };
      if (holder === id) {
        this.#apply(command);
        continue;
      }
      const message = {
        exchange: exchangeName(config.MUSTER_PREFIX, 'request'),
        routingKey: requestKey(holder),
        type: 'control',
        body: encodeBody(command, 'The acknowledgement'),
      };
      await new Promise<void>((resolve, reject) =>
        ports.bus.send(message, (refused) => (refused === undefined ? resolve() : reject(refused))),
      );
    }
  }

  #apply({ agent, receipts, outcome }: AckCommand): void {
    for (const receipt of receipts) {
      const held = this.#held.get(receipt);
      if (held?.agent !== agent) continue;
      if (outcome === 'working') {
        held.cancelTimer();
        held.cancelTimer = this.#expire(receipt, held.ackMs);
      } else if (outcome === 'done') this.#settle(receipt, (delivery) => delivery.ack());
      else this.#settle(receipt, (delivery) => delivery.requeue(outcome === 'failed' ? 'failed' : undefined));
    }
  }

  #expire(receipt: string, ms: number): Cancel {
    return this.#instance.ports.clock.after(ms, () => this.#settle(receipt, (delivery) => delivery.requeue('failed')));
  }

  #settle(receipt: string, settle: (delivery: Delivery) => void): void {
    const held = this.#held.get(receipt)!;
    this.#held.delete(receipt);
    held.cancelTimer();
    settle(held.delivery);
    held.onSettled();
  }

  /** Shared names contain no dot, so they cannot collide with an agent's own. */
  #queueOf({ agent, name, shared }: SubscriptionRef): string {
    return subscriptionQueue(this.#instance.config.MUSTER_PREFIX, shared ? name : `${agent}.${name}`);
  }
}
