// Calls the handler of a subscription for one message, in a span of its own.

import { eventKey } from '../../../base/bus/names.js';
import type { IncomingMessage } from '../../../base/bus/port.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { propertyOf } from '../../../base/errors/record.js';
import { isRecord } from '../../../base/is-record.js';
import { parseMessageBody } from '../../../base/json/body.js';
import { type HandlerCall, type Middleware, throughMiddleware } from '../../../base/middleware.js';
import { isoTime } from '../../../base/time/clock.js';
import type { ListenerContext } from '../../ports/listener-context.js';
import type { Failure } from '../../queue/attempt/rules/verdict.js';
import { failureOf } from '../../queue/attempt/settle.js';
import { deliverySpan } from '../../spans.js';
import type { EventReceiver, TopicEvent } from '../events/topics.js';
import { deliveries, deliveryOf } from './event-delivery.js';
import { readData, type Topic } from './topic.js';

export const unhandledEvent = (): Error =>
  InvalidInput(
    'The event',
    "its topic is not among the subscriber's. Add the topic and replay the event, or discard it; 'replace' stops further ones",
  );

type TopicHandler<Client> = (event: TopicEvent, context: ListenerContext<Client>) => void | Promise<void>;

/** The handler inside the application's middleware. */
export function wrapHandler<Client>(
  middleware: readonly Middleware[] | undefined,
  handler: TopicHandler<Client>,
): TopicHandler<Client> {
  if (middleware === undefined) return handler;
  return (event, context) => {
    const { id, attempt, signal } = deliveryOf(event);
    const describe = (): HandlerCall => ({
      kind: 'event',
      name: event.event,
      id,
      attempt,
      tenant: context.tenant,
      input: event,
    });
    // All events of a subscription share the signal, so a listener for each would leak.
    return throughMiddleware(middleware, describe, () => handler(event, context), { signal, onEnd: () => undefined });
  };
}

export interface Subscriber {
  /** Its durable name, or else its patterns. */
  readonly name: string;
  readonly handler: EventReceiver;
  readonly topics: readonly Topic[];
  /** The size to which an event may decompress. */
  readonly maxBytes: number;
}

/** Another program may publish its data alone, without the envelope that names the topic. */
function inEnvelope(body: unknown, { headers, routingKey, userId }: IncomingMessage, now: () => number): TopicEvent {
  // A retry has the routing key of its subscription.
  const key = String(headers['x-muster-key'] ?? routingKey);
  const topic = key.slice(eventKey('').length);
  const { event, data, at, source } = isRecord(body) ? body : {};
  const isEnvelope =
    (event === topic && data !== undefined) || [event, at, source].every((field) => typeof field === 'string');
  if (isEnvelope) return body as TopicEvent;
  return { event: topic, at: isoTime(now()), source: userId ?? 'unknown', data: body };
}

/** Resolves to the failure, if there is one. Never rejects. */
export async function callHandler(
  { name, handler, topics, maxBytes }: Subscriber,
  message: IncomingMessage,
  attempt: number,
  signal: AbortSignal,
  now: () => number,
): Promise<Failure | undefined> {
  let isRead = false;
  try {
    await deliverySpan(name, message, attempt, () => {
      const parsed = inEnvelope(parseMessageBody(message, maxBytes, 'The event'), message, now);
      const declared = topics.find((topic) => topic.name === parsed.event);
      if (topics.length > 0 && declared === undefined) throw unhandledEvent();
      const event = declared === undefined ? parsed : { ...parsed, data: readData(declared, parsed.data) };
      isRead = true;
      deliveries.set(event, { message, attempt, signal });
      return handler(event);
    });
    return undefined;
  } catch (error) {
    const failure = failureOf(error, now());
    if (!isRead) return { error: failure.error, retryable: false };
    // That a call of the handler must not be repeated says nothing about the event.
    return propertyOf(error, 'name') === 'MusterError' ? { ...failure, retryable: true } : failure;
  }
}
