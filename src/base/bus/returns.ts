// How often a message has returned to its quorum queue. No other module reads the broker's counters, whose meaning
// differs by version.
import type { IncomingMessage } from './port.js';

/**
 * Counts every requeue and every loss of a consumer. Up to RabbitMQ 4.2 that is `x-delivery-count`. Since 4.3 that header
 * omits plain requeues, and `x-acquired-count` has the total. A message that another program has forwarded may carry an old
 * value of either, which must not hide the one that grows.
 */
export function returnsOf({ headers, redelivered }: Pick<IncomingMessage, 'headers' | 'redelivered'>): number {
  if (!redelivered) return 0;
  return Math.max(Number(headers['x-acquired-count']) || 0, Number(headers['x-delivery-count']) || 0);
}
