// Tells a subscription's handler which delivery of an event it is handling.

import type { IncomingMessage } from '../../../base/bus/port.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { digestOf } from '../../../base/json/digest.js';
import type { TopicEvent } from '../events/topics.js';

/** One call of a subscription's handler. */
export interface EventDelivery {
  /** The same in every attempt and replay of the event, and in every subscription. Use it as an idempotency key. */
  readonly id: string;
  /** Starts at 1. */
  readonly attempt: number;
  /** Aborts if the handler is still running MUSTER_DRAIN_MS after its subscription or process began to stop. */
  readonly signal: AbortSignal;
}

export const deliveries = new WeakMap<object, { message: IncomingMessage; attempt: number; signal: AbortSignal }>();

/** The delivery of an event that a subscription has passed to its handler. Throws INVALID_INPUT for any other object. */
export function deliveryOf(event: TopicEvent): EventDelivery {
  const found = deliveries.get(event);
  if (found === undefined) throw InvalidInput('The event', 'pass the object that the handler received, not a copy');
  return { id: idOf(found.message), attempt: found.attempt, signal: found.signal };
}

/** Muster's own events, and those of versions before 0.4, have no message id. */
export const idOf = ({ messageId, headers, body }: IncomingMessage): string =>
  messageId ?? digestOf([headers['x-muster-number'] ?? 0, body.toString()]);
