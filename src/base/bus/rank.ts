// Since 4.0, a quorum queue sorts its messages by the AMQP property `priority`, and that cannot be turned off. The order
// of arrival is then lost, so where Muster promises that order, it refuses a message that RabbitMQ has ranked.

import { InvalidInput } from '../errors/errors.js';
import { RANK_HEADER } from './names.js';
import type { IncomingMessage } from './port.js';

type Headers = IncomingMessage['headers'];

/** RabbitMQ counts a message without the property as having this priority. */
const DEFAULT_PRIORITY = 4;

/** Adds RANK_HEADER if this version of RabbitMQ treats the priority differently from none. */
export function withRank(headers: Headers, priority: number | undefined, brokerVersion: string): Headers {
  if (priority === undefined || priority === DEFAULT_PRIORITY) return headers;
  const [major = 0, minor = 0] = brokerVersion.split('.', 2).map(Number);
  if (major < 4) return headers;
  if (priority > DEFAULT_PRIORITY) return { ...headers, [RANK_HEADER]: 'above' };
  // Up to 4.2, all priorities up to the default are equal.
  return major === 4 && minor < 3 ? headers : { ...headers, [RANK_HEADER]: 'below' };
}

export const isRanked = ({ headers }: IncomingMessage): boolean => headers[RANK_HEADER] !== undefined;

/** For the dead letter of a ranked message, whose replay has no priority. */
export function withoutRank(message: IncomingMessage): IncomingMessage {
  const { [RANK_HEADER]: _, ...headers } = message.headers;
  return { ...message, headers };
}

/** `ordered`: what needs the order, such as 'its order key'. */
export const rankProblem = (ordered: string): string =>
  `RabbitMQ has sorted it by its AMQP property 'priority', which breaks the order of ${ordered}; publish it without that property, in Spring with setPriority(null)`;

export const rankRefusal = (what: string, ordered: string): Error => InvalidInput(what, rankProblem(ordered));
