// Copies a message that Muster passes on, with the properties that its receivers read.

import type { Delivery, OutgoingMessage } from '../../../base/bus/port.js';
import { compact } from '../../../base/objects.js';
import { forwardedRequest } from '../replies/request.js';

/** A copy of the message for another exchange and routing key. */
export function copyOf({ message }: Pick<Delivery, 'message'>, exchange: string, routingKey: string): OutgoingMessage {
  const { body, headers, messageId, correlationId, replyTo, type, appId, contentType, contentEncoding, timestamp } =
    message;
  const properties = { messageId, correlationId, replyTo, type, appId, contentType, contentEncoding, timestamp };
  const given = compact(properties);
  const request = forwardedRequest(message);
  return { exchange, routingKey, body, headers: request ? { ...headers, ...request } : headers, ...given };
}
