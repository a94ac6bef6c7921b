// A channel to the broker of a test world, with the methods of amqplib that a publisher needs. Code that publishes
// without the SDK thus runs unchanged in a test.
import { EventEmitter } from 'node:events';
import { withExpiry } from '../../../base/bus/codec.js';
import type { MemoryBroker } from '../../../base/bus/memory/broker.js';
import type { Bus, Delivery, HeaderValue } from '../../../base/bus/port.js';
import { PublishNacked } from '../../../base/errors/errors.js';

/** The options of amqplib's publish() that Muster reads. */
export interface AmqpProperties {
  /** The id of the task or run, unless its body has one. */
  readonly messageId?: string | undefined;
  /** The reply has the same value. */
  readonly correlationId?: string | undefined;
  /** The queue for the reply. */
  readonly replyTo?: string | undefined;
  /** The sender's RabbitMQ user. A test world accepts any. */
  readonly userId?: string | undefined;
  /** The name of the sending program. */
  readonly appId?: string | undefined;
  /** The kind of message, such as 'run_reply'. */
  readonly type?: string | undefined;
  /** Such as 'application/json'. */
  readonly contentType?: string | undefined;
  /** Set for a compressed body. */
  readonly contentEncoding?: string | undefined;
  /** The latest start of a task or run, in ms from now. */
  readonly expiration?: string | number | undefined;
  /** Such as `x-muster-reply` and `traceparent`. */
  readonly headers?: Readonly<Record<string, HeaderValue>> | undefined;
  /** If no queue accepts the message, the channel emits 'return'. */
  readonly mandatory?: boolean | undefined;
  /** It has no effect in memory. */
  readonly persistent?: boolean | undefined;
}

/** A consumed or returned message. */
export interface AmqpMessage {
  /** A Buffer. */
  readonly content: Uint8Array & { toString(encoding?: 'utf8'): string };
  /** Its headers and other properties. */
  readonly properties: AmqpProperties;
}

/** The part of amqplib's ConfirmChannel that ManualWorld.channel() provides. A real channel has this type too. */
export interface AmqpChannel {
  /** Declares a durable queue. */
  assertQueue(queue: string, options?: { readonly durable?: boolean }): Promise<{ readonly queue: string }>;
  /** Routes the message immediately, and returns true. */
  publish(exchange: string, routingKey: string, content: Uint8Array, options?: AmqpProperties): boolean;
  /** Rejects if the broker has refused a message since the last call. */
  waitForConfirms(): Promise<void>;
  /** Messages arrive as the clock advances. Each must be acknowledged. */
  consume(queue: string, onMessage: (message: AmqpMessage | null) => void): Promise<unknown>;
  /** Removes a consumed message from its queue. */
  ack(message: AmqpMessage): void;
  /** Reports each `mandatory` message that no queue has accepted. */
  on(event: 'return', listener: (message: AmqpMessage) => void): unknown;
  /** Returns the unacknowledged messages to their queues. */
  close(): Promise<void>;
}

export function openChannel(broker: MemoryBroker): AmqpChannel {
  const bus: Bus = broker.connect();
  const events = new EventEmitter();
  const deliveries = new WeakMap<AmqpMessage, Delivery>();
  let refusal: Error | undefined;
  return {
    async assertQueue(queue) {
      await bus.declare({ exchanges: [], queues: [{ name: queue, kind: 'quorum' }], bindings: [] });
      return { queue };
    },
    publish(exchange, routingKey, content, properties = {}) {
      const { headers = {}, expiration, mandatory, persistent: _, ...rest } = properties;
      const expiring = withExpiry(headers, expiration?.toString(), broker.clock);
      const routed = broker.route({
        ...(rest as object),
        exchange,
        routingKey,
        body: Buffer.from(content),
        headers: expiring,
      });
      if (routed === 'refused') refusal = PublishNacked(exchange);
      if (routed === 'unroutable' && mandatory) events.emit('return', { content, properties });
      return true;
    },
    async waitForConfirms() {
      const error = refusal;
      refusal = undefined;
      if (error !== undefined) throw error;
    },
    consume: (queue, onMessage) =>
      bus.consume(queue, { prefetch: Number.POSITIVE_INFINITY }, (delivery) => {
        const { body, ...properties } = delivery.message;
        const message = { content: Buffer.from(body), properties };
        deliveries.set(message, delivery);
        try {
          onMessage(message);
        } catch (error) {
          // The bus would requeue the message, and so hide the error from the test.
          void Promise.reject(error);
        }
      }),
    ack: (message) => void deliveries.get(message)?.ack(),
    on: (event, listener) => events.on(event, listener),
    close: () => bus.close(),
  };
}
