// Reads the messages in another application's queue. Its publishers know nothing of Muster, so no field of a message has
// a meaning unless the trigger names it. The exceptions are its priority, its trace, and those in celery.ts.
import { originalOf } from '../../../base/bus/original.js';
import type { IncomingMessage } from '../../../base/bus/port.js';
import { compressionOf } from '../../../base/json/body.js';
import { type Received, SMALL_PREFETCH, type Source } from './consumer.js';
import type { EventTrigger, QueueMessage } from './contract.js';
import { markOfSender, traceOf } from './deliver.js';
import { identified, orderKeyOf } from './plan.js';
import type { TriggerHost } from './ports.js';
import { readRawBody, receiptsOfMessage } from './queue-message.js';
import { maxBodyBytes, receiptsWithoutId } from './rules.js';
import { digest } from './senders.js';

const MAX_PREFETCH = 256;

/**
 * A quorum queue puts returned messages behind those that were returned earlier. They keep their order only if the next
 * consumer takes them all, so the prefetch of an ordered trigger never changes.
 */
export const isOrdered = ({ task, send }: EventTrigger): boolean =>
  task.order_key !== undefined || task.unique?.replace === true || send !== undefined;

/** About one second of the rate limit, so that the rest of a backlog stays ready in its queue. */
export function prefetchOf(trigger: EventTrigger): number {
  if (isOrdered(trigger)) return SMALL_PREFETCH;
  return Math.min(MAX_PREFETCH, Math.max(SMALL_PREFETCH, Math.floor(trigger.most_per_minute / 60)));
}

export function queueSource({ config }: TriggerHost, queue: string, trigger: EventTrigger): Source {
  const read = (current: EventTrigger, message: IncomingMessage, token: string) =>
    readMessage(current, message, token, maxBodyBytes(config));
  return {
    queue,
    isForeign: true,
    orderOf: (message) => (isOrdered(trigger) ? orderKeyOf(trigger, read(trigger, message, '')) : undefined),
    read: async (current, message, token) => read(current, message, token),
  };
}

function readMessage(trigger: EventTrigger, given: IncomingMessage, token: string, maxBytes: number): Received {
  const message: QueueMessage = {
    exchange: given.exchange,
    routing_key: given.routingKey,
    ...(given.original ?? originalOf(given)),
  };
  const body = { bytes: given.body, encoding: compressionOf(given) };
  const read = readRawBody(trigger, body, message, maxBytes);
  const arrival = identified(trigger, {
    type: given.routingKey,
    event: 'value' in read ? read.value : undefined,
    message,
  });
  return {
    ...arrival,
    body: { ...body, isOpaque: 'value' in read && read.isOpaque },
    receipts: receiptsOfMessage(trigger, arrival, digest(given.body)) ?? receiptsWithoutId(token),
    untrusted: markOfSender(trigger),
    ...traceOf(given),
    ...('problem' in read && { problem: `its body cannot be read as JSON: ${read.problem}` }),
  };
}
