// A channel to the broker of a test world, with the methods of amqplib that a publisher needs. Code that publishes
// without the SDK thus runs unchanged in a test.
import { EventEmitter } from 'node:events';
import { withExpiry } from '../../../base/bus/codec.js';
import type { MemoryBroker } from '../../../base/bus/memory/broker.js';
import type { Bus, Delivery, HeaderValue } from '../../../base/bus/port.js';
import { PublishNacked } from '../../../base/errors/errors.js';

/** The options of amqplib's publish() that Muster reads. */
export interface AmqpProperties {
  readonly messageId?: string | undefined;
  readonly correlationId?: string | undefined;
  readonly replyTo?: string | undefined;
  readonly userId?: string | undefined;
  readonly appId?: string | undefined;
  readonly type?: string | undefined;
  readonly contentType?: string | undefined;
  readonly contentEncoding?: string | undefined;
  readonly expiration?: string | number | undefined;
  readonly headers?: Readonly<Record<string, HeaderValue>> | undefined;
  readonly mandatory?: boolean | undefined;
  readonly persistent?: boolean | undefined;
}

export interface AmqpMessage {
  /** A Buffer. */
  readonly content: Uint8Array & { toString(encoding?: 'utf8'): string };
  readonly properties: AmqpProperties;
}

/** The part of amqplib's ConfirmChannel that ManualWorld.channel() provides. A real channel has this type too. */
export interface AmqpChannel {
  assertQueue(queue: string, options?: { readonly durable?: boolean }): Promise<{ readonly queue: string }>;
  publish(exchange: string, routingKey: string, content: Uint8Array, options?: AmqpProperties): boolean;
  /** Rejects if the broker has refused a message since the last call. */
  waitForConfirms(): Promise<void>;
  consume(queue: string, onMessage: (message: AmqpMessage | null) => void): Promise<unknown>;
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
