// Calls the handler of a subscription for one message, in a span of its own.
import type { IncomingMessage } from '../../../base/bus/port.js';
import { InvalidInput, Malformed } from '../../../base/errors/errors.js';
import { errorMessage, propertyOf } from '../../../base/errors/record.js';
import { digestOf } from '../../../base/json/digest.js';
import { deliverySpan } from '../../spans.js';
import type { TopicEvent, TopicHandler } from '../events/topics.js';
import { failureOf } from '../tasks/attempts/settle.js';
import type { Failure } from '../tasks/rules/verdict.js';
import { readData, type Topic } from './topic.js';

/** One call of a subscription's handler. */
export interface EventDelivery {
  /** The same in every attempt and replay of the event, and in every subscription. Use it as an idempotency key. */
  readonly id: string;
  /** Starts at 1. */
  readonly attempt: number;
  /** Aborts if the handler is still running MUSTER_DRAIN_MS after its subscription or process began to stop. */
  readonly signal: AbortSignal;
}

const deliveries = new WeakMap<object, { message: IncomingMessage; attempt: number; signal: AbortSignal }>();

/** The delivery of an event that a subscription has passed to its handler. Throws INVALID_INPUT for any other object. */
export function deliveryOf(event: TopicEvent): EventDelivery {
  const found = deliveries.get(event);
  if (found === undefined) throw InvalidInput('The event', 'pass the object that the handler received, not a copy');
  return { id: idOf(found.message), attempt: found.attempt, signal: found.signal };
}

/** Muster's own events, and those of earlier versions, have no message id. */
export const idOf = ({ messageId, headers, body }: IncomingMessage): string =>
  messageId ?? digestOf([headers['x-muster-number'] ?? 0, body.toString()]);

export interface Subscriber {
  /** Its durable name, or else its patterns. */
  readonly name: string;
  readonly handler: TopicHandler;
  readonly topics: readonly Topic[];
}

/** Resolves to the failure, if there is one. Never rejects. */
export async function callHandler(
  { name, handler, topics }: Subscriber,
  message: IncomingMessage,
  attempt: number,
  signal: AbortSignal,
  now: () => number,
): Promise<Failure | undefined> {
  let isRead = false;
  try {
    await deliverySpan(name, message, attempt, () => {
      const event = readEvent(message, topics);
      isRead = true;
      if (typeof event === 'object' && event !== null) deliveries.set(event, { message, attempt, signal });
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

/** Throws MALFORMED or INVALID_INPUT. */
function readEvent({ body }: IncomingMessage, topics: readonly Topic[]): TopicEvent {
  let event: TopicEvent;
  try {
    event = JSON.parse(body.toString());
  } catch (error) {
    throw Malformed('The event', errorMessage(error));
  }
  if (topics.length === 0) return event;
  const declared = topics.find(({ name }) => name === event?.event);
  if (declared === undefined)
    throw InvalidInput(
      'The event',
      "its topic is not among the subscriber's; subscribe with 'replace' to remove old ones",
    );
  return { ...event, data: readData(declared, event.data) };
}
