// The headers and properties of a message as its publisher set them. Muster's own messages need only scalar headers
// (codec.ts), but those of other applications have tables, lists and byte strings.

import { isUtf8 } from 'node:buffer';
import type { MessageProperties } from 'amqplib';
import type { Json } from '../json/value.js';
import { mapValues } from '../objects.js';
import type { IncomingMessage, Original } from './port.js';

/** By their names in the AMQP specification. */
export const PROPERTIES = {
  message_id: 'messageId',
  correlation_id: 'correlationId',
  reply_to: 'replyTo',
  type: 'type',
  app_id: 'appId',
  user_id: 'userId',
  content_type: 'contentType',
  content_encoding: 'contentEncoding',
  timestamp: 'timestamp',
  priority: 'priority',
  expiration: 'expiration',
  delivery_mode: 'deliveryMode',
} as const;

/** Stands for a value that amqplib has already rounded, and which could then pass for another id. */
export const ROUNDED = '(an integer above 2^53)';

/** Deeper tables could not be stored as the input of a task. */
const MAX_LEVELS = 16;

export function originalOf(given: Partial<MessageProperties> | IncomingMessage): Original {
  const properties: Record<string, Json> = {};
  for (const [name, field] of Object.entries(PROPERTIES)) {
    const value = (given as Partial<MessageProperties>)[field];
    if (value !== undefined) properties[name] = jsonOf(value, 0);
  }
  return { headers: tableOf(given.headers ?? {}, 0), properties };
}

const tableOf = (table: object, level: number): Record<string, Json> =>
  mapValues(table, (value) => jsonOf(value, level + 1));

function jsonOf(value: unknown, level: number): Json {
  if (typeof value === 'string' || typeof value === 'boolean') return value;
  if (typeof value === 'number') return Math.abs(value) <= Number.MAX_SAFE_INTEGER ? value : ROUNDED;
  if (typeof value !== 'object' || value === null || level > MAX_LEVELS) return null;
  if (Buffer.isBuffer(value)) return value.toString(isUtf8(value) ? 'utf8' : 'base64');
  if (Array.isArray(value)) return value.map((item) => jsonOf(item, level + 1));
  // amqplib wraps timestamps and decimals with the name of their type.
  if ('!' in value && 'value' in value) return jsonOf(value.value, level + 1);
  return tableOf(value, level);
}
