// Keeps the messages of a channel from an application's instrumentation, in both directions.
import type { Channel, ConsumeMessage, Options, Replies } from 'amqplib';
import { emitTraceable, sentryContext, untraced } from '../telemetry/untraced.js';

type Receive = (message: ConsumeMessage | null) => void;

/** The two steps of amqplib's consume(), and the way of a delivery to its consumer. Its version is pinned. */
interface Internals {
  _rpc(method: number, fields: object, expected: number, done: (error: Error | null, reply: Reply) => void): void;
  registerConsumer(tag: string, receive: Receive): void;
  readonly consumers: ReadonlyMap<string, Receive>;
  dispatchMessage(fields: { readonly consumerTag: string }, message: ConsumeMessage | null): void;
}
interface Reply {
  readonly fields: Replies.Consume;
}

/** AMQP's class and method ids. */
const BASIC_CONSUME = (60 << 16) | 20;
const BASIC_CONSUME_OK = (60 << 16) | 21;

/** Call it before the channel is used. Consumers must start with consumeUntraced(). */
export function hideChannel(channel: Channel): void {
  const publish = channel.publish.bind(channel);
  channel.publish = (exchange, key, content, options, ...rest) => {
    const given = sentryContext() === undefined ? options : withFixedHeaders(options);
    return untraced(() => publish(exchange, key, content, given, ...rest));
  };
  // Sentry instruments amqplib's own method, and keeps each delivery until an ack passes the same message object.
  const internals = channel as unknown as Internals;
  const refuse = internals.dispatchMessage.bind(channel);
  internals.dispatchMessage = (fields, message) => {
    const receive = internals.consumers.get(fields.consumerTag);
    if (receive === undefined) refuse(fields, message);
    else receive(message);
  };
  emitTraceable(channel);
}

/** Sentry assigns its own trace headers even while it is suppressed. amqplib assigns only to an heir of `headers`. */
function withFixedHeaders(options: Options.Publish | undefined): Options.Publish {
  const headers: object = new Proxy(options?.headers ?? {}, {
    set: (target, name, value, receiver) => receiver === headers || Reflect.set(target, name, value, receiver),
  });
  return { ...options, headers };
}

/**
 * Like channel.consume(). The instrumentation of that method ignores suppression: it starts a span for each delivery
 * from the headers alone, and fails the span unless the ack passes the same message object.
 */
export function consumeUntraced(
  channel: Channel,
  queue: string,
  noAck: boolean,
  receive: Receive,
): Promise<Replies.Consume> {
  const internals = channel as unknown as Internals;
  return new Promise((resolve, reject) => {
    internals._rpc(BASIC_CONSUME, { queue, noAck }, BASIC_CONSUME_OK, (error, reply) => {
      if (error) return reject(error);
      // Synchronously, since the first delivery may be in the same packet.
      internals.registerConsumer(reply.fields.consumerTag, receive);
      resolve(reply.fields);
    });
  });
}
