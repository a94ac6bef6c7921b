// Gives a CloudEvent one form, whether its message is in binary or in structured mode. Pure functions.

import { InvalidInput } from '../../../base/errors/errors.js';
import { mediaTypeOf } from '../../../base/net/media-type.js';
import { textOf } from '../patterns/template.js';
import { isJsonType, readBody } from './body.js';
import type { QueueMessage } from './contract.js';

/** The prefixes of the AMQP binding, and those that RabbitMQ clients have taken from HTTP and Kafka. */
const ATTRIBUTE = /^(?:cloudEvents[_:]|ce[-_])([a-z0-9]+)$/;

const attributesIn = ({ headers }: QueueMessage): Record<string, unknown> =>
  Object.fromEntries(
    Object.entries(headers).flatMap(([header, value]) => {
      const name = ATTRIBUTE.exec(header)?.[1];
      return name === undefined ? [] : [[name, value]];
    }),
  );

export const isBinaryCloudEvent = (message: QueueMessage): boolean => 'specversion' in attributesIn(message);

/** Its attributes, and `data` as body.ts reads a body. undefined: the message is no CloudEvent. */
export function cloudEventOf(event: unknown, message: QueueMessage): Record<string, unknown> | undefined {
  const contentType = textOf(message.properties.content_type);
  const isStructured = mediaTypeOf(contentType)?.essence === 'application/cloudevents+json';
  if (!isStructured && isBinaryCloudEvent(message))
    return { ...attributesIn(message), datacontenttype: contentType || undefined, data: event };
  const { data = null, data_base64: encoded, ...attributes } = Object(event);
  if (typeof attributes.specversion !== 'string') return undefined;
  const type = textOf(attributes.datacontenttype);
  if (typeof encoded === 'string') {
    const read = readBody(Buffer.from(encoded, 'base64'), type);
    return { ...attributes, data: 'value' in read ? read.value : { content_type: type || null, base64: encoded } };
  }
  const isText = typeof data === 'string' && type !== '' && !isJsonType(type);
  return { ...attributes, data: isText ? { content_type: type, text: data } : data };
}

/** Throws INVALID_INPUT, because the work would lack the body. */
export function requireCloudEvent(event: unknown, message: QueueMessage): void {
  if (cloudEventOf(event, message) === undefined)
    throw InvalidInput('The message', 'the trigger reads delivery.cloudevent, but it has no specversion');
}
