// Publishing and subscribing by topic: the exchange `muster.event`, which also carries Muster's own events.

import { reportFailure } from '../../../base/async/service.js';
import type { Topology } from '../../../base/bus/port.js';
import { eventKey, exchangeName, subscriptionQueue } from '../../../base/bus/topology.js';
import { InvalidInput, PayloadTooLarge } from '../../../base/errors/errors.js';
import { encodeBody } from '../../../base/json/encode.js';
import { isTopic, isTopicPattern, limitKey, NAME_PATTERN } from '../../../base/names.js';
import { primaryNamesOf } from '../../../base/wire/events.js';
import type { CoreInstance } from '../../instance.js';
import type { Untrusted } from '../tasks/untrusted/contract.js';
import { announceSubscriber, EVENT_NUMBER } from './publish.js';
import { RESERVED_NAMES } from './rules.js';

export interface TopicEvent {
  /** The topic, such as 'build.finished', or 'task.completed' of Muster's own events. */
  readonly event: string;
  /** When it was published, ISO 8601. */
  readonly at: string;
  /** The process that published it. */
  readonly source: string;
  /** The root of the tree, if a task's handler published it. */
  readonly root?: string;
  /** The tenant of the work that published it. */
  readonly tenant?: string;
  /** The caller, if it was published over HTTP. */
  readonly by?: string;
  /** Set if untrusted work published it. */
  readonly untrusted?: Untrusted;
  readonly [field: string]: unknown;
}
/**
 * May be async. With a durable subscription, the event is acked when the handler returns, and redelivered if it throws.
 */
export type TopicHandler = (event: TopicEvent) => void | Promise<void>;
export interface Subscribed {
  /** Stops receiving events. */
  cancel(): Promise<void>;
}

/**
 * The tenant of the work that reacts to an event. Muster's own events pass none on: an alert about a spent budget must
 * not be stopped by that budget.
 */
export const tenantPassedOn = (
  { event, tenant }: { event?: unknown; tenant?: unknown },
  ownEvents: readonly unknown[],
): string | undefined =>
  tenant === undefined || ownEvents.includes(event) ? undefined : limitKey.safeParse(tenant).data;

export async function publishTopic(
  instance: CoreInstance,
  topic: string,
  data: unknown,
  about: Pick<TopicEvent, 'root' | 'tenant' | 'by' | 'untrusted'> = {},
): Promise<void> {
  if (!isTopic(topic)) {
    throw InvalidInput(
      'The topic',
      `${JSON.stringify(topic.slice(0, 40))}: use lower-case words joined by dots, at most 200 characters`,
    );
  }
  if (instance.modules.eventNames.includes(topic))
    throw InvalidInput('The topic', `'${topic}' is one of Muster's own events`);
  if (RESERVED_NAMES.includes(topic)) throw InvalidInput('The topic', `'${topic}' is reserved for the event feed`);
  const { ports, config, id } = instance;
  const event = { event: topic, at: new Date(ports.clock.now()).toISOString(), source: id, ...about, data };
  const body = encodeBody(event, 'The event');
  if (body.length > config.MUSTER_MAX_PAYLOAD)
    throw PayloadTooLarge('The event', body.length, config.MUSTER_MAX_PAYLOAD);
  // Persistent, since a durable subscription may store it. Not mandatory, since having no subscriber is not an error.
  const message = {
    exchange: exchangeName(config.MUSTER_PREFIX, 'event'),
    routingKey: eventKey(topic),
    body,
    headers: { [EVENT_NUMBER]: instance.feed.number() },
    type: topic,
  };
  await new Promise<void>((resolve, reject) =>
    ports.bus.send(message, (refused) => (refused === undefined ? resolve() : reject(refused))),
  );
}

export async function subscribe(
  instance: CoreInstance,
  pattern: string,
  handler: TopicHandler,
  options: { durable?: string },
): Promise<Subscribed> {
  if (options.durable !== undefined && !NAME_PATTERN.test(options.durable))
    throw InvalidInput('The subscription', `'${options.durable}' is not a name`);
  const { ports, config, id, emitter } = instance;
  const queue = subscriptionQueue(config.MUSTER_PREFIX, options.durable ?? `${id}-${ports.names.name(6)}`);
  const durable = options.durable !== undefined;
  await declareSubscription(instance, queue, pattern, { isDurable: durable });
  const subscription = await ports.bus.consume(
    queue,
    durable ? { prefetch: 32 } : { prefetch: 0, noAck: true },
    (delivery) => {
      const hear = async (): Promise<void> => {
        try {
          await handler(JSON.parse(delivery.message.body.toString()) as TopicEvent);
          if (durable) delivery.ack();
        } catch (error) {
          reportFailure(emitter, `subscription ${pattern}`, error);
          if (durable) delivery.requeue('failed');
        }
      };
      void hear();
    },
  );
  return {
    async cancel() {
      await subscription.cancel();
      if (!durable) await ports.bus.removeQueue(queue);
    },
  };
}

interface SubscriptionOptions {
  readonly isDurable: boolean;
  /** The broker deletes a durable queue that has had no consumer for this long. */
  readonly expiresMs?: number | undefined;
  /** See Bus.declare. */
  readonly how?: 'once';
}

/** Declares the queue of a subscription, and asks all processes to publish their events. Rejects with INVALID_INPUT. */
export async function declareSubscription(
  instance: CoreInstance,
  queue: string,
  pattern: string,
  { isDurable, expiresMs, how }: SubscriptionOptions,
): Promise<void> {
  if (!isTopicPattern(pattern)) {
    throw InvalidInput(
      'The pattern',
      `${JSON.stringify(pattern.slice(0, 40))}: use words joined by dots, '*' for one word, '#' for any number`,
    );
  }
  const { ports, config } = instance;
  const prefix = config.MUSTER_PREFIX;
  const patterns = config.MUSTER_EVENT_ALIASES === 'on' ? [pattern, ...primaryNamesOf(pattern)] : [pattern];
  const topology: Topology = {
    exchanges: [],
    queues: [
      isDurable
        ? {
            name: queue,
            kind: 'quorum',
            arguments: {
              'x-queue-type': 'quorum',
              'x-delivery-limit': 20,
              'x-dead-letter-exchange': exchangeName(prefix, 'dlx'),
              'x-dead-letter-routing-key': 'malformed.subscription',
              'x-dead-letter-strategy': 'at-least-once',
              'x-overflow': 'reject-publish',
              ...(expiresMs !== undefined && { 'x-expires': expiresMs }),
            },
          }
        : {
            name: queue,
            kind: 'instance',
            arguments: { 'x-queue-type': 'classic', 'x-max-length': 100_000, 'x-overflow': 'drop-head' },
          },
    ],
    bindings: patterns.map((each) => ({ exchange: exchangeName(prefix, 'event'), queue, routingKey: eventKey(each) })),
  };
  await ports.bus.declare(topology, how);
  announceSubscriber(ports.bus, prefix);
  // This process need not wait for its own broadcast.
  instance.feed.wanted();
}
